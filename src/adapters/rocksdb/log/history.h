// The files of the log that are kept, and where to begin reading them. A start needs those since the last checkpoint.
// Watches and the archive also read older ones.
//
// Thread rule: any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <limits>
#include <optional>
#include <vector>

#include "adapters/rocksdb/log/frames.h"
#include "core/mutex.h"

namespace armazem::rocks {

class LogHistory {
 public:
  // A reader passes at most about this much before it finds what it wants.
  static constexpr std::uint64_t mark_distance = std::uint64_t{64} << 10;

  // A file can have further frames, whose write had failed. They do not count, because the next file begins before them.
  struct Stretch {
    LogHead head;
    LogMark from;
    Progress end;
  };

  // The new file is the newest.
  void add(const LogHead& head, std::uint64_t file_bytes);
  // Call it when readers can see the newest file's batches up to `end`.
  void extend(Progress end, std::uint64_t file_bytes);
  // It keeps the mark if it lies far enough behind the file's last one.
  void note(std::uint64_t number, const LogMark& mark);

  // Both are nullopt until a file was added.
  [[nodiscard]] std::optional<Progress> oldest() const;
  [[nodiscard]] std::optional<Progress> newest() const;
  [[nodiscard]] std::uint64_t bytes() const;

  // These return nullopt if that part of the log is gone. The stretch begins at or before the change or the batch that follows.
  [[nodiscard]] std::optional<Stretch> after_change(std::uint64_t change) const;
  [[nodiscard]] std::optional<Stretch> after_position(std::uint64_t position) const;

  // ---- dropping files

  // The oldest files go when all take more than this.
  void set_bytes_max(std::uint64_t bytes);
  // But the files from this one on stay, because the tables lack their batches.
  void set_checkpoint(std::uint64_t number);
  // So do the files with later batches than this one, which the archive has yet to read.
  void set_released(std::uint64_t position);

  [[nodiscard]] bool holds_files_for_archive() const;
  [[nodiscard]] bool has_surplus() const;
  // Forgets the files that can go, and returns their numbers.
  [[nodiscard]] std::vector<std::uint64_t> take_surplus();

 private:
  struct File {
    LogHead head;
    std::uint64_t bytes = 0;
    std::vector<LogMark> marks = {};
  };

  template <class IsFileBefore, class IsMarkBefore>
  [[nodiscard]] std::optional<Stretch> find(const IsFileBefore& is_file_before,
                                            const IsMarkBefore& is_mark_before) const;
  [[nodiscard]] std::size_t count_surplus(std::uint64_t released) const REQUIRES(mutex_);

  mutable Mutex mutex_;
  std::deque<File> files_ GUARDED_BY(mutex_);  // The oldest is first.
  Progress newest_ GUARDED_BY(mutex_);
  std::uint64_t bytes_max_ GUARDED_BY(mutex_) = std::numeric_limits<std::uint64_t>::max();
  std::uint64_t checkpoint_ GUARDED_BY(mutex_) = 0;
  std::uint64_t released_ GUARDED_BY(mutex_) = std::numeric_limits<std::uint64_t>::max();
};

}  // namespace armazem::rocks
