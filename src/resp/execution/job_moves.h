// Decides what follows when a full disk refuses a write of one connection (docs/adr/0047).
//
// A write that puts a job back is repeated at once, with the right to the workers' part of the reserve. One that may do
// so is slowed down, and waits until there is room or as much has been taken. Only the others are refused.
//
// Thread rule: the connection's loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>

#include "resp/execution/run.h"
#include "resp/session/jobs_out.h"

namespace armazem::resp {

// It keeps producers slower than workers, and is below the shortest default timeout of a library, which is 1 s.
inline constexpr std::chrono::milliseconds full_disk_pause{500};
// A job that returns may have grown by this much, for example by the trace of an error.
inline constexpr std::size_t job_growth_bytes_max = std::size_t{64} << 10;

class JobMoves {
 public:
  // `jobs_out` must outlive it.
  explicit JobMoves(JobsOut& jobs_out) noexcept : jobs_out_(jobs_out) {}

  // Call it when the store has committed a run that may have taken jobs.
  void note(const Taking& taking, MonotonicTime now);
  // Sets `run.puts_back`, which must be `no` in the first attempt. Returns the time of the next attempt, or nullopt if
  // the refusal stands.
  [[nodiscard]] std::optional<MonotonicTime> after_refusal(Run& run, MonotonicTime now);
  // Returns true if the run seems to put a job back, and takes none.
  [[nodiscard]] bool only_puts_back(const Run& run) const noexcept;

 private:
  [[nodiscard]] PutsBack judge(const Run& run, MonotonicTime now);

  JobsOut& jobs_out_;
  std::size_t credit_bytes_ = 0;  // The connection has taken this much, and has not put it back.
  std::size_t held_bytes_ = 0;  // This part is of its last jobs. They can return whatever other clients have written.
  bool moves_within_store_ = false;  // A refusal loses none of its jobs, and a wait would hold up its next ones.
  MonotonicTime wait_ends_;
};

}  // namespace armazem::resp
