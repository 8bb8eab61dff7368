#include "resp/session/shares.h"

#include <algorithm>
#include <chrono>

namespace armazem::resp {
namespace {

// A client that waits for its rate notices within this time that the server stops.
constexpr std::chrono::milliseconds rate_pause_max{200};

std::optional<std::string> hold_commands(BudgetShare& share, std::size_t bytes) {
  if (bytes <= uncounted_bytes_max || share.grow_to(bytes)) return std::nullopt;
  return "OOM " + share.refusal("bytes of commands under way", "--inflight-bytes").detail;
}

}  // namespace

Shares::Shares(const Services& services, const Identity& identity, std::size_t loop_index, const bool& ending)
    : services_(services),
      identity_(identity),
      loop_index_(loop_index),
      ending_(ending),
      input_(services.budgets.bodies),
      queue_(services.budgets.bodies),
      watches_(services.budgets.bodies),
      wait_(services.budgets.bodies),
      answers_(services.budgets.answers) {
  find_client();
}

void Shares::find_client() {
  const ClientId now = client_of(identity_.caller("", {}));
  if (client_ && now == client_id_) return;
  for (BudgetShare* const share : {&input_, &queue_, &watches_, &wait_, &answers_}) share->release();
  client_id_ = now;
  client_ = services_.clients.find(now);
  turn_ = &client_->turns[loop_index_];
  input_.belong_to(&client_->bodies);
  queue_.belong_to(&client_->bodies);
  watches_.belong_to(&client_->bodies);
  wait_.belong_to(&client_->bodies);
  answers_.belong_to(&client_->answers);
}

bool Shares::counts(std::size_t commands, MonotonicTime now) {
  return commands == 0 || !services_.access.count(identity_.caller("", now), commands);
}

Task<void> Shares::pay_for(std::size_t commands) {
  while (!ending_) {
    const std::optional<Denial> denial = services_.access.count(identity_.caller(""), commands);
    if (!denial) break;
    const MonotonicTime until = MonotonicClock::now() + denial->wait;
    while (!ending_ && MonotonicClock::now() < until) {
      co_await sleep_until(std::min(until, MonotonicClock::now() + rate_pause_max));
    }
  }
}

bool Shares::hold_input(std::size_t bytes) {
  if (bytes > 0) return input_.grow_to(bytes);
  input_.release();
  return true;
}

bool Shares::hold_answer(std::size_t bytes) {
  return bytes <= 4 * uncounted_bytes_max || (identity_.is_authenticated() && answers_.grow_to(bytes));
}

std::optional<std::string> Shares::hold_queue(std::size_t bytes) { return hold_commands(queue_, bytes); }

std::optional<std::string> Shares::hold_watches(std::size_t bytes) { return hold_commands(watches_, bytes); }

std::optional<std::string> Shares::hold_wait(std::size_t bytes) {
  if (wait_.grow_to(bytes)) return std::nullopt;
  return "OOM " + wait_.refusal("bytes of commands under way", "--inflight-bytes").detail;
}

}  // namespace armazem::resp
