#include "resp/scripts/running_scripts.h"

#include <chrono>
#include <tuple>
#include <utility>
#include <vector>

#include "resp/store_calls.h"

namespace armazem::resp {
namespace {

constexpr std::chrono::seconds kill_request_life{1};
constexpr std::chrono::seconds kill_confirmation_wait{3};
constexpr std::chrono::milliseconds kill_confirmation_poll{50};
constexpr std::string_view kill_all_request = "all";
constexpr std::string_view kill_owned_request = "of ";
constexpr std::string_view kill_confirmation = "killed";

Key kill_key() { return Key::internal("script-kill"); }

Task<Result<std::string>> read_kill_record(Transactor& transactor, Deadline deadline) {
  std::vector<DeclaredKey> keys{{kill_key(), true}};
  Result<std::vector<Observation>> seen = co_await observe(transactor, std::move(keys), deadline);
  if (!seen) co_return fail(std::move(seen.error()));
  co_return std::move(seen->front().bytes);
}

}  // namespace

bool RunningScripts::kill(std::optional<std::string_view> owner) {
  const MutexLock lock(mutex_);
  bool has_killed = false;
  for (const auto& [meter, its_owner] : owners_) {
    if ((!owner || *owner == its_owner) && meter->kill_script()) has_killed = true;
  }
  return has_killed;
}

Task<Result<bool>> RunningScripts::kill_elsewhere(Transactor& transactor, std::optional<std::string> owner,
                                                  Deadline deadline) {
  std::string request = owner ? std::string(kill_owned_request) + *owner : std::string(kill_all_request);
  const Result<void> asked =
      co_await keep_record(transactor, kill_key(), std::move(request), kill_request_life, deadline);
  if (!asked) co_return fail(asked.error());
  const MonotonicTime end = MonotonicClock::now() + kill_confirmation_wait;
  while (MonotonicClock::now() < end) {
    co_await sleep_until(MonotonicClock::now() + kill_confirmation_poll);
    const Result<std::string> found =
        co_await read_kill_record(transactor, Deadline::after(end, transactor.store_timeout()));
    if (!found) co_return fail(ErrorCode::outcome_unknown, found.error().message);
    if (*found == kill_confirmation) co_return true;
  }
  co_return false;
}

void RunningScripts::tick(TaskScope& scope, Transactor& transactor) {
  {
    const MutexLock lock(mutex_);
    if (owners_.empty()) return;
  }
  if (!std::exchange(is_serving_, true)) scope.spawn(serve_request(transactor));
}

Task<void> RunningScripts::serve_request(Transactor& transactor) {
  const Deadline deadline = Deadline::after(MonotonicClock::now(), kill_confirmation_wait);
  const Result<std::string> found = co_await read_kill_record(transactor, deadline);
  is_serving_ = false;
  const std::string request = found.value_or("");
  const bool has_killed = request.starts_with(kill_owned_request) ? kill(request.substr(kill_owned_request.size()))
                                                                  : request == kill_all_request && kill(std::nullopt);
  if (!has_killed) co_return;
  std::string confirmation(kill_confirmation);
  std::ignore = co_await keep_record(transactor, kill_key(), std::move(confirmation), kill_confirmation_wait, deadline);
}

}  // namespace armazem::resp
