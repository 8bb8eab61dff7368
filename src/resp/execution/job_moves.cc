#include "resp/execution/job_moves.h"

#include <algorithm>

#include "resp/execution/job_commands.h"

namespace armazem::resp {

// Most jobs never return, so only a little of the earlier credit stays.
void JobMoves::note(const Taking& taking, MonotonicTime now) {
  if (taking.taken == Taken::nothing) return;
  if (taking.is_in_answer) moves_within_store_ = taking.taken == Taken::within_store;
  if (taking.taken == Taken::within_store) return;
  credit_bytes_ = std::min(credit_bytes_, job_growth_bytes_max) + taking.bytes;
  jobs_out_.note(taking.bytes, now);
}

std::optional<MonotonicTime> JobMoves::after_refusal(Run& run, MonotonicTime now) {
  if (run.puts_back == PutsBack::no) {
    run.puts_back = judge(run, now);
    if (run.puts_back == PutsBack::no) return std::nullopt;
    wait_ends_ = now + job_time_max;
    return run.puts_back == PutsBack::yes ? now : now + full_disk_pause;
  }
  if (now < wait_ends_) return now + full_disk_pause;
  if (run.puts_back == PutsBack::yes) return std::nullopt;
  run.puts_back = PutsBack::yes;  // Nobody has made room, so the workers themselves may be the ones who wait.
  return now;
}

PutsBack JobMoves::judge(const Run& run, MonotonicTime now) {
  if (run.blocking || run.taking.hands_out()) return PutsBack::no;
  if (std::ranges::any_of(run.steps, is_write_of_worker)) return PutsBack::yes;
  if (moves_within_store_) return PutsBack::no;
  const auto may_come_from = [&run](std::size_t taken_bytes) {
    return taken_bytes > 0 && run.argument_bytes <= 2 * taken_bytes + job_growth_bytes_max;
  };
  if (may_come_from(credit_bytes_)) {
    credit_bytes_ -= std::min(credit_bytes_, run.argument_bytes);
    return PutsBack::yes;
  }
  const bool is_job = std::ranges::any_of(run.steps, may_store_job) && may_come_from(jobs_out_.largest_bytes(now));
  return is_job ? PutsBack::perhaps : PutsBack::no;
}

}  // namespace armazem::resp
