#include "resp/execution/run_recorder.h"

#include <chrono>

#include "resp/introspection/introspection.h"
#include "resp/introspection/shown_commands.h"

namespace armazem::resp {
namespace {

// A connection writes at most one line about a slow command into the server's log in this time.
constexpr std::chrono::seconds slow_line_interval{10};

// Returns the first command that needs the store, or else the last one. It is null if no command has run.
const Step* step_to_blame(const Run& done) noexcept {
  const Step* blamed = nullptr;
  for (const Step& step : done.steps) {
    const bool is_settled = blamed != nullptr && blamed->command != nullptr && blamed->command->on_session == nullptr;
    if (step.is_counted && !is_settled) blamed = &step;
  }
  return blamed;
}

}  // namespace

void RunRecorder::record(const Run& done, const Runner::Progress& progress, MonotonicTime begun, MonotonicTime ended) {
  const std::chrono::nanoseconds spent = ended - begun;
  for (const Step& step : done.steps) {
    if (!step.is_counted) continue;
    for (std::size_t count = done.commands_per_step(); count > 0; --count) {
      metrics_.count(step.command, static_cast<std::uint64_t>(spent.count()));
      if (progress.failed && step.kind == Step::Kind::command) metrics_.count_failure(step.command);
    }
  }
  if (!progress.failed) {
    metrics_.hits.add(done.lookups.hits);
    metrics_.misses.add(done.lookups.misses);
    for (const RefusedCommand& refused : done.refusals) note_refused_command(refused);
  }
  if (slow_requests_ != nullptr && spent >= slow_requests_->limit()) record_slow(done, progress, begun, ended);
}

void RunRecorder::record_slow(const Run& done, const Runner::Progress& progress, MonotonicTime begun,
                              MonotonicTime ended) {
  const Step* const step = step_to_blame(done);
  const Command* const blamed = step != nullptr ? step->command : nullptr;
  if (blamed == nullptr || !session_.identity.is_authenticated()) return;
  session_.services.introspection->slow_commands.add(
      {.unix_seconds = session_.services.time.wall_ms() / 1000,
       .duration = std::chrono::duration_cast<std::chrono::microseconds>(ended - begun),
       .words = shown_words(*blamed, step->request.arguments(), {slow_arguments_max, slow_argument_bytes_max}),
       .address = peer_text(session_),
       .client_name = session_.name});
  const bool also_log = ended >= next_slow_line_;
  if (also_log) next_slow_line_ = ended + slow_line_interval;
  std::string_view key = done.keys.empty() ? std::string_view() : done.keys.front().key.text();
  if (!done.overwrites.empty()) key = done.overwrites.front().key;
  slow_requests_->add({.method = blamed->name,
                       .route = "redis",
                       .prefix = folder_of_key(key),
                       .status = progress.failed ? 503 : 200,
                       .begun = begun,
                       .times = {.handled = progress.waited ? ended : MonotonicTime(), .answered = ended}},
                      also_log);
}

}  // namespace armazem::resp
