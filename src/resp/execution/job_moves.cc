#include "resp/execution/job_moves.h"

#include <algorithm>

#include "resp/execution/job_commands.h"

namespace armazem::resp {
namespace {

// A library adds this much to a job that it only moves, with the commands around it.
constexpr std::size_t job_wrapping_bytes = 512;
constexpr std::size_t sent_by_task_bytes_max = std::size_t{2} << 20;

}  // namespace

void JobMoves::note(const Taking& taking, MonotonicTime now) {
  if (taking.taken == Taken::nothing) return;
  if (taking.is_in_answer) moves_within_store_ = taking.taken == Taken::within_store;
  if (taking.taken == Taken::within_store) return;
  credit_bytes_ = std::min(credit_bytes_, returning_bytes_max) + taking.bytes;
  held_bytes_ = std::min(held_bytes_, job_growth_bytes_max) + taking.bytes;
  jobs_out_.note(taking.bytes, taking.is_in_answer, now);
}

std::optional<MonotonicTime> JobMoves::after_refusal(Run& run, MonotonicTime now) {
  if (run.puts_back == PutsBack::no) {
    run.puts_back = judge(run, now);
    if (run.puts_back == PutsBack::no) return std::nullopt;
    wait_ends_ = now + job_time_max;
    return run.puts_back == PutsBack::yes ? now : now + full_disk_pause;
  }
  // If nobody has made room until the end of the wait, the workers themselves may be the ones who wait.
  if (run.puts_back == PutsBack::perhaps && (jobs_out_.spend(run.argument_bytes) || now >= wait_ends_)) {
    run.puts_back = PutsBack::yes;
    return now;
  }
  return now < wait_ends_ ? std::optional(now + full_disk_pause) : std::nullopt;
}

bool JobMoves::only_puts_back(const Run& run) const noexcept {
  const bool has_job = held_bytes_ > 0 || run.puts_back == PutsBack::yes;
  return saves_job_of_worker(run.steps) || (has_job && only_enqueues(run.steps));
}

PutsBack JobMoves::judge(const Run& run, MonotonicTime now) {
  if (run.blocking || run.taking.hands_out()) return PutsBack::no;
  // A task that sends many others is a producer. It must not wait, because it may occupy the only worker.
  const std::string_view parent = parent_of_new_task(run.steps);
  if (!parent.empty() && jobs_out_.note_sent(parent, run.argument_bytes) > sent_by_task_bytes_max) return PutsBack::no;
  if (std::ranges::any_of(run.steps, is_write_of_worker)) {
    jobs_out_.spend(run.argument_bytes);
    return PutsBack::yes;
  }
  if (moves_within_store_) return PutsBack::no;
  const auto may_come_from = [&run](std::size_t taken_bytes) {
    return taken_bytes > 0 && run.argument_bytes <= 2 * taken_bytes + job_growth_bytes_max;
  };
  const bool stores_job = std::ranges::any_of(run.steps, may_store_job);
  const bool is_held_job = stores_job && held_bytes_ > 0 && run.argument_bytes <= held_bytes_ + job_wrapping_bytes;
  const bool is_covered = may_come_from(credit_bytes_) && jobs_out_.spend(run.argument_bytes, returning_bytes_max);
  if (is_held_job || is_covered) {
    credit_bytes_ -= std::min(credit_bytes_, run.argument_bytes);
    if (stores_job) held_bytes_ -= std::min(held_bytes_, run.argument_bytes);
    return PutsBack::yes;
  }
  return stores_job && may_come_from(jobs_out_.recent_bytes(now)) ? PutsBack::perhaps : PutsBack::no;
}

}  // namespace armazem::resp
