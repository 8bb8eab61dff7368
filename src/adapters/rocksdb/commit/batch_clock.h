// The time of the oldest batch in progress, for readers. A batch is in progress until it is durable or has failed.
//
// A batch takes its time before its sync, and readers see its writes only afterwards. Example: a batch at 999 renews a
// key that expires at 1000, and its sync ends at 1005. A read at 1002 must not say that the key is gone. So a reader
// takes its own time, then `batch_ms`, then the records. If one of them expires between the two times, it waits for the
// batch and reads again. Later batches cannot renew that record, because their time is not before the reader's.
//
// Thread rule: any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <limits>
#include <list>
#include <memory>

#include "async/task.h"
#include "core/mutex.h"
#include "core/record.h"
#include "core/result.h"
#include "core/time.h"

namespace armazem::rocks {

// The times of one read, in Unix milliseconds.
struct ReadTime {
  std::uint64_t now_ms = 0;
  std::uint64_t batch_ms = 0;

  [[nodiscard]] bool is_after_batch() const noexcept { return batch_ms < now_ms; }
  // Whether the record has expired for the reader, but not for the batch.
  [[nodiscard]] bool may_be_renewed(const Record& record) const noexcept {
    return record.live_at(batch_ms) && !record.live_at(now_ms);
  }
};

class BatchClock {
 public:
  // `time` must outlive it.
  explicit BatchClock(const TimeSource& time) noexcept : time_(time) {}

  struct Begun {
    BatchClock& clock;
    std::uint64_t number;
    std::uint64_t ms;
  };
  struct EndBatch {
    void operator()(const Begun* batch) const noexcept;
  };
  // The batch is in progress while this lives.
  using InProgress = std::unique_ptr<const Begun, EndBatch>;
  [[nodiscard]] InProgress begin();

  // The earliest time of a batch in progress. Without one, it is later than every other time.
  [[nodiscard]] std::uint64_t batch_ms() const noexcept { return batch_ms_; }
  // Returns the latest time for which no batch can renew what has expired. It does not wait for the batch.
  [[nodiscard]] std::uint64_t settled_ms() const noexcept;
  // Ends when no batch with a time before `now_ms` is in progress. The caller's executor must have timers.
  Task<Result<void>> wait_for_batch_before(std::uint64_t now_ms, Deadline deadline) const;

 private:
  static constexpr std::uint64_t no_batch = std::numeric_limits<std::uint64_t>::max();

  [[nodiscard]] bool has_batch_before(std::uint64_t now_ms, std::uint64_t number_max) const;

  const TimeSource& time_;
  std::atomic<std::uint64_t> batch_ms_{no_batch};
  std::atomic<std::uint64_t> batches_begun_{0};
  mutable Mutex mutex_;
  std::list<Begun> in_progress_ GUARDED_BY(mutex_);
};

}  // namespace armazem::rocks
