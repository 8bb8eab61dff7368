#include "adapters/rocksdb/log/frames.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <format>
#include <limits>
#include <utility>

#include "adapters/common/crc32c.h"
#include "adapters/rocksdb/engine.h"
#include "core/text.h"

namespace armazem::rocks {
namespace {

static_assert(std::endian::native == std::endian::little, "heads are copied as they are");

constexpr std::size_t sector_bytes = 512;  // A disk writes this much whole or not at all.
constexpr std::size_t read_ahead_bytes = std::size_t{128} << 10;
constexpr std::array<char, 8> log_magic = {'A', 'R', 'M', 'Z', 'L', 'O', 'G', '1'};

struct StoredLogHead {
  std::array<char, 8> magic;
  std::uint64_t number;
  std::uint64_t id;
  std::uint64_t opening;
  std::uint64_t previous_id;
  std::uint64_t position;
  std::uint64_t change;
  std::uint32_t check;
  std::uint32_t checksum;
};
using LogHeadBytes = std::array<char, LogHead::bytes>;

Result<std::size_t> read_into(const rocksdb::FSRandomAccessFile& file, std::uint64_t offset, std::span<char> into) {
  rocksdb::Slice read;
  const rocksdb::IOStatus status = file.Read(offset, into.size(), {}, &read, into.data(), nullptr);
  if (!status.ok()) return fail(to_error(status, "reading the log"));
  return read.size();
}

// Returns null if the file is missing.
Result<std::unique_ptr<rocksdb::FSRandomAccessFile>> open_log_file(rocksdb::FileSystem& files,
                                                                   const std::string& directory, std::uint64_t number) {
  std::unique_ptr<rocksdb::FSRandomAccessFile> file;
  const rocksdb::IOStatus status = files.NewRandomAccessFile(directory + "/" + name_of_log(number), {}, &file, nullptr);
  if (!status.ok() && !status.IsPathNotFound()) return fail(to_error(status, "opening the log"));
  return file;
}

}  // namespace

std::uint64_t number_of_log(std::string_view name) noexcept {
  if (!name.ends_with(log_suffix)) return 0;
  name.remove_suffix(log_suffix.size());
  return name.starts_with('0') ? 0 : parse_digits<std::uint64_t>(name).value_or(0);
}

std::string name_of_log(std::uint64_t number) { return std::format("{}{}", number, log_suffix); }

std::string LogHead::encode() const {
  StoredLogHead stored{log_magic,          number, id, opening, previous_id, start.position, start.change.position,
                       start.change.check, 0};
  stored.checksum = crc32c({{std::bit_cast<LogHeadBytes>(stored).data(), offsetof(StoredLogHead, checksum)}});
  return {std::bit_cast<LogHeadBytes>(stored).data(), bytes};
}

std::optional<LogHead> LogHead::decode(std::string_view text) noexcept {
  if (text.size() != bytes) return std::nullopt;
  StoredLogHead stored{};
  std::memcpy(&stored, text.data(), bytes);
  if (stored.magic != log_magic || stored.checksum != crc32c({text.substr(0, offsetof(StoredLogHead, checksum))})) {
    return std::nullopt;
  }
  const Progress start{stored.position, {stored.change, stored.check}};
  return LogHead{stored.number, stored.id, stored.opening, stored.previous_id, start};
}

std::uint32_t FrameHead::checksum_at(std::uint64_t file_id, std::uint64_t offset) const noexcept {
  struct Covered {
    FrameHead head;
    std::uint64_t file_id;
    std::uint64_t offset;
  };
  const auto covered = std::bit_cast<std::array<char, sizeof(Covered)>>(Covered{*this, file_id, offset});
  return extend_crc32c(0, std::string_view(covered.data(), covered.size()).substr(sizeof checksum));
}

bool has_empty_sector(std::string_view bytes, std::uint64_t offset) noexcept {
  for (std::size_t done = 0; done < bytes.size();) {
    const std::string_view part = bytes.substr(done, sector_bytes - (offset + done) % sector_bytes);
    if (part.find_first_not_of('\0') == std::string_view::npos) return true;
    done += part.size();
  }
  return false;
}

Result<std::optional<LogHead>> read_log_head(rocksdb::FileSystem& files, const std::string& directory,
                                             std::uint64_t number) {
  const auto file = open_log_file(files, directory, number);
  if (!file) return fail(file.error());
  if (!*file) return std::nullopt;
  LogHeadBytes bytes{};
  const Result<std::size_t> count = read_into(**file, 0, bytes);
  if (!count) return fail(count.error());
  const std::optional<LogHead> head = LogHead::decode({bytes.data(), *count});
  return head && head->number == number ? head : std::nullopt;
}

// ---- reading frames

Result<std::optional<FrameReader>> FrameReader::open(rocksdb::FileSystem& files, const std::string& directory,
                                                     const LogHead& head, LogMark from) {
  auto file = open_log_file(files, directory, head.number);
  if (!file) return fail(std::move(file.error()));
  if (!*file) return std::nullopt;
  return FrameReader(std::move(*file), head.id, from);
}

Result<std::string_view> FrameReader::bytes_at(std::uint64_t offset, std::size_t size) {
  if (offset < buffer_at_ || offset + size > buffer_at_ + buffer_.size()) {
    Result<std::size_t> count;
    const std::size_t wanted = std::max(size, read_ahead_bytes);
    buffer_.clear();
    buffer_.resize_and_overwrite(wanted, [&](char* bytes, std::size_t /*size*/) {
      count = read_into(*file_, offset, {bytes, wanted});
      return count.value_or(0);
    });
    buffer_at_ = offset;
    if (!count) return fail(std::move(count.error()));
  }
  return std::string_view(buffer_).substr(offset - buffer_at_, size);
}

std::optional<FrameHead> FrameReader::head_in(std::string_view bytes, std::uint64_t offset) const noexcept {
  FrameHead head;
  if (bytes.size() < sizeof head) return std::nullopt;
  std::memcpy(static_cast<void*>(&head), bytes.data(), sizeof head);
  const bool is_plausible = head.position - 1 - mark_.progress.position < std::numeric_limits<std::uint32_t>::max();
  return is_plausible && head.checksum == head.checksum_at(id_, offset) ? std::optional(head) : std::nullopt;
}

Result<std::optional<FrameHead>> FrameReader::next_head() {
  const Result<std::string_view> bytes = bytes_at(mark_.offset, sizeof(FrameHead));
  if (!bytes) return fail(bytes.error());
  const std::optional<FrameHead> head = head_in(*bytes, mark_.offset);
  return head && head->position == mark_.progress.position + 1 ? head : std::nullopt;
}

// A large body is read in pieces, so that it is in memory only once.
Result<bool> FrameReader::append_body(const FrameHead& head, std::string& out) {
  const std::size_t first = out.size();
  out.reserve(first + head.body_bytes);
  for (std::size_t done = 0; done < head.body_bytes; done = out.size() - first) {
    const Result<std::string_view> piece =
        bytes_at(mark_.offset + sizeof head + done, std::min(head.body_bytes - done, read_ahead_bytes));
    if (!piece) return fail(piece.error());
    if (piece->empty()) return false;
    out.append(*piece);
  }
  return extend_crc32c(0, std::string_view(out).substr(first)) == head.body_checksum;
}

Result<bool> FrameReader::next_batch(LoggedBatch& batch) {
  batch.changes.clear();
  batch.operations.clear();
  while (true) {
    const Result<std::optional<FrameHead>> head = next_head();
    if (!head) return fail(head.error());
    if (!*head) return false;
    const bool commits = (*head)->changes == 0;
    Result<bool> is_whole = append_body(**head, commits ? batch.operations : batch.changes);
    if (!is_whole || !*is_whole) return is_whole;
    pass(**head);
    if (commits) return true;
  }
}

Result<bool> FrameReader::is_unfinished() {
  const Result<std::optional<FrameHead>> head = next_head();
  if (!head) return fail(head.error());
  const std::size_t size = sizeof(FrameHead) + (*head ? (*head)->body_bytes : 0);
  const Result<std::string_view> frame = bytes_at(mark_.offset, size);
  if (!frame) return fail(frame.error());
  if (frame->size() == size && !has_empty_sector(*frame, mark_.offset)) return false;
  const Result<bool> was = was_synced();
  return was ? Result<bool>(!*was) : was;
}

// It looks at each byte, because the sizes of the frames in between may be lost.
Result<bool> FrameReader::was_synced() {
  for (std::uint64_t offset = mark_.offset + 1;;) {
    const Result<std::string_view> bytes = bytes_at(offset, read_ahead_bytes);
    if (!bytes) return fail(bytes.error());
    if (bytes->size() < sizeof(FrameHead)) return false;
    for (std::string_view rest = *bytes; rest.size() >= sizeof(FrameHead); rest.remove_prefix(1), ++offset) {
      const std::optional<FrameHead> later = head_in(rest, offset);
      if (later && later->position - 1 - later->unsynced > mark_.progress.position) return true;
    }
  }
}

}  // namespace armazem::rocks
