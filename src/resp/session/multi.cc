#include "resp/session/multi.h"

#include <algorithm>
#include <utility>

#include "core/limits.h"
#include "resp/limits.h"
#include "resp/session/shares.h"

namespace armazem::resp {

bool Watched::has_changed(const TransactionView& view, std::size_t index) const {
  const Record* const record = view.record(index);
  if (record != nullptr) return record->version != version || view.get(index).live != live;
  // It may have been written, deleted and purged since.
  return live || MonotonicClock::now() - since >= limits::short_retention;
}

// ---- the queue

std::optional<std::string> Multi::admit(const Command& command, const Request& request, std::size_t step_bytes) {
  const Arguments arguments = request.arguments();
  const bool has_a_way = command.exclusive_for(arguments) == nullptr || command.in_transaction != nullptr ||
                         command.has(flags::runs_when_queued, arguments);
  if (!has_a_way || command.has(flags::not_in_multi)) return "ERR Command not allowed inside a transaction";
  if (state_ != State::queuing) return std::nullopt;
  const std::size_t keys = command.key_uses(arguments).size();
  weight_ += command.on_session != nullptr ? session_command_weight : std::max<std::size_t>(keys, 1);
  if (weight_ > queued_commands_max) {
    return "ERR a transaction may have " + std::to_string(queued_commands_max) + " commands or keys";
  }
  bytes_ += request.size_bytes() + step_bytes + keys * limits::declared_key_bytes;
  return shares_.hold_queue(bytes_);
}

std::optional<std::string> Multi::enqueue(CheckedCommand checked) {
  if (state_ != State::queuing) return std::nullopt;
  if (checked.script) bytes_ += checked.script->source.size();
  bytes_ += checked.answer.size();
  if (auto error = shares_.hold_queue(bytes_)) return error;
  commands_.push_back(std::move(checked));
  return std::nullopt;
}

void Multi::refuse() noexcept {
  if (!is_open()) return;
  state_ = State::refused;
  empty_queue();
}

void Multi::close() noexcept {
  state_ = State::closed;
  empty_queue();
}

void Multi::discard() noexcept {
  close();
  unwatch();
}

void Multi::empty_queue() noexcept {
  commands_ = std::vector<CheckedCommand>();
  weight_ = 0;
  bytes_ = 0;
}

void Multi::release_memory() noexcept {
  if (state_ != State::queuing) shares_.release_queue();
}

Multi::Exec Multi::take_exec() noexcept {
  Exec exec{Exec::Verdict::runs, std::move(commands_), std::move(watched_)};
  if (state_ == State::refused) {
    exec.verdict = Exec::Verdict::command_refused;
  } else if (has_watch_failed_) {
    exec.verdict = Exec::Verdict::watch_failed;
  }
  discard();
  return exec;
}

// ---- the watches

std::optional<std::string> Multi::check_watch_count(std::size_t more) const {
  if (watched_.size() + more <= watched_keys_max) return std::nullopt;
  return "ERR a connection may watch " + std::to_string(watched_keys_max) + " keys";
}

std::optional<std::string> Multi::reserve_watches(std::span<const DeclaredKey> more) {
  std::size_t bytes = (watched_.size() + more.size()) * sizeof(Watched);
  for (const Watched& one : watched_) bytes += one.key.text().size();
  for (const DeclaredKey& one : more) bytes += one.key.text().size();
  return shares_.hold_watches(bytes);
}

void Multi::watch(Watched key) {
  if (std::ranges::find(watched_, key.key, &Watched::key) == watched_.end()) watched_.push_back(std::move(key));
}

void Multi::unwatch() noexcept {
  watched_ = std::vector<Watched>();
  has_watch_failed_ = false;
  shares_.release_watches();
}

}  // namespace armazem::resp
