#include "resp/session/shares.h"

#include <algorithm>
#include <chrono>

#include "server/limit_refusals.h"

namespace armazem::resp {
namespace {

// A client that waits for its rate notices within this time that the server stops.
constexpr std::chrono::milliseconds rate_pause_max{200};

}  // namespace

std::string memory_error(const admission::Permit& permit) { return note_refusal("OOM " + permit.refusal().detail); }

Shares::Shares(const Services& services, const Identity& identity, admission::Requester& requester,
               std::size_t loop_index, const bool& ending)
    : input(requester, admission::MemoryUse::requests),
      queue(requester, admission::MemoryUse::requests),
      watches(requester, admission::MemoryUse::requests),
      waiter(requester, admission::MemoryUse::subscriptions),
      services_(services),
      identity_(identity),
      requester_(requester),
      loop_index_(loop_index),
      ending_(ending) {
  find_client();
}

void Shares::find_client() {
  const ClientId now = client_of(identity_.caller("", {}));
  if (client_ && now == client_id_) return;
  client_id_ = now;
  client_ = services_.clients.find(now);
  turn_ = &client_->turns[loop_index_];
  for (admission::Permit* const permit : {&input, &queue, &watches, &waiter}) permit->belong_to(client_);
  leave_command_memory();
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

void Shares::leave_command_memory() {
  command_memory_ = std::make_shared<CommandMemory>(requester_);
  command_memory_->command.belong_to(client_);
  command_memory_->answers.belong_to(client_);
}

bool Shares::hold_answer(std::size_t bytes) {
  return bytes <= uncounted_answer_bytes || command_memory_->answers.grow({.bytes = bytes, .can_wait = false});
}

bool Shares::hold_unsent(std::size_t bytes) {
  admission::Permit& answers = command_memory_->answers;
  const bool is_counted = bytes > uncounted_answer_bytes;
  answers.shrink_to(is_counted ? bytes : 0);
  return !is_counted || (identity_.is_authenticated() && answers.grow_in_pool(bytes) && !answers.is_overdrawn());
}

}  // namespace armazem::resp
