// The moments at which the packer must end an object, so that the state just before a flush can be restored.
//
// Each costs an upload, and some applications flush all the time. So only a few may be unsent. After a burst, there is
// at most one for each interval, and they get at most a quarter of the sender's time.
//
// Thread rule: any thread adds, and never waits for a sync. One thread takes.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "archive/outbox.h"
#include "core/mutex.h"
#include "core/time.h"
#include "ports/archive_source.h"

namespace armazem::archive {

// It carries the marks that are not packed yet across a crash of the process.
struct MarkFile {
  std::string found;  // The last run has saved this.
  std::function<void(std::string_view)> save = [](std::string_view /*bytes*/) {};  // The size is always the same.
};

class Marks {
 public:
  struct Mark {
    std::uint64_t position = 0;
    std::uint64_t time_ms = 0;  // It also names the mark, so two in one millisecond get different times.
    std::uint64_t age_ms = 0;
  };

  // `source` and `time` must outlive it.
  Marks(ArchiveSource& source, const TimeSource& time, std::chrono::milliseconds interval, MarkFile file)
      : source_(source), time_(time), interval_(interval), file_(std::move(file)) {}

  // Takes over the last run's marks between the `newest` object and the source's `position`. Call it before any write.
  void recover(const ObjectHead& newest, std::uint64_t position);
  // Marks the source's present position. Returns the mark's time, or nullopt if there are too many.
  [[nodiscard]] std::optional<std::uint64_t> add(std::uint64_t age_ms, const Outbox::State& outbox);
  // A mark that is added after this call has a position from after it.
  [[nodiscard]] std::optional<Mark> first() const;
  // The object with this number ends at the first mark.
  void note_packed(std::uint64_t number);
  void clear();

 private:
  void save() const REQUIRES(mutex_);

  ArchiveSource& source_;
  const TimeSource& time_;
  const std::chrono::milliseconds interval_;
  const MarkFile file_;
  mutable Mutex mutex_;
  std::deque<Mark> waiting_ GUARDED_BY(mutex_);
  std::deque<std::uint64_t> unsent_objects_ GUARDED_BY(mutex_);
  std::uint64_t last_time_ms_ GUARDED_BY(mutex_) = 0;
  MonotonicTime spent_until_ GUARDED_BY(mutex_);  // Each mark spends at least one interval.
};

}  // namespace armazem::archive
