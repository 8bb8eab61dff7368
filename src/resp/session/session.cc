#include "resp/session/session.h"

#include <openssl/sha.h>

#include <algorithm>
#include <atomic>
#include <utility>

#include "core/redis_names.h"
#include "resp/permissions.h"

namespace armazem::resp {
namespace {

constexpr std::string_view route_in_logs = "redis";
// Their answers are made at once, and may have kilobytes each.
constexpr std::size_t session_command_weight = 200;
constexpr std::chrono::milliseconds rate_pause_max{200};  // so that a stop is noticed

std::uint64_t next_session_id() noexcept {
  static std::atomic<std::uint64_t> last{0};
  return last.fetch_add(1, std::memory_order_relaxed) + 1;
}

std::optional<std::string> make_room(BudgetShare& share, std::size_t bytes) {
  if (bytes <= uncounted_bytes_max || share.grow_to(bytes)) return std::nullopt;
  return "OOM " + share.refusal("bytes of commands under way", "--inflight-bytes").detail;
}

}  // namespace

std::array<char, 32> name_digest(std::string_view name) {
  std::array<char, SHA256_DIGEST_LENGTH> digest{};
  SHA256(reinterpret_cast<const unsigned char*>(name.data()), name.size(),
         reinterpret_cast<unsigned char*>(digest.data()));
  return digest;
}

Session::Session(const Services& used, const PeerAddress& peer, std::size_t loop_index, const bool& ending)
    : services(used),
      id(next_session_id()),
      loop_index_(loop_index),
      ending_(ending),
      peer_(peer),
      input_(used.budgets.bodies),
      queue_(used.budgets.bodies),
      watches_(used.budgets.bodies),
      answers_(used.budgets.answers) {
  find_client();
}

void Session::choose(ConnectionChoices chosen) noexcept {
  database = chosen.database;
  name = std::move(chosen.name);
  library_name = std::move(chosen.library_name);
  library_version = std::move(chosen.library_version);
}

void Session::unwatch() noexcept {
  watched = std::vector<Watched>();
  watches_.release();
  watch_failed = false;
}

void Session::reset() {
  dialect = Dialect::resp2;
  database = 0;
  name.clear();
  multi.reset();
  unwatch();
  api_key_.reset();
}

Key Session::key_of(std::string_view key_name, std::optional<int> in_database) const {
  return key_of_redis_name(in_database.value_or(database), key_name, name_digest);
}

Deadline Session::deadline() const noexcept { return Deadline::after(MonotonicClock::now(), services.store_timeout); }

// ---- who it is

Caller Session::caller(std::string_view command, MonotonicTime now) const noexcept {
  return {peer_, api_key_.get(), now, command, route_in_logs};
}

std::optional<std::string> Session::authenticate(std::string_view password) {
  if (!services.access.needs_keys()) {
    return "ERR AUTH <password> called without any password configured for the default user. Are you sure your "
           "configuration is correct?";
  }
  Access::Authenticated key = services.access.authenticate(caller("auth"), password, "the password is an API key");
  if (key) {
    // What it watches counts for the API key that asked. An EXEC must not pass without these watches.
    if (!watched.empty() && (!api_key_ || api_key_->id != (*key)->id)) {
      unwatch();
      watch_failed = true;
    }
    api_key_ = std::move(*key);
    return std::nullopt;
  }
  if (key.error().kind == Denial::Kind::key_rate) return "TRYAGAIN " + key.error().detail;
  return "WRONGPASS invalid username-password pair or user is disabled.";
}

std::string Session::refuse_stranger(std::string_view command) {
  return services.access.deny_without_key(caller(command), "NOAUTH Authentication required.").detail;
}

std::optional<std::string> Session::script_refusal(std::string_view command) {
  if (may_somewhere(Right::script, command)) return std::nullopt;
  return "NOPERM this API key has no permissions to run the '" + std::string(command) + "' command; it needs 'script'";
}

void Session::renew_api_key() {
  if (!api_key_) return;
  const std::shared_ptr<const ApiKey> before = std::exchange(api_key_, services.access.renew(*api_key_));
  if (!api_key_) multi.reset();  // it would refuse AUTH
  // Queued commands were checked against what it could do then.
  if (multi && api_key_ != before && api_key_->scopes != before->scopes) multi->refuse();
}

bool Session::may(Needs wanted, std::string_view key_name, std::string_view command) {
  const std::optional<Right> missing = missing_right(api_key_.get(), wanted, key_name);
  return !missing || !services.access.check(caller(command), *missing, key_name);
}

bool Session::may_name(std::string_view key_name, std::string_view command) {
  const auto has = [&](Needs wanted) { return !missing_right(api_key_.get(), wanted, key_name); };
  return has(needs::write) || has(needs::removal) || may(needs::sight, key_name, command);
}

bool Session::may_somewhere(Right right, std::string_view command) {
  return !api_key_ || !services.access.check_somewhere(caller(command), right);
}

void Session::log_operation(std::string_view command) { services.access.log_admin_operation(caller(command), command); }

// ---- its share of the server

void Session::find_client() {
  const ClientId now = client_of(caller("", {}));
  if (client && now == client_id_) return;
  for (BudgetShare* const share : {&input_, &queue_, &watches_, &answers_}) share->release();
  client_id_ = now;
  client = services.clients.find(now);
  turn = &client->turns[loop_index_];
  input_.belong_to(&client->bodies);
  queue_.belong_to(&client->bodies);
  watches_.belong_to(&client->bodies);
  answers_.belong_to(&client->answers);
}

bool Session::counts(std::size_t commands, MonotonicTime now) {
  return commands == 0 || !services.access.count(caller("", now), commands);
}

Task<void> Session::pay_for(std::size_t commands) {
  while (!ending_) {
    const std::optional<Denial> denial = services.access.count(caller(""), commands);
    if (!denial) break;
    const MonotonicTime until = MonotonicClock::now() + denial->wait;
    while (!ending_ && MonotonicClock::now() < until) {
      co_await sleep_until(std::min(until, MonotonicClock::now() + rate_pause_max));
    }
  }
}

bool Session::hold_input(std::size_t bytes) {
  if (bytes > 0) return input_.grow_to(bytes);
  input_.release();
  return true;
}

bool Session::hold_answer(std::size_t bytes) {
  return bytes <= 4 * uncounted_bytes_max || (is_authenticated() && answers_.grow_to(bytes));
}

std::optional<std::string> Session::make_room_to_watch(std::span<const DeclaredKey> more) {
  std::size_t bytes = (watched.size() + more.size()) * sizeof(Watched);
  for (const Watched& one : watched) bytes += one.key.text().size();
  for (const DeclaredKey& one : more) bytes += one.key.text().size();
  return make_room(watches_, bytes);
}

std::optional<std::string> Session::make_room_in_multi(std::size_t bytes) {
  if (!multi || multi->refused) return std::nullopt;
  multi->bytes += bytes;
  return make_room(queue_, multi->bytes);
}

std::optional<std::string> Session::make_room_in_multi(const Command& command, const Request& request) {
  if (!multi || multi->refused) return std::nullopt;
  const std::size_t keys = command.key_uses(request.arguments()).size();
  multi->weight += command.on_session != nullptr ? session_command_weight : std::max<std::size_t>(keys, 1);
  if (multi->weight > queued_commands_max) {
    return "ERR a transaction may have " + std::to_string(queued_commands_max) + " commands or keys";
  }
  return make_room_in_multi(request.size_bytes() + sizeof(Step) + keys * limits::declared_key_bytes);
}

void Session::release_multi() noexcept {
  if (!multi || multi->refused) queue_.release();
}

}  // namespace armazem::resp
