// What is checked before every request: how often a client may ask, whose API key it sends, and what that key may do.
//
// A protocol counts a request and authenticates its key before it looks at anything else. It calls `check` once the key
// of the store, or the prefix of a list, is known, and before cache, queue or store are touched. Without API keys every
// request is allowed, and only the rates count.
//
// Wrong keys from an address never block a right one: 256 bits cannot be guessed, and behind a proxy all clients have
// one address. The limit on wrong keys only bounds what they cost, above all in the log. A password that the operator
// has chosen has a stricter rule (access/password.h).
//
// Denials, administrative operations and the first use of a key from an address go to the log with the id of the API
// key; keys, values and secrets never do.
//
// Thread rule: any thread.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "access/addresses.h"
#include "access/key_ring.h"
#include "core/metrics.h"
#include "core/mutex.h"
#include "core/time.h"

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

struct AccessOptions {
  Rate per_address;  // requests of any kind but health checks
  Rate per_key;  // requests with that API key
  Rate bad_keys;  // per address: requests with an invalid API key
};

// Who asks. The views must be valid during a call.
struct Caller {
  PeerAddress address{};
  const ApiKey* key = nullptr;  // nullptr: none was asked for, and every right is given
  MonotonicTime now{};
  // For the log. They must hold neither keys nor values.
  std::string_view method = {};
  std::string_view route = {};
  std::string_view request_id = {};  // as the client gave it. If it is none, a line of the log gets a new one
};

// Why a caller is refused. It has been counted and logged.
struct Denial {
  enum class Kind : std::uint8_t { no_key, bad_key, bad_keys_rate, forbidden, address_rate, key_rate };
  Kind kind;
  std::string detail;  // for the client
  std::chrono::nanoseconds wait{0};  // of the rates: until the caller may ask again
  std::string request_id = {};  // of the line in the log, if there is one
};

// Whom the limits count a request for: its API key or, without one, its address.
using ClientId = RateLimiter::Subject;
[[nodiscard]] ClientId client_of(const Caller& caller) noexcept;

class Password;

class Access {
 public:
  using Authenticated = std::expected<std::shared_ptr<const ApiKey>, Denial>;

  // `keys` and `password` are nullptr when there are none. They and `time` must outlive this.
  Access(const KeyRing* keys, const AccessOptions& options, const TimeSource& time, Password* password = nullptr);

  [[nodiscard]] bool needs_keys() const noexcept { return keys_ != nullptr || password_ != nullptr; }
  [[nodiscard]] bool has_password() const noexcept { return password_ != nullptr; }

  // Counts requests against the rate of the address, then against that of the key, if the caller has one. `counted` of
  // them were counted before.
  [[nodiscard]] std::optional<Denial> count(const Caller& caller, std::size_t requests = 1, std::size_t counted = 0);

  // nullopt when the caller may do that with this key, or with all keys that have this prefix.
  [[nodiscard]] std::optional<Denial> check(const Caller& caller, Right right, std::string_view key_or_prefix);
  // nullopt when it may do that with some key.
  [[nodiscard]] std::optional<Denial> check_somewhere(const Caller& caller, Right right);
  void log_admin_operation(const Caller& caller, std::string_view operation);

  // ---- Only if `needs_keys`

  // The key for `id.secret`, or for the password. A right one counts as a request of that key, a wrong one against the
  // address's limit on wrong keys. `if_malformed` is the detail for a text of another form.
  [[nodiscard]] Authenticated authenticate(const Caller& caller, std::string_view text, std::string_view if_malformed);
  // For a caller that needs a key and has sent none.
  [[nodiscard]] Denial deny_without_key(const Caller& caller, std::string detail);
  // Whether that text has a right of the whole server. Nothing is logged, and only a guess of the password is counted.
  [[nodiscard]] bool would_allow(const Caller& caller, std::string_view text, Right right) const;
  // The same key as it is now; nullptr when it was revoked, removed or replaced, or has expired.
  [[nodiscard]] std::shared_ptr<const ApiKey> renew(const ApiKey& key) const;

 private:
  Authenticated accept(const Caller& caller, std::shared_ptr<const ApiKey> key);
  void log_first_use(const Caller& caller, std::string_view id);
  std::optional<Denial> count_for_key(const Caller& caller, std::string_view id, std::size_t requests,
                                      std::size_t counted);
  Denial forbid(const Caller& caller, Right right);
  Denial refuse_key(const Caller& caller, std::string_view id, std::string detail);
  // Counts and logs. `id`, of the API key, may be empty. Returns the denial, with the request id of the log's line.
  Denial deny(const Caller& caller, std::string_view id, Denial denial, std::string_view right = {});
  [[nodiscard]] bool may_log(RateLimiter& lines, const RateLimiter::Subject& subject, MonotonicTime now);

  const KeyRing* const keys_;
  Password* const password_;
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

}  // namespace armazem
