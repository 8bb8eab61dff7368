#include "resp/run_recorder.h"

#include <chrono>

namespace armazem::resp {
namespace {

// A connection writes at most one line about a slow command into the server's log in this time.
constexpr std::chrono::seconds slow_line_interval{10};

// Returns the first command that needs the store, or else the last one. It is null if no known command has run.
const Command* command_to_blame(const Run& done) noexcept {
  const Command* blamed = nullptr;
  for (const Step& step : done.steps) {
    if (step.is_counted && (blamed == nullptr || blamed->on_session != nullptr)) blamed = step.command;
  }
  return blamed;
}

}  // namespace

void RunRecorder::record(const Run& done, const Runner::Progress& progress, MonotonicTime begun, MonotonicTime ended) {
  const std::chrono::nanoseconds spent = ended - begun;
  for (const Step& step : done.steps) {
    if (!step.is_counted) continue;
    metrics_.count(step.command, static_cast<std::uint64_t>(spent.count()));
    if (progress.failed && step.kind == Step::Kind::command) metrics_.failed.add();
  }
  if (slow_requests_ != nullptr && spent >= slow_requests_->limit()) record_slow(done, progress, begun, ended);
}

void RunRecorder::record_slow(const Run& done, const Runner::Progress& progress, MonotonicTime begun,
                              MonotonicTime ended) {
  const Command* const blamed = command_to_blame(done);
  if (blamed == nullptr || !identity_.is_authenticated()) return;
  const bool also_log = ended >= next_slow_line_;
  if (also_log) next_slow_line_ = ended + slow_line_interval;
  slow_requests_->add({.method = blamed->name,
                       .route = "redis",
                       .prefix = done.keys.empty() ? "" : folder_of_key(done.keys.front().key.text()),
                       .status = progress.failed ? 503 : 200,
                       .begun = begun,
                       .times = {.handled = progress.waited ? ended : MonotonicTime(), .answered = ended}},
                      also_log);
}

}  // namespace armazem::resp
