#include "access/access.h"

#include <algorithm>
#include <cstring>
#include <random>
#include <string>
#include <utility>

#include "access/password.h"
#include "access/request_id.h"
#include "io/log.h"

namespace armazem {
namespace {

// The finalizer of SplitMix64 (Steele, Lea, Flood, OOPSLA 2014).
std::uint64_t mix(std::uint64_t x) noexcept {
  x = (x ^ (x >> 30)) * 0xBF58476D1CE4E5B9ULL;
  x = (x ^ (x >> 27)) * 0x94D049BB133111EBULL;
  return x ^ (x >> 31);
}

}  // namespace

Rate Rate::per(std::chrono::nanoseconds span, std::uint64_t tokens, std::uint64_t burst) noexcept {
  if (tokens == 0) return {};
  const auto interval = span / static_cast<std::int64_t>(tokens);
  return {std::max(interval, std::chrono::nanoseconds(1)), std::max<std::uint64_t>(burst, 1)};
}

RateLimiter::RateLimiter(Rate rate)
    : rate_(rate), seed_(std::random_device()()), sets_(rate.interval.count() > 0 ? sets : 0) {}

std::optional<std::chrono::nanoseconds> RateLimiter::take(const Subject& subject, MonotonicTime now, std::size_t tokens,
                                                          std::size_t taken) {
  if (sets_.empty()) return std::nullopt;
  std::array<std::uint64_t, 2> halves{};
  std::memcpy(halves.data(), subject.data(), sizeof halves);
  const std::size_t at = mix(mix(halves[0] ^ seed_) + halves[1]) % sets;
  const MutexLock lock(mutexes_[at % locks]);
  Set& set = sets_[at];
  auto* bucket = std::ranges::find(set, subject, &Bucket::subject);
  if (bucket == set.end()) {  // a new subject
    bucket = std::ranges::min_element(set, {}, &Bucket::full_at);
    *bucket = {subject, {}};
  }
  const MonotonicTime full_at = std::max(bucket->full_at, now);
  const auto missing = full_at - now;  // for a full bucket
  const auto allowed = rate_.interval * static_cast<std::int64_t>(rate_.burst - 1 + taken);
  if (missing > allowed) return missing - allowed;
  bucket->full_at = full_at + rate_.interval * static_cast<std::int64_t>(tokens - taken);
  return std::nullopt;
}

namespace {

// Of one client: few enough to be read by a person, and a storm of requests cannot fill a disk.
constexpr std::uint64_t denial_lines_per_minute = 60;
constexpr std::uint64_t admin_lines_per_minute = 600;
// After this time without a line, the use of a key from an address is logged again.
constexpr std::chrono::hours first_use_again{24};

constexpr std::array<std::string_view, 6> denial_names{"no-key",    "bad-key",      "bad-keys-rate",
                                                       "forbidden", "address-rate", "key-rate"};

RateLimiter::Subject subject_of(std::string_view id) noexcept {
  static_assert(std::tuple_size_v<RateLimiter::Subject> == key_id_chars);
  RateLimiter::Subject subject{};
  std::copy_n(id.begin(), std::min(id.size(), subject.size()), subject.begin());
  return subject;
}

}  // namespace

Access::Access(const KeyRing* keys, const AccessOptions& options, const TimeSource& time, Password* password)
    : keys_(keys),
      password_(password),
      time_(time),
      per_address_(options.per_address),
      per_key_(options.per_key),
      bad_keys_(options.bad_keys),
      denial_lines_(Rate::per(std::chrono::minutes(1), denial_lines_per_minute, denial_lines_per_minute)),
      admin_lines_(Rate::per(std::chrono::minutes(1), admin_lines_per_minute, admin_lines_per_minute)),
      first_uses_(Rate::per(first_use_again, 1, 1)),
      denied_("armazem_access_denied_total", "Requests refused by API keys, rights and rates.", "reason",
              denial_names) {}

std::optional<Denial> Access::count(const Caller& caller, std::size_t requests, std::size_t counted) {
  if (const auto wait = per_address_.take(network_of(caller.address), caller.now, requests, counted)) {
    return deny(caller, {},
                {Denial::Kind::address_rate, "this address asks more often than --rate-per-address allows", *wait});
  }
  return caller.key != nullptr ? count_for_key(caller, caller.key->id, requests, counted) : std::nullopt;
}

std::optional<Denial> Access::count_for_key(const Caller& caller, std::string_view id, std::size_t requests,
                                            std::size_t counted) {
  const auto wait = per_key_.take(subject_of(id), caller.now, requests, counted);
  if (!wait) return std::nullopt;
  return deny(caller, id, {Denial::Kind::key_rate, "this API key asks more often than --rate-per-key allows", *wait});
}

Access::Authenticated Access::authenticate(const Caller& caller, std::string_view text, std::string_view if_malformed) {
  const auto given = split_key_text(text);
  if (password_ != nullptr) {
    const Password::Verdict verdict = password_->check(text, caller.address, caller.now);
    if (verdict.is_right) return accept(caller, password_->key());
    if (verdict.wait) {
      const std::string detail = "too many wrong passwords came from this address; see --bad-keys-per-minute";
      return std::unexpected(deny(caller, {}, {Denial::Kind::bad_keys_rate, detail, *verdict.wait}));
    }
    if (!given || keys_ == nullptr) {
      return std::unexpected(deny(caller, {}, {Denial::Kind::bad_key, "this is neither the password nor an API key"}));
    }
  }
  if (!given) return std::unexpected(refuse_key(caller, {}, std::string(if_malformed)));
  auto key = keys_->find(*given, time_.wall_ms());
  if (!key) return std::unexpected(refuse_key(caller, keys_->knows(given->id) ? given->id : "", key.error().message));
  return accept(caller, std::move(*key));
}

Access::Authenticated Access::accept(const Caller& caller, std::shared_ptr<const ApiKey> key) {
  if (auto denial = count_for_key(caller, key->id, 1, 0)) return std::unexpected(std::move(*denial));
  log_first_use(caller, key->id);
  return key;
}

Denial Access::deny_without_key(const Caller& caller, std::string detail) {
  return deny(caller, {}, {Denial::Kind::no_key, std::move(detail)});
}

bool Access::would_allow(const Caller& caller, std::string_view text, Right right) const {
  if (password_ != nullptr && password_->check(text, caller.address, caller.now).is_right) return true;
  const auto given = split_key_text(text);
  if (!given || keys_ == nullptr) return false;
  const auto key = keys_->find(*given, time_.wall_ms());
  return key && (*key)->allows(right, {});
}

std::shared_ptr<const ApiKey> Access::renew(const ApiKey& key) const {
  if (password_ != nullptr && &key == password_->key().get()) return password_->key();
  return keys_->renew(key, time_.wall_ms());
}

// A key that turns up at a new address may have been stolen.
void Access::log_first_use(const Caller& caller, std::string_view id) {
  if (!log::enabled(log::Level::info)) return;
  RateLimiter::Subject subject = subject_of(id);
  const RateLimiter::Subject network = network_of(caller.address);
  for (std::size_t i = 0; i < subject.size(); ++i) subject[i] ^= network[i];
  if (first_uses_.take(subject, caller.now)) return;
  log::info("API key in use",
            {{"event", "access"}, {"outcome", "authenticated"}, {"key_id", id}, {"address", to_text(caller.address)}});
}

// Only a client that has the secret learns what is wrong with its key. Others cannot find out which ids exist.
Denial Access::refuse_key(const Caller& caller, std::string_view id, std::string detail) {
  if (const auto wait = bad_keys_.take(network_of(caller.address), caller.now)) {
    return deny(caller, {},
                {Denial::Kind::bad_keys_rate, "too many requests with wrong API keys came from this address", *wait});
  }
  return deny(caller, id, {Denial::Kind::bad_key, std::move(detail)});
}

Denial Access::forbid(const Caller& caller, Right right) {
  const std::string_view name = to_string(right);
  Denial denial{Denial::Kind::forbidden, "this API key does not have the right '" + std::string(name) +
                                             "' here; 'armazem keys list' shows what it may do"};
  return deny(caller, caller.key->id, std::move(denial), name);
}

Denial Access::deny(const Caller& caller, std::string_view id, Denial denial, std::string_view right) {
  denied_[denial.kind].add();
  // An id is no secret: a client that only knows the id must not use up the log lines of the key's owner.
  const bool proven = !id.empty() && denial.kind != Denial::Kind::bad_key;
  if (!may_log(denial_lines_, proven ? subject_of(id) : network_of(caller.address), caller.now)) return denial;
  denial.request_id = given_or_new_request_id(caller.request_id);
  log::info("access", {{"event", "access"},
                       {"outcome", "denied"},
                       {"reason", denial_names[static_cast<std::size_t>(denial.kind)]},
                       {"right", right},
                       {"key_id", id},
                       {"method", caller.method},
                       {"route", caller.route},
                       {"address", to_text(caller.address)},
                       {"request_id", denial.request_id}});
  return denial;
}

bool Access::may_log(RateLimiter& lines, const RateLimiter::Subject& subject, MonotonicTime now) {
  if (!log::enabled(log::Level::info)) return false;
  if (!lines.take(subject, now)) return true;
  unlogged_.add();
  return false;
}

ClientId client_of(const Caller& caller) noexcept {
  return caller.key != nullptr ? subject_of(caller.key->id) : network_of(caller.address);
}

std::optional<Denial> Access::check(const Caller& caller, Right right, std::string_view key_or_prefix) {
  if (caller.key == nullptr || caller.key->allows(right, key_or_prefix)) return std::nullopt;
  return forbid(caller, right);
}

std::optional<Denial> Access::check_somewhere(const Caller& caller, Right right) {
  if (caller.key == nullptr || caller.key->allows_somewhere(right)) return std::nullopt;
  return forbid(caller, right);
}

void Access::log_admin_operation(const Caller& caller, std::string_view operation) {
  if (caller.key == nullptr || !may_log(admin_lines_, subject_of(caller.key->id), caller.now)) return;
  log::info("access", {{"event", "access"},
                       {"outcome", "allowed"},
                       {"operation", operation},
                       {"key_id", caller.key->id},
                       {"address", to_text(caller.address)}});
}

}  // namespace armazem
