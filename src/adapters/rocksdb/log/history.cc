#include "adapters/rocksdb/log/history.h"

#include <algorithm>
#include <iterator>
#include <ranges>

namespace armazem::rocks {
namespace {

// Each start begins a file. A backup holds all of them open.
constexpr std::size_t kept_files_max = 128;

}  // namespace

void LogHistory::add(const LogHead& head, std::uint64_t file_bytes) {
  const MutexLock lock(mutex_);
  files_.push_back({head, file_bytes});
  newest_ = head.start;
}

void LogHistory::extend(Progress end, std::uint64_t file_bytes) {
  const MutexLock lock(mutex_);
  files_.back().bytes = file_bytes;
  newest_ = end;
}

void LogHistory::note(std::uint64_t number, const LogMark& mark) {
  const MutexLock lock(mutex_);
  const auto file = std::ranges::lower_bound(files_, number, {}, [](const File& one) { return one.head.number; });
  if (file == files_.end() || file->head.number != number) return;
  if (mark.offset >= (file->marks.empty() ? 0 : file->marks.back().offset) + mark_distance) file->marks.push_back(mark);
}

std::optional<Progress> LogHistory::oldest() const {
  const MutexLock lock(mutex_);
  return files_.empty() ? std::nullopt : std::optional(files_.front().head.start);
}

std::optional<Progress> LogHistory::newest() const {
  const MutexLock lock(mutex_);
  return files_.empty() ? std::nullopt : std::optional(newest_);
}

std::uint64_t LogHistory::bytes() const {
  const MutexLock lock(mutex_);
  std::uint64_t sum = 0;
  for (const File& file : files_) sum += file.bytes;
  return sum;
}

template <class IsFileBefore, class IsMarkBefore>
std::optional<LogHistory::Stretch> LogHistory::find(const IsFileBefore& is_file_before,
                                                    const IsMarkBefore& is_mark_before) const {
  const MutexLock lock(mutex_);
  const auto next =
      std::ranges::partition_point(files_, is_file_before, [](const File& one) { return one.head.start; });
  if (next == files_.begin()) return std::nullopt;
  const File& file = *std::prev(next);
  const auto later = std::ranges::partition_point(file.marks, is_mark_before, &LogMark::progress);
  const LogMark from = later == file.marks.begin() ? LogMark{LogHead::bytes, file.head.start} : *std::prev(later);
  constexpr std::uint64_t endless = std::numeric_limits<std::uint64_t>::max();
  return Stretch{file.head, from, next == files_.end() ? Progress{endless, endless} : next->head.start};
}

std::optional<LogHistory::Stretch> LogHistory::after_change(std::uint64_t change) const {
  const auto is_before = [change](const Progress& one) { return one.change.position <= change; };
  return find(is_before, is_before);
}

// A mark at that very position may lie within the next batch.
std::optional<LogHistory::Stretch> LogHistory::after_position(std::uint64_t position) const {
  return find([position](const Progress& one) { return one.position <= position; },
              [position](const Progress& one) { return one.position < position; });
}

// ---- dropping files

void LogHistory::set_bytes_max(std::uint64_t bytes) {
  const MutexLock lock(mutex_);
  bytes_max_ = bytes;
}

void LogHistory::set_checkpoint(std::uint64_t number) {
  const MutexLock lock(mutex_);
  checkpoint_ = number;
}

void LogHistory::set_released(std::uint64_t position) {
  const MutexLock lock(mutex_);
  released_ = position;
}

std::size_t LogHistory::count_surplus(std::uint64_t released) const {
  std::uint64_t bytes = 0;
  for (const File& file : files_) bytes += file.bytes;
  std::size_t count = 0;
  for (; count + 1 < files_.size() && (bytes > bytes_max_ || files_.size() - count > kept_files_max); ++count) {
    if (files_[count].head.number >= checkpoint_ || files_[count + 1].head.start.position > released) break;
    bytes -= files_[count].bytes;
  }
  return count;
}

bool LogHistory::holds_files_for_archive() const {
  const MutexLock lock(mutex_);
  return count_surplus(std::numeric_limits<std::uint64_t>::max()) > count_surplus(released_);
}

bool LogHistory::has_surplus() const {
  const MutexLock lock(mutex_);
  return count_surplus(released_) > 0;
}

std::vector<std::uint64_t> LogHistory::take_surplus() {
  const MutexLock lock(mutex_);
  std::vector<std::uint64_t> numbers(count_surplus(released_));
  for (std::uint64_t& number : numbers) {
    number = files_.front().head.number;
    files_.pop_front();
  }
  return numbers;
}

}  // namespace armazem::rocks
