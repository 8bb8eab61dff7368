// What is checked before every request: how often a client may ask, whose API key it sends, and what that key may do.
//
// The router calls `admit` before it looks at anything but the path. Handlers call `check` once the key of the
// store, or the prefix of a list, is known, and before cache, queue or store are touched. Without API keys every
// request is allowed, and only the rates count.
//
// Wrong keys from an address never block a right one: 256 bits cannot be guessed, and behind a proxy all clients have
// one address. The limit on wrong keys only bounds what they cost, above all in the log.
//
// Denials, administrative operations and the first use of a key from an address go to the log with the id of the API
// key; keys, values and secrets never do.
//
// Thread rule: any thread.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "core/metrics.h"
#include "core/mutex.h"
#include "core/time.h"
#include "http/access/key_ring.h"
#include "http/protocol/message.h"
#include "http/protocol/problem.h"

namespace armazem {

struct Rate {
  std::chrono::nanoseconds interval{0};  // between tokens; 0: no limit
  std::uint64_t burst = 1;  // tokens of a full bucket

  static Rate per(std::chrono::nanoseconds span, std::uint64_t tokens, std::uint64_t burst) noexcept;
};

// Token buckets of many subjects (addresses, key ids) in a table of fixed size.
//
// A bucket is one number: the time at which it will be full again. Taking a token moves it on by one interval; a token
// is there while that time lies less than a whole burst ahead (the generic cell rate algorithm, ITU-T I.371). So
// nothing has to be filled up by a timer, and a bucket that is full may be forgotten.
//
// When the table is crowded, the bucket nearest to full gives way to a new subject. So a client with many addresses
// gets more than its rate, but never more memory, and others are never refused for it.
class RateLimiter {
 public:
  using Subject = std::array<std::uint8_t, 16>;
  static constexpr std::size_t subjects_max = 32'768;

  explicit RateLimiter(Rate rate);

  // Takes tokens. When there is none: how long until there is one. One is enough to take more, even more than a bucket
  // holds; the next request then waits for all of them. `taken`: how many of them this request took before.
  [[nodiscard]] std::optional<std::chrono::nanoseconds> take(const Subject& subject, MonotonicTime now,
                                                             std::size_t tokens = 1, std::size_t taken = 0);

 private:
  struct Bucket {
    Subject subject{};
    MonotonicTime full_at{};
  };
  // A subject may be in one set only; so what is looked at is bounded, and a lock is held for a few comparisons.
  static constexpr std::size_t ways = 8;
  static constexpr std::size_t sets = subjects_max / ways;
  static constexpr std::size_t locks = 64;
  using Set = std::array<Bucket, ways>;

  const Rate rate_;
  const std::uint64_t seed_;  // so that clients cannot choose addresses that meet in one set
  std::array<Mutex, locks> mutexes_;  // set i is guarded by mutex i % locks
  std::vector<Set> sets_;  // empty when there is no limit
};

namespace http {

struct AccessOptions {
  Rate per_address;  // requests of any kind but health checks
  Rate per_key;  // requests with that API key
  Rate bad_keys;  // per address: requests with an invalid API key
};

class Access {
 public:
  // `keys` is nullptr when there are none. Both must outlive this.
  Access(const KeyRing* keys, const AccessOptions& options, const TimeSource& time);

  // By path, method and headers alone; fills request.identity. The route must be set.
  std::optional<Problem> admit(Request& request);
  [[nodiscard]] bool needs_keys() const noexcept { return keys_ != nullptr; }

  // ---- For handlers. While keys are off, all is allowed.

  // nullopt when the request may do that with this key, or with all keys that have this prefix.
  [[nodiscard]] static std::optional<Problem> check(const Request& request, Right right,
                                                    std::string_view key_or_prefix);
  // For a request whose body will name the key: nullopt when it may do that with some key.
  [[nodiscard]] static std::optional<Problem> check_somewhere(const Request& request, Right right);
  // nullopt when a batch of that many operations may be done now. Each counts as a request; `admit` counted the first.
  [[nodiscard]] static std::optional<Problem> check_rate(const Request& request, std::size_t operations);
  static void log_admin_operation(const Request& request, std::string_view operation);
  // For long answers, now and then: false when the key has been revoked, has expired, or may do less now.
  [[nodiscard]] static bool still_allowed(const Identity& identity, Right right, std::string_view key_or_prefix);

 private:
  enum class Denial : std::uint8_t { no_key, bad_key, bad_keys_rate, forbidden, address_rate, key_rate };

  std::optional<Problem> authenticate(Request& request);
  [[nodiscard]] bool may_see_details(const Request& request) const;
  void log_first_use(const Request& request);
  // For the API key with this id or, without one, for the address. `counted` of the requests were counted before.
  std::optional<Problem> count(const Request& request, std::string_view id, std::size_t requests, std::size_t counted);
  Problem forbid(const Request& request, Right right);
  Problem refuse_key(const Request& request, std::string_view id, std::string detail);
  // Counts and logs. `id`, of the API key, may be empty. Returns the problem, with the request id of the log's line.
  Problem deny(const Request& request, Denial denial, std::string_view id, Problem problem,
               std::string_view right = {});
  [[nodiscard]] bool may_log(RateLimiter& lines, const RateLimiter::Subject& subject, MonotonicTime now);

  const KeyRing* const keys_;
  const TimeSource& time_;
  RateLimiter per_address_;
  RateLimiter per_key_;
  RateLimiter bad_keys_;
  RateLimiter denial_lines_;
  RateLimiter admin_lines_;
  RateLimiter first_uses_;
  Counters<6> denied_;
  Counter unlogged_{"armazem_access_unlogged_total",
                    "Log lines about access left out, because one client caused too many."};
};

// Which client the limits count this request for: its API key or, without one, its address.
[[nodiscard]] RateLimiter::Subject client_of(const Request& request) noexcept;

}  // namespace http
}  // namespace armazem
