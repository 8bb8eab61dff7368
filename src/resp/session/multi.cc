#include "resp/session/multi.h"

#include <algorithm>
#include <utility>

#include "core/limits.h"
#include "resp/limits.h"
#include "resp/session/shares.h"
#include "server/limit_refusals.h"

namespace armazem::resp {
namespace {

// This is a key's entry in the run and in the write step. Its record is counted once, when the run begins.
constexpr std::size_t queued_key_bytes = 96;

}  // namespace

bool Watched::has_changed(const TransactionView& view, std::size_t index) const {
  const Record* const record = view.record(index);
  if (record != nullptr) return record->version != version || view.get(index).live != live;
  // It may have been written, deleted and purged since.
  return live || MonotonicClock::now() - since >= limits::short_retention;
}

// ---- the queue

std::optional<std::string> Multi::admit(const Command& command, const Request& request, std::size_t step_bytes) {
  const Arguments arguments = request.arguments();
  const bool has_a_way = command.exclusive_for(arguments) == nullptr || command.has_form_for_exec(arguments) ||
                         command.has(flags::runs_when_queued, arguments);
  if (!has_a_way || command.has(flags::not_in_multi)) return "ERR Command not allowed inside a transaction";
  if (state_ != State::queuing) return std::nullopt;
  const bool asks_server = command.on_session != nullptr && !command.has(flags::changes_connection, arguments);
  if (asks_server && ++server_commands_ > queued_server_commands_max) {
    return note_refusal("ERR a transaction may have " + std::to_string(queued_server_commands_max) +
                        " commands such as INFO");
  }
  bytes_ += request.size_bytes() + step_bytes;
  for (const KeyUse& use : command.key_uses(arguments)) bytes_ += queued_key_bytes + arguments[use.argument].size();
  return check_memory();
}

std::optional<std::string> Multi::enqueue(CheckedCommand checked) {
  if (state_ != State::queuing) return std::nullopt;
  if (checked.script && scripts_.insert(checked.script).second) bytes_ += checked.script->source.size();
  bytes_ += checked.answer.size();
  commands_.push_back(std::move(checked));
  return check_memory();
}

// Until the end of the run, the permit of the input covers what has been queued.
std::optional<std::string> Multi::check_memory() {
  admission::Permit& permit = shares_.queue;
  const bool is_counted = bytes_ > permit.allowance(uncounted_bytes_max);
  if (!is_counted || permit.grow_to(bytes_) || permit.may_wait()) return std::nullopt;
  memory_error_ = permit.refusal().detail;
  return memory_error(permit);
}

void Multi::refuse() noexcept {
  if (!is_open()) return;
  state_ = State::refused;
  empty_queue();
}

void Multi::close() noexcept {
  state_ = State::closed;
  memory_error_.clear();
  empty_queue();
}

void Multi::discard() noexcept {
  close();
  unwatch();
}

void Multi::empty_queue() noexcept {
  commands_ = Queue();
  scripts_.clear();
  server_commands_ = bytes_ = 0;
}

bool Multi::settle_memory() noexcept {
  shares_.watches.shrink_to(watched_bytes_);
  shares_.queue.shrink_to(bytes_);
  return bytes_ <= std::max(shares_.queue.allowance(uncounted_bytes_max), shares_.queue.held());
}

Task<void> Multi::wait_for_memory() {
  const bool has_memory = co_await shares_.wait_for(shares_.queue, bytes_);
  if (has_memory) co_return;
  memory_error_ = note_refusal(shares_.queue.refusal().detail);
  refuse();
  settle_memory();
}

Multi::Exec Multi::take_exec() {
  Exec exec{Exec::Verdict::runs, std::move(commands_), {watched_.begin(), watched_.end()}, std::move(memory_error_)};
  if (state_ == State::refused) {
    exec.verdict = Exec::Verdict::command_refused;
  } else if (has_watch_failed_) {
    exec.verdict = Exec::Verdict::watch_failed;
  }
  discard();
  return exec;
}

// ---- the watches

std::size_t Multi::bytes_with_watches(Arguments names) const noexcept {
  std::size_t bytes = watched_bytes_;
  for (const std::string_view name : names) bytes += 2 * (limits::declared_key_bytes + name.size());
  return bytes;
}

void Multi::watch(Watched key) {
  const std::size_t bytes = 2 * (sizeof(Watched) + key.key.text().size());
  if (watched_.insert(std::move(key)).second) watched_bytes_ += bytes;
}

void Multi::unwatch() noexcept {
  watched_.clear();
  watched_bytes_ = 0;
  has_watch_failed_ = false;
}

}  // namespace armazem::resp
