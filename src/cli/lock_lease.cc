#include "cli/lock_lease.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>
#include <cstdint>
#include <random>
#include <utility>

#include "cli/transfer_progress.h"
#include "core/text.h"

namespace armazem::cli {
namespace {

constexpr std::chrono::seconds lock_ttl_default{30};
// A waiter also tries this often without an event, in case a proxy holds events back.
constexpr std::chrono::seconds lock_wait_round{30};
constexpr std::size_t lock_word_bytes_min = 16;

std::string unique_word() {
  std::random_device device;
  std::string word;
  for (int part = 0; part < 4; ++part) word += std::to_string(device());
  return word;
}

std::string lock_holder() {
  std::array<char, 256> host{};
  ::gethostname(host.data(), host.size() - 1);
  return printable(host.data()) + " " + std::to_string(::getpid()) + " " + unique_word();
}

// The value of a lock is a host and a process id, or "javascript", and then a random word. Returns nothing
// for any other value, which may be a secret.
std::string holder_in(std::string_view value) {
  const std::size_t first = value.find(' ');
  const std::size_t last = value.rfind(' ');
  if (first == std::string_view::npos || value.size() - last < lock_word_bytes_min) return {};
  const std::string name = printable(value.substr(0, first));
  if (first == last) return name == "javascript" ? "a JavaScript client" : "";
  const auto process = parse_digits<std::uint32_t>(value.substr(first + 1, last - first - 1));
  return process ? "process " + std::to_string(*process) + " on " + name : "";
}

bool failed_with(const std::optional<Failure>& failure, int exit_code) {
  return failure && failure->exit_code == exit_code;
}

}  // namespace

LockLease::LockLease(ClientSession& session)
    : session_(session), ttl_(session.options.ttl.value_or(lock_ttl_default)), holder_(lock_holder()) {}

Task<std::optional<Failure>> LockLease::acquire() {
  const ClientOptions& options = session_.options;
  const MonotonicTime give_up =
      options.wait ? Deadline::after(session_.time.now(), *options.wait).time() : MonotonicTime::max();
  const std::string name = "the lock '" + printable(options.key) + "'";
  for (bool first = true;; first = false) {
    std::optional<Failure> failure = co_await try_to_take();
    if (!failed_with(failure, client_exit::condition_failed)) co_return failure;
    const MonotonicTime now = session_.time.now();
    if (now >= give_up || (first && !options.quiet)) {
      std::string held = co_await describe_holder();
      held.insert(0, name);
      if (now >= give_up) co_return Failure{client_exit::condition_failed, "somebody else holds " + held};
      print_line("waiting for " + held);
    }
    failure = co_await wait_for_change(std::min<MonotonicTime>(give_up, now + lock_wait_round));
    if (failure) co_return failure;
  }
}

Task<std::string> LockLease::describe_holder() {
  constexpr std::chrono::seconds time_max{1};
  const std::string read = operation("get", "");
  const std::optional<Failure> failure = co_await transact(read, session_.time.now() + time_max);
  if (failure || result("/results/0/version").empty()) co_return std::string();
  const std::string until = result("/results/0/expires_at");
  if (until.empty()) co_return std::string(": its key never expires, so it is probably an ordinary key and no lock");
  const std::string holder = holder_in(result("/results/0/value"));
  co_return ": " + (holder.empty() ? "it expires at " : holder + " has it until ") + printable(until) +
      ", unless it is renewed";
}

Task<std::optional<Failure>> LockLease::try_to_take() {
  const MonotonicTime sent = session_.time.now();
  const std::string members = R"("if_none_match":"*","ttl":)" + std::to_string(ttl_.count() / 1000);
  std::string operations = operation("put", members + ",\"value\":" + json_string(holder_));
  operations += R"(,{"op":"add","key":)" + json_string(session_.options.key + ".token") + "}";
  std::optional<Failure> failure = co_await transact(operations, sent + session_.options.timeout);
  if (failure) co_return failure;
  version_ = result("/results/0/version");
  token_ = result("/results/1/value");
  if (version_.empty() || token_.empty()) co_return Failure{client_exit::refused, "the answer has no token"};
  renewed_ = sent;
  // The answer may have taken so long that the lock has expired.
  if (session_.time.now() > sent + ttl_ / 3) failure = co_await renew(session_.time.now() + ttl_ / 2);
  co_return failure;
}

// The first call only learns where the log of changes ends. So nothing is missed that happens after the next attempt.
Task<std::optional<Failure>> LockLease::wait_for_change(MonotonicTime until) {
  const bool is_first = events_.last_id().empty();
  bool changed = false;
  const BodySink sink = by_line(
      [&](std::string_view line) -> Result<void> {
        const Result<std::optional<StreamEvent>> event = events_.take(line);
        if (!event) return fail(event.error());
        const std::optional<StreamEvent>& whole = *event;
        changed = is_first ? !events_.last_id().empty() : whole && whole->type != "put";
        return changed ? fail(ErrorCode::internal, "enough") : Result<void>();  // ends the exchange
      },
      EventStreamParser::event_bytes_max);
  const std::string target = "/watch?keys_only&key=" + percent_encode_path(session_.options.key);
  std::string headers = session_.headers + "Accept: text/event-stream\r\n";
  if (!is_first) headers += "Last-Event-ID: " + events_.last_id() + "\r\n";
  const HttpRequest request{.target = target, .headers = headers, .sink = &sink, .silence_max = lock_wait_round};
  HttpAnswer answer;
  session_.sweeper.stop_waiting_at(until);
  const Result<void> done = co_await session_.exchange(request, answer);
  session_.sweeper.stop_waiting_at(MonotonicTime::max());
  events_.restart();
  if (changed) co_return std::nullopt;
  Failure failure = session_.failure(done, answer, "the stream ended");
  if (failure.exit_code != client_exit::unavailable) co_return failure;
  co_await sleep_until(std::min<MonotonicTime>(until, session_.time.now() + std::chrono::seconds(1)));
  co_return std::nullopt;
}

Task<void> LockLease::keep_renewing() {
  while (!stopping_ && !loss()) {
    if (session_.time.now() < renewed_ + ttl_ / 3) {
      co_await sleep_until(session_.time.now() + tick);
      continue;
    }
    const std::optional<Failure> failure = co_await renew(end() - grace());
    if (!failure || stopping_) continue;
    const bool is_gone = failure->exit_code == client_exit::condition_failed;
    loss_ = lost(is_gone ? "its key was deleted or changed" : "it could not be renewed: " + failure->message);
  }
  if (!stopping_) co_return;
  session_.sweeper.stop_waiting_at(MonotonicTime::max());
  stopping_ = false;
}

void LockLease::stop_renewing() {
  stopping_ = true;
  session_.sweeper.stop_waiting_at(session_.time.now());
}

Task<std::optional<Failure>> LockLease::renew(MonotonicTime give_up) {
  const MonotonicTime sent = session_.time.now();
  const std::string members =
      "\"if_match\":" + json_string(version_) + ",\"ttl\":" + std::to_string(ttl_.count() / 1000);
  const std::optional<Failure> failure = co_await transact(operation("touch", members), give_up);
  if (failure) co_return failure;
  version_ = result("/results/0/version");
  renewed_ = sent;
  co_return std::nullopt;
}

Task<std::optional<Failure>> LockLease::release() {
  const MonotonicTime give_up = std::min<MonotonicTime>(end(), session_.time.now() + session_.options.timeout);
  while (true) {
    const std::string removal = operation("delete", "\"if_match\":" + json_string(version_));
    std::optional<Failure> failure = co_await transact(removal, give_up);
    if (!failed_with(failure, client_exit::condition_failed)) co_return failure;
    // A renewal that was cut off may have changed the version.
    const std::string read = operation("get", "");
    failure = co_await transact(read, give_up);
    if (failure) co_return failure;
    if (result("/results/0/value") != holder_) co_return lost("its key was deleted or changed");
    version_ = result("/results/0/version");
  }
}

std::optional<Failure> LockLease::loss() const {
  if (loss_ || session_.time.now() < end() - grace()) return loss_;
  return lost("it could not be renewed in time");
}

// Repeats the request while that can help; its Idempotency-Key has it applied once.
Task<std::optional<Failure>> LockLease::transact(std::string operations, MonotonicTime give_up) {
  constexpr std::chrono::milliseconds attempt_min{1000};
  constexpr std::chrono::milliseconds pause{200};
  const std::string body = R"({"atomic":true,"operations":[)" + operations + "]}";
  const std::string headers =
      session_.headers + "Content-Type: application/json\r\nIdempotency-Key: " + unique_word() + "\r\n";
  const HttpRequest request{.method = "POST", .target = "/batch", .headers = headers, .body = body};
  while (true) {
    // A connection that has gone silent must leave time for another.
    const MonotonicTime until = std::min<MonotonicTime>(give_up, session_.time.now() + std::max(attempt_min, ttl_ / 6));
    const Result<void> done = co_await session_.exchange(session_.client, request, Deadline::at(until), answer_);
    has_reached_server_ = has_reached_server_ || done || done.error().code == ErrorCode::outcome_unknown;
    if (done && answer_.status < 300) co_return std::nullopt;
    Failure failure = session_.failure(done, answer_);
    const MonotonicTime again = session_.time.now() + pause;
    const bool may_pass = failure.exit_code == client_exit::unavailable && has_reached_server_;
    if (!may_pass || stopping_ || again >= give_up) co_return failure;
    co_await sleep_until(again);
  }
}

std::string LockLease::operation(std::string_view name, std::string_view members) const {
  return "{\"op\":" + json_string(name) + ",\"key\":" + json_string(session_.options.key) +
         (members.empty() ? "" : ",") + std::string(members) + "}";
}

// A string or a whole number in the last answer, by its JSON pointer; empty: there is none.
std::string LockLease::result(std::string_view path) const {
  boost::system::error_code error;
  const boost::json::value whole = boost::json::parse(answer_.body, error);
  const boost::json::value* const found = whole.find_pointer(path, error);
  if (found != nullptr && found->is_int64()) return std::to_string(found->get_int64());
  return found != nullptr && found->is_string() ? std::string(found->get_string()) : std::string();
}

Failure LockLease::lost(const std::string& why) const {
  return {client_exit::lock_lost, "the lock '" + printable(session_.options.key) + "' is lost: " + why};
}

}  // namespace armazem::cli
