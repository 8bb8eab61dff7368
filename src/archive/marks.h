// The moments at which the packer must end an object, so that the state just before a flush can be restored.
//
// Each costs an upload, and some applications flush all the time. So after a burst, only one for each interval is taken.
//
// Thread rule: any thread adds, and never waits for a disk. One thread takes.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>

#include "core/mutex.h"
#include "core/time.h"
#include "ports/archive_source.h"

namespace armazem::archive {

class Marks {
 public:
  struct Mark {
    std::uint64_t position = 0;
    std::uint64_t time_ms = 0;  // It also names the mark, so two in one millisecond get different times.
    std::uint64_t age_ms = 0;
  };

  // `source` and `time` must outlive it.
  Marks(ArchiveSource& source, const TimeSource& time, std::chrono::milliseconds interval)
      : source_(source), time_(time), interval_(interval) {}

  // Marks the source's present position. Returns the mark's time, or nullopt if there are too many.
  [[nodiscard]] std::optional<std::uint64_t> add(std::uint64_t age_ms);
  // A mark that is added after this call has a position from after it.
  [[nodiscard]] std::optional<Mark> first() const;
  void remove_first();
  void clear();

 private:
  ArchiveSource& source_;
  const TimeSource& time_;
  const std::chrono::milliseconds interval_;
  mutable Mutex mutex_;
  std::deque<Mark> waiting_ GUARDED_BY(mutex_);
  std::uint64_t last_time_ms_ GUARDED_BY(mutex_) = 0;
  MonotonicTime spent_until_ GUARDED_BY(mutex_);  // Each mark spends one interval.
};

}  // namespace armazem::archive
