// The change log, in column family `changes`: created with the database, filled by StagedBatch, read here.
//
// The family drops its oldest tables (FIFO compaction), so the first entry says where the log begins. Its identity
// stands in `meta`. If the log is found empty, a new one begins, because the same positions would be used twice.
//
// One entry holds a chunk of changes, so that a batch of hundreds costs the log one entry. Positions follow each other
// without a gap, over all entries. Key: position of the chunk's last change, 8 bytes big-endian. Value, format 1:
//
//   byte   what
//   0      format, 0x01
//   -      number of changes, varint; 0 only in the entry with which a log begins (key 0)
//   then for each change:
//   0      flags: bit 0 removed | bit 1 has expiry | bits 2..3 value form | bit 4 value left out
//   -      key: varint length and text
//   -      version, 16 bytes
//   -      expiry in Unix milliseconds, varint; only with bit 1. With bit 0 as well, the key has expired
//   and unless it was removed:
//   -      content type, as in a record
//   -      size of the value, varint
//   -      value; not with bit 4
//
// As with records, every byte's form is checked, and checksums are RocksDB's. Declared in engine.h.
#include "adapters/common/store_rules.h"
#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/record_codec.h"

namespace armazem::rocks {
namespace {

constexpr const char* id_key = "change_log";
constexpr std::uint8_t change_format = 1;
constexpr unsigned left_out_flag = 16;
constexpr unsigned all_flags = 31;

std::unexpected<Error> damaged_change(std::string_view what) {
  return fail(ErrorCode::data_damaged, "change log: " + std::string(what));
}

// Reads the next change. Of one that is to be skipped only the form is checked, and the result is nullopt.
Result<std::optional<Change>> read_change(ByteReader& in, std::uint64_t position, bool skip) {
  const std::uint8_t flags = in.byte();
  const std::string_view key_text = in.take(in.varint());
  const std::string_view version_bytes = in.take(sizeof(Version::Bytes));
  const bool removed = (flags & removed_flag) != 0;
  if (!in.ok() || flags > all_flags || (removed && (flags & ~expiry_flag) != removed_flag)) {
    return damaged_change("wrong flags");
  }
  ChangedValue value;
  if ((flags & expiry_flag) != 0) value.expires_at_ms = in.varint();
  if (!in.ok()) return damaged_change("wrong expiry");
  if (!removed) {
    value.form = stored_form_in(flags);
    if (!read_content_type(in, value.content_type)) return damaged_change("wrong content type");
    value.size = in.varint();
    if ((flags & left_out_flag) == 0) {
      const std::string_view bytes = in.take(value.size);
      if (!skip) value.bytes = bytes;
    }
    if (!in.ok()) return damaged_change("wrong size");
  }
  if (skip) return std::optional<Change>();
  auto key = Key::parse(std::string(key_text));
  const auto version = Version::from_bytes(version_bytes);
  if (!key || !version) return damaged_change("wrong key or version");
  Change change{position, std::move(*key), *version, std::nullopt};
  if (removed) change.expired_at_ms = value.expires_at_ms;
  else change.value = std::move(value);
  return change;
}

std::string chunk_head(std::uint64_t count) {
  std::string out(1, static_cast<char>(change_format));
  put_varint(out, count);
  return out;
}

// An entry, as it lies in the database.
struct StoredChunk {
  std::uint64_t first = 0;  // positions of its changes; first = last + 1 when it has none
  std::uint64_t last = 0;
  std::string_view changes;  // points into the bytes that were parsed
};

// The entry at the iterator. If there is none, that is an error, because a log is never empty.
Result<StoredChunk> chunk_at(const rocksdb::Iterator& at) {
  if (!at.status().ok()) return fail(to_error(at.status(), "reading the change log"));
  if (!at.Valid()) return fail(ErrorCode::data_damaged, "the change log is empty");
  if (at.key().size() != sizeof(std::uint64_t)) return damaged_change("wrong position");
  const std::uint64_t last = get_u64(at.key().ToStringView());
  ByteReader in(at.value().ToStringView());
  if (in.byte() != change_format || !in.ok()) return damaged_change("unknown format");
  const std::uint64_t count = in.varint();
  if (!in.ok() || count > last) return damaged_change("wrong count");
  return StoredChunk{last - count + 1, last, in.rest()};
}

// Appends the changes after `request.after` to the page until it is full. `bytes`: of what is in it.
Result<void> read_chunk(const StoredChunk& chunk, const ChangesRequest& request, ChangePage& page, std::size_t& bytes) {
  ByteReader in(chunk.changes);
  for (std::uint64_t position = chunk.first; position <= chunk.last; ++position) {
    if (page.changes.size() == request.limit || bytes >= request.bytes_max) return {};
    auto change = read_change(in, position, position <= request.after.position);
    if (!change) return fail(std::move(change.error()));
    if (!*change) continue;
    bytes += (*change)->size_bytes();
    page.next = (*change)->point();
    page.changes.push_back(std::move(**change));
  }
  return in.rest().empty() ? Result<void>() : damaged_change("more than was counted");
}

std::unique_ptr<rocksdb::Iterator> entries(const Engine& engine) {
  return std::unique_ptr<rocksdb::Iterator>(engine.db->NewIterator(rocksdb::ReadOptions(), engine.changes()));
}

// Changes up to this position are gone.
Result<std::uint64_t> log_begin(rocksdb::Iterator& at) {
  at.SeekToFirst();
  const auto oldest = chunk_at(at);
  if (!oldest) return fail(oldest.error());
  return oldest->first - 1;
}

// The place at `position`; without a check when the chunk has no change there.
Result<LogPoint> point_in(const StoredChunk& chunk, std::uint64_t position) {
  if (position < chunk.first || position > chunk.last) return LogPoint(position);
  ChangePage page;
  std::size_t bytes = 0;
  if (auto read = read_chunk(chunk, {position - 1, 1}, page, bytes); !read) return fail(std::move(read.error()));
  return page.next;
}

// No changes, and where the log begins now.
Result<ChangePage> lost(rocksdb::Iterator& at) {
  const auto begin = log_begin(at);
  if (!begin) return fail(begin.error());
  return ChangePage{{}, *begin, true};
}

}  // namespace

void ChangeChunk::add(std::string_view key, const Record& record, std::string_view bytes) {
  const bool whole = logged_whole(bytes);
  const unsigned flags =
      record.tombstone ? removed_flag
                       : flags_of(record.value.form, record.expires_at_ms.has_value()) | (whole ? 0 : left_out_flag);
  ++count_;
  body_.push_back(static_cast<char>(flags));
  put_text(body_, key);
  body_.append(bytes_of(record.version));
  if (record.tombstone) return;
  if (record.expires_at_ms) put_varint(body_, *record.expires_at_ms);
  put_content_type(body_, record.value.content_type);
  put_varint(body_, bytes.size());
  if (whole) body_.append(bytes);
}

void ChangeChunk::add_expiry(std::string_view key, const Version& version, std::uint64_t expired_at_ms) {
  ++count_;
  body_.push_back(static_cast<char>(removed_flag | expiry_flag));
  put_text(body_, key);
  body_.append(bytes_of(version));
  put_varint(body_, expired_at_ms);
}

std::uint64_t ChangeChunk::stage(const Engine& engine, rocksdb::WriteBatch& batch, std::uint64_t newest) {
  if (count_ == 0) return newest;
  newest += count_;
  const std::string position = numbered_key(newest);
  const std::string head = chunk_head(count_);
  const rocksdb::Slice key_part(position);
  const rocksdb::Slice value_parts[] = {head, body_};
  batch.Put(engine.changes(), rocksdb::SliceParts(&key_part, 1), rocksdb::SliceParts(value_parts, 2));
  clear();
  return newest;
}

// ---- the log

rocksdb::Status stage_log_begin(const Engine& engine, rocksdb::WriteBatch& batch) {
  std::string id;
  auto known = engine.db->Get(rocksdb::ReadOptions(), engine.meta(), id_key, &id);
  if (!known.ok() && !known.IsNotFound()) return known;
  const auto at = entries(engine);
  at->SeekToFirst();
  if (!at->status().ok() || (known.ok() && at->Valid())) return at->status();
  if (const auto staged = batch.Put(engine.meta(), id_key, random_name()); !staged.ok()) return staged;
  return batch.Put(engine.changes(), numbered_key(0), chunk_head(0));
}

void stage_log_end(const Engine& engine, rocksdb::WriteBatch& batch) {
  const auto at = entries(engine);
  at->SeekToLast();
  if (at->Valid()) batch.Put(engine.changes(), at->key(), at->value());
}

Result<std::uint64_t> newest_position(const Engine& engine) {
  const auto at = entries(engine);
  at->SeekToLast();
  const auto newest = chunk_at(*at);
  if (!newest) return fail(newest.error());
  return newest->last;
}

Result<ChangeLogState> log_state(const Engine& engine) {
  std::string id;
  const auto known = engine.db->Get(rocksdb::ReadOptions(), engine.meta(), id_key, &id);
  if (!known.ok()) return fail(to_error(known, "reading the change log's identity"));
  const auto at = entries(engine);
  const auto begin = log_begin(*at);
  if (!begin) return fail(begin.error());
  at->SeekToLast();
  const auto newest = chunk_at(*at);
  if (!newest) return fail(newest.error());
  const auto end = point_in(*newest, newest->last);
  if (!end) return fail(end.error());
  return ChangeLogState{std::move(id), *begin, *end};
}

Result<ChangePage> read_log(const Engine& engine, const ChangesRequest& request) {
  if (auto checked = check_page(request.limit, limits::change_page_max); !checked) return fail(checked.error());
  const auto at = entries(engine);
  // The entry that holds `after`, or the next one.
  at->Seek(numbered_key(request.after.position));
  if (!at->Valid() && at->status().ok()) return lost(*at);
  const auto begin = chunk_at(*at);
  if (!begin) return fail(begin.error());
  const auto there = point_in(*begin, request.after.position);
  if (!there) return fail(there.error());
  if (!request.after.matches(*there)) return lost(*at);
  ChangePage page;
  page.next = request.after;
  std::size_t bytes = 0;
  for (; at->Valid() && page.changes.size() < request.limit && bytes < request.bytes_max; at->Next()) {
    const auto chunk = chunk_at(*at);
    if (!chunk) return fail(chunk.error());
    const bool gap = chunk->first > page.next.position + 1;
    if (gap && page.changes.empty()) return lost(*at);
    if (gap) break;
    if (auto read = read_chunk(*chunk, request, page, bytes); !read) return fail(std::move(read.error()));
  }
  if (!at->status().ok()) return fail(to_error(at->status(), "reading the change log"));
  return page;
}

}  // namespace armazem::rocks
