#include "adapters/rocksdb/log_reader.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <format>
#include <set>
#include <system_error>
#include <utility>

#include "adapters/rocksdb/log_checker.h"
#include "adapters/rocksdb/log_files.h"
#include "adapters/rocksdb/log_format.h"

namespace armazem::rocks {
namespace {

// A batch begins with its first sequence number (8 bytes) and the count of its changes (4).
constexpr std::size_t batch_head_bytes = 12;
std::uint64_t first_sequence_of(std::string_view batch) noexcept {
  return little_endian(batch.substr(0, 4)) | std::uint64_t{little_endian(batch.substr(4, 4))} << 32;
}
std::uint64_t count_of_changes(std::string_view batch) noexcept { return little_endian(batch.substr(8, 4)); }

std::string log_file_name(std::uint64_t number) { return std::format("{:06}.log", number); }

std::error_code add_log_numbers(const std::filesystem::path& folder, std::set<std::uint64_t, std::greater<>>& numbers) {
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder, error), end; !error && entry != end; entry.increment(error)) {
    if (const std::uint64_t number = log_number(entry->path())) numbers.insert(number);
  }
  return error == std::errc::no_such_file_or_directory ? std::error_code() : error;
}

class BatchesOfLog {
 public:
  BatchesOfLog(io::FileDescriptor file, std::uint64_t offset) : file_(std::move(file)), offset_(offset) {}

  // Returns the next batch, or at least `bytes_wanted` of it. It is empty at the end of the content and at damage.
  Result<std::string> next(std::size_t bytes_wanted = std::string::npos) {
    std::string batch;
    for (bool goes_on = true; goes_on && batch.size() < bytes_wanted;) {
      const Result<std::string_view> fragment = next_fragment();
      if (!fragment) return fail(fragment.error());
      if (fragment->empty()) return std::string();
      const char type = (*fragment)[fragment_type_at];
      goes_on = type == type_first_of_write || type == type_middle_of_write;
      batch += fragment->substr(fragment_head_bytes);
    }
    if (batch.size() < batch_head_bytes) batch.clear();
    return batch;
  }
  [[nodiscard]] std::uint64_t offset() const noexcept { return offset_; }

 private:
  Result<std::string_view> next_fragment() {
    if (block_.size() - used_ < fragment_head_bytes) {
      if (left_in_block(offset_) < fragment_head_bytes) offset_ += left_in_block(offset_);
      block_.resize(left_in_block(offset_));
      const Result<std::size_t> count = read_at(file_.get(), offset_, block_);
      if (!count) return fail(count.error());
      block_.resize(*count);
      used_ = 0;
    }
    const std::string_view rest = std::string_view(block_).substr(used_);
    const std::size_t size = fragment_size(rest);
    used_ += size;
    offset_ += size;
    return rest.substr(0, size);
  }

  io::FileDescriptor file_;
  std::uint64_t offset_;
  std::string block_;
  std::size_t used_ = 0;
};

}  // namespace

// A log may move to the unread ones at any moment, so that folder comes second, here and in `list`.
Result<io::FileDescriptor> LogReader::open_log(std::uint64_t number) const {
  for (const std::filesystem::path& folder : {directory_, directory_ / unread_folder}) {
    io::FileDescriptor file(::open((folder / log_file_name(number)).c_str(), O_RDONLY | O_CLOEXEC));
    if (file.is_open()) return file;
    if (errno != ENOENT) break;
  }
  return fail(ErrorCode::unavailable, "opening " + log_file_name(number) + ": " + std::strerror(errno));
}

Result<std::vector<LogReader::Log>> LogReader::list() const {
  std::set<std::uint64_t, std::greater<>> numbers;
  std::error_code error = add_log_numbers(directory_, numbers);
  if (!error) error = add_log_numbers(directory_ / unread_folder, numbers);
  if (error) return fail(ErrorCode::unavailable, "listing the store's logs: " + error.message());
  std::vector<Log> logs;
  for (const std::uint64_t number : numbers) {
    Result<io::FileDescriptor> file = open_log(number);
    if (!file) return fail(std::move(file.error()));
    const Result<std::string> first = BatchesOfLog(std::move(*file), 0).next(batch_head_bytes);
    if (!first) logs.push_back({number, 0});  // It might replace batches of earlier logs, so it hides them.
    if (first && !first->empty()) logs.push_back({number, first_sequence_of(*first)});
  }
  return logs;
}

Result<std::optional<std::vector<std::string>>> LogReader::read(std::uint64_t after, std::uint64_t last,
                                                                std::size_t bytes_max) {
  std::vector<std::string> batches;
  if (after == last) return batches;
  const Result<std::vector<Log>> logs = list();
  if (!logs) return fail(logs.error());
  if (std::exchange(sequence_, after) != after) log_ = 0;
  std::optional<BatchesOfLog> open;
  for (std::size_t bytes = 0; sequence_ < last && bytes < bytes_max;) {
    const auto log =
        std::ranges::find_if(*logs, [this](const Log& one) { return one.first_sequence <= sequence_ + 1; });
    if (log == logs->end()) return std::nullopt;
    if (!open || log->number != log_) {
      if (std::exchange(log_, log->number) != log->number) offset_ = 0;
      Result<io::FileDescriptor> file = open_log(log_);
      if (!file) return fail(std::move(file.error()));
      open.emplace(std::move(*file), offset_);
    }
    // A sector that cannot be read stays so. A new pass gets around it.
    std::string batch = open->next().value_or("");
    if (batch.empty() || first_sequence_of(batch) > sequence_ + 1) return std::nullopt;
    offset_ = open->offset();
    if (first_sequence_of(batch) <= sequence_) continue;
    sequence_ += count_of_changes(batch);
    bytes += batch.size();
    batches.push_back(std::move(batch));
  }
  if (sequence_ > last) return std::nullopt;
  return batches;
}

std::vector<std::uint64_t> LogReader::unread_logs() const {
  std::set<std::uint64_t, std::greater<>> numbers;
  if (add_log_numbers(directory_ / unread_folder, numbers)) return {};
  return {numbers.begin(), numbers.end()};
}

void LogReader::remove(const std::vector<std::uint64_t>& logs, std::optional<std::uint64_t> until) const {
  std::uint64_t first_kept = until ? 0 : UINT64_MAX;
  for (const Log& log : until ? list().value_or(std::vector<Log>()) : std::vector<Log>()) {
    if (log.first_sequence <= *until + 1) first_kept = std::max(first_kept, log.number);
  }
  for (const std::uint64_t number : logs) {
    std::error_code ignored;  // The next call tries again.
    if (number < first_kept) std::filesystem::remove(directory_ / unread_folder / log_file_name(number), ignored);
  }
}

}  // namespace armazem::rocks
