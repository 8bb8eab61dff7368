// An entry of the family has the position of its last change as its key. Its value is the byte 1, the number of its changes
// as a varint, and the changes in today's form.
#include "adapters/rocksdb/old_changes.h"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <system_error>

#include "adapters/rocksdb/change_log.h"
#include "adapters/rocksdb/log/file_writer.h"

namespace armazem::rocks {
namespace {

struct OldChunk {
  std::uint64_t before = 0;  // The changes follow this position.
  LogPoint last;
  std::string_view changes;
};

std::optional<OldChunk> old_chunk_at(const rocksdb::Iterator& at) {
  if (!at.Valid() || at.key().size() != sizeof(std::uint64_t)) return std::nullopt;
  const std::uint64_t last = get_u64(at.key().ToStringView());
  ByteReader in(at.value().ToStringView());
  const std::uint8_t format = in.byte();
  const std::uint64_t count = in.varint();
  if (!in.ok() || format != 1 || count > last) return std::nullopt;
  const Result<LogPoint> point = last_point_in(in.rest(), last - count + 1, last);
  return point ? std::optional(OldChunk{last - count, *point, in.rest()}) : std::nullopt;
}

// The family keeps its space until the file is durable.
std::uint64_t room_for_old_changes(const RocksdbOptions& options) {
  std::error_code unknown;
  const std::uint64_t free = std::filesystem::space(options.path, unknown).available;
  return std::min(options.change_log_bytes_max, (free - std::min(free, options.reserve_bytes + opening_bytes)) / 2);
}

}  // namespace

Result<bool> move_old_changes(const Engine& engine, const RocksdbOptions& options, FoundLog& found) {
  rocksdb::ReadOptions read;
  read.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> at(engine.db->NewIterator(read, engine.families[old_changes_at]));
  at->SeekToLast();
  std::optional<OldChunk> chunk = old_chunk_at(*at);
  if (!chunk) return false;
  found.end.change = chunk->last;

  Progress start = found.end;
  for (std::uint64_t room = room_for_old_changes(options); chunk && chunk->last.position == start.change.position;) {
    start.change = chunk->last;
    if (chunk->changes.empty() || chunk->changes.size() + sizeof(FrameHead) > room) break;
    room -= chunk->changes.size() + sizeof(FrameHead);
    start.change = chunk->before;
    at->Prev();
    chunk = old_chunk_at(*at);
  }
  if (start == found.end) return true;

  LogHead head = new_log_head(found.highest_number, 0, start);
  head.opening = 0;
  found.highest_number = head.number;
  std::shared_ptr<LogFileWriter> file;
  rocksdb::Status status = LogFileWriter::create(*engine.env->GetFileSystem(), options.path, head, false, file);
  std::string first;
  put_u64(first, start.change.position + 1);
  for (at->Seek(first); status.ok() && (chunk = old_chunk_at(*at)); at->Next()) {
    const auto count = static_cast<std::uint32_t>(chunk->last.position - chunk->before);
    file->add({.changes = count, .last_check = chunk->last.check, .position = start.position + 1}, chunk->changes);
  }
  if (status.ok()) status = file->write_out();
  if (status.ok()) status = file->sync();
  if (status.ok() && file->end().progress == found.end) {
    found.files.push_back({head, file->file_bytes()});
    return true;
  }
  engine.env->DeleteFile(options.path + "/" + name_of_log(head.number)).PermitUncheckedError();
  return status.ok() ? Result<bool>(false) : fail(open_error(options.path, status));
}

}  // namespace armazem::rocks
