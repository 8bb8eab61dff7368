#include "http/access/access.h"

#include <algorithm>
#include <cstring>
#include <random>
#include <string>
#include <utility>

#include "http/protocol/field_values.h"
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

namespace http {
namespace {

// Of one client: few enough to be read by a person, and a storm of requests cannot fill a disk.
constexpr std::uint64_t denial_lines_per_minute = 60;
constexpr std::uint64_t admin_lines_per_minute = 600;
// After this time without a line, the use of a key from an address is logged again.
constexpr std::chrono::hours first_use_again{24};

constexpr std::array<std::string_view, 6> denial_names{"no-key",    "bad-key",      "bad-keys-rate",
                                                       "forbidden", "address-rate", "key-rate"};

// Pages need no key: they hold no data, and their requests for data carry one. Every new route needs one. /access says
// what a key allows, so it answers without a key, too.
bool needs_key(const Request& request) noexcept {
  constexpr std::array open{Route::health_live, Route::health_ready, Route::openapi,
                            Route::swagger_ui,  Route::console,      Route::other};
  if (request.route == Route::access) return request.head.header(Header::authorization).has_value();
  return std::ranges::find(open, request.route) == open.end();
}

RateLimiter::Subject subject_of(std::string_view id) noexcept {
  static_assert(std::tuple_size_v<RateLimiter::Subject> == key_id_chars);
  RateLimiter::Subject subject{};
  std::copy_n(id.begin(), std::min(id.size(), subject.size()), subject.begin());
  return subject;
}

Problem too_many(std::string detail, std::chrono::nanoseconds wait) {
  Problem problem{"too-many-requests", std::move(detail)};
  problem.retry_after_seconds = std::max<std::int64_t>(1, std::chrono::ceil<std::chrono::seconds>(wait).count());
  return problem;
}

// RFC 6750, section 2.1; the scheme is case-insensitive (RFC 9110, section 11.1).
std::optional<KeyText> bearer_of(std::string_view authorization) noexcept {
  constexpr std::string_view scheme = "Bearer ";
  if (!equal_ignoring_case(authorization.substr(0, scheme.size()), scheme)) return std::nullopt;
  return split_key_text(authorization.substr(scheme.size()));
}

}  // namespace

Access::Access(const KeyRing* keys, const AccessOptions& options, const TimeSource& time)
    : keys_(keys),
      time_(time),
      per_address_(options.per_address),
      per_key_(options.per_key),
      bad_keys_(options.bad_keys),
      denial_lines_(Rate::per(std::chrono::minutes(1), denial_lines_per_minute, denial_lines_per_minute)),
      admin_lines_(Rate::per(std::chrono::minutes(1), admin_lines_per_minute, admin_lines_per_minute)),
      first_uses_(Rate::per(first_use_again, 1, 1)),
      denied_("armazem_access_denied_total", "Requests refused by API keys, rights and rates.", "reason",
              denial_names) {}

std::optional<Problem> Access::admit(Request& request) {
  request.identity.access = this;
  if (request.route != Route::health_live && request.route != Route::health_ready) {
    if (auto problem = count(request, {}, 1, 0)) return problem;
  }
  if (keys_ == nullptr) return std::nullopt;
  if (request.route == Route::health_ready) request.details = may_see_details(request);
  return needs_key(request) && request.head.method != Method::options ? authenticate(request) : std::nullopt;
}

std::optional<Problem> Access::count(const Request& request, std::string_view id, std::size_t requests,
                                     std::size_t counted) {
  const bool by_key = !id.empty();
  RateLimiter& rates = by_key ? per_key_ : per_address_;
  const RateLimiter::Subject subject = by_key ? subject_of(id) : network_of(request.peer);
  const auto wait = rates.take(subject, request.begun, requests, counted);
  if (!wait) return std::nullopt;
  if (by_key)
    return deny(request, Denial::key_rate, id,
                too_many("this API key asks more often than --rate-per-key allows", *wait));
  return deny(request, Denial::address_rate, id,
              too_many("this address asks more often than --rate-per-address allows", *wait));
}

std::optional<Problem> Access::authenticate(Request& request) {
  const auto authorization = request.head.header(Header::authorization);
  if (!authorization) {
    return deny(request, Denial::no_key, {},
                {"unauthenticated", "an API key is needed: send 'Authorization: Bearer <id>.<secret>'"});
  }
  const auto given = bearer_of(*authorization);
  if (!given) {
    return refuse_key(request, {},
                      "the Authorization header must be 'Bearer <id>.<secret>', as 'armazem keys create' printed it");
  }
  const auto key = keys_->find(*given, time_.wall_ms());
  if (!key) return refuse_key(request, keys_->knows(given->id) ? given->id : "", key.error().message);
  if (auto problem = count(request, (*key)->id, 1, 0)) return problem;
  request.identity.key = *key;
  log_first_use(request);
  return std::nullopt;
}

// Health probes send no key, so all are answered; but without the right `metrics` the answer has no details.
bool Access::may_see_details(const Request& request) const {
  const auto given = bearer_of(request.head.header(Header::authorization).value_or(""));
  if (!given) return false;
  const auto key = keys_->find(*given, time_.wall_ms());
  return key && (*key)->allows(Right::metrics, {});
}

// A key that turns up at a new address may have been stolen.
void Access::log_first_use(const Request& request) {
  if (!log::enabled(log::Level::info)) return;
  RateLimiter::Subject subject = subject_of(request.identity.key->id);
  const RateLimiter::Subject network = network_of(request.peer);
  for (std::size_t i = 0; i < subject.size(); ++i) subject[i] ^= network[i];
  if (first_uses_.take(subject, request.begun)) return;
  log::info("API key in use", {{"event", "access"},
                               {"outcome", "authenticated"},
                               {"key_id", request.identity.key->id},
                               {"address", to_text(request.peer)}});
}

// Only a client that has the secret learns what is wrong with its key. Others cannot find out which ids exist.
Problem Access::refuse_key(const Request& request, std::string_view id, std::string detail) {
  if (const auto wait = bad_keys_.take(network_of(request.peer), request.begun)) {
    return deny(request, Denial::bad_keys_rate, {},
                too_many("too many requests with wrong API keys came from this address", *wait));
  }
  return deny(request, Denial::bad_key, id, {"unauthenticated", std::move(detail)});
}

Problem Access::forbid(const Request& request, Right right) {
  const std::string_view name = to_string(right);
  Problem problem{"forbidden", "this API key does not have the right '" + std::string(name) +
                                   "' here; 'armazem keys list' shows what it may do"};
  return deny(request, Denial::forbidden, request.identity.key->id, std::move(problem), name);
}

Problem Access::deny(const Request& request, Denial denial, std::string_view id, Problem problem,
                     std::string_view right) {
  denied_[denial].add();
  // An id is no secret: a client that only knows the id must not use up the log lines of the key's owner.
  const bool proven = !id.empty() && denial != Denial::bad_key;
  if (!may_log(denial_lines_, proven ? subject_of(id) : network_of(request.peer), request.begun)) return problem;
  problem.request_id = request_id_or_new(request.head);
  log::info("access", {{"event", "access"},
                       {"outcome", "denied"},
                       {"reason", denial_names[static_cast<std::size_t>(denial)]},
                       {"right", right},
                       {"key_id", id},
                       {"method", to_string(request.head.method)},
                       {"route", to_string(request.route)},
                       {"address", to_text(request.peer)},
                       {"request_id", problem.request_id}});
  return problem;
}

bool Access::may_log(RateLimiter& lines, const RateLimiter::Subject& subject, MonotonicTime now) {
  if (!log::enabled(log::Level::info)) return false;
  if (!lines.take(subject, now)) return true;
  unlogged_.add();
  return false;
}

RateLimiter::Subject client_of(const Request& request) noexcept {
  return request.identity.key ? subject_of(request.identity.key->id) : network_of(request.peer);
}

std::optional<Problem> Access::check(const Request& request, Right right, std::string_view key_or_prefix) {
  const auto& [access, key] = request.identity;
  if (key == nullptr || key->allows(right, key_or_prefix)) return std::nullopt;
  return access->forbid(request, right);
}

std::optional<Problem> Access::check_somewhere(const Request& request, Right right) {
  const auto& [access, key] = request.identity;
  if (key == nullptr || key->allows_somewhere(right)) return std::nullopt;
  return access->forbid(request, right);
}

std::optional<Problem> Access::check_rate(const Request& request, std::size_t operations) {
  const auto& [access, key] = request.identity;
  if (access == nullptr || operations <= 1) return std::nullopt;
  if (auto problem = access->count(request, {}, operations, 1)) return problem;
  return key ? access->count(request, key->id, operations, 1) : std::nullopt;
}

void Access::log_admin_operation(const Request& request, std::string_view operation) {
  const auto& [access, key] = request.identity;
  if (key == nullptr || !access->may_log(access->admin_lines_, subject_of(key->id), request.begun)) return;
  log::info("access", {{"event", "access"},
                       {"outcome", "allowed"},
                       {"operation", operation},
                       {"key_id", key->id},
                       {"address", to_text(request.peer)}});
}

bool Access::still_allowed(const Identity& identity, Right right, std::string_view key_or_prefix) {
  const auto& [access, key] = identity;
  if (key == nullptr) return true;
  const auto now = access->keys_->renew(*key, access->time_.wall_ms());
  return now && now->allows(right, key_or_prefix);
}

}  // namespace http
}  // namespace armazem
