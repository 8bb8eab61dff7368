// The changes for watches: LogBatch writes them, and they are read here. Their positions follow each other without a gap.
//
// The body of a frame has for each change:
//
//   byte   what
//   0      flags: bit 0 removed | bit 1 has expiry | bits 2..3 value form | bit 4 value left out
//   -      key: varint length and text
//   -      version, 16 bytes
//   -      expiry in Unix milliseconds, varint; only with bit 1. With bit 0 as well, the key has expired
//   and unless it was removed:
//   -      content type, as in a record
//   -      size of the value, varint
//   -      value; not with bit 4
//
// As with records, every byte's form is checked.
#include "adapters/rocksdb/change_log.h"

#include "adapters/common/store_rules.h"
#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/record_codec.h"

namespace armazem::rocks {
namespace {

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

// The changes of one frame.
struct StoredChunk {
  std::uint64_t first = 0;  // positions of its changes; first = last + 1 when it has none
  std::uint64_t last = 0;
  std::string_view changes;  // points into the bytes that were parsed
};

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

// The place at `position`; without a check when the chunk has no change there.
Result<LogPoint> point_in(const StoredChunk& chunk, std::uint64_t position) {
  if (position < chunk.first || position > chunk.last) return LogPoint(position);
  ChangePage page;
  std::size_t bytes = 0;
  if (auto read = read_chunk(chunk, {position - 1, 1}, page, bytes); !read) return fail(std::move(read.error()));
  return page.next;
}

// Fills one page from the files of the log.
class PageReader {
 public:
  PageReader(const Engine& engine, const ChangesRequest& request, LogPoint newest) noexcept
      : engine_(engine), request_(request), newest_(newest) {}

  Result<ChangePage> read() {
    page_.next = request_.after;
    while (wants_more()) {
      const std::optional<LogHistory::Stretch> stretch = engine_.history->after_change(page_.next.position);
      if (!stretch) return stop_at(oldest());
      const Result<Outcome> outcome = read_stretch(*stretch);
      if (!outcome) return fail(outcome.error());
      if (*outcome == Outcome::other_history) return stop_at(oldest());
      if (*outcome == Outcome::gone) return stop_at(std::min(stretch->end.change.position, newest_.position));
    }
    return std::move(page_);
  }

 private:
  enum class Outcome : std::uint8_t { read, gone, other_history };

  [[nodiscard]] bool wants_more() const noexcept {
    return page_.next.position < newest_.position && page_.changes.size() < request_.limit && bytes_ < request_.bytes_max;
  }
  [[nodiscard]] std::uint64_t oldest() const { return engine_.history->oldest().value_or(Progress()).change.position; }
  // A page that has changes ends before the gap, and the next one reports it.
  ChangePage stop_at(std::uint64_t position) { return page_.changes.empty() ? ChangePage{{}, position, true} : std::move(page_); }

  // Damage in a file that the tables no longer need loses only its changes.
  Result<Outcome> read_stretch(const LogHistory::Stretch& stretch) {
    auto opened = FrameReader::open(*engine_.env->GetFileSystem(), engine_.db->GetName(), stretch.head, stretch.from);
    if (!opened) return fail(std::move(opened.error()));
    if (!*opened) return Outcome::gone;
    FrameReader& reader = **opened;
    for (std::uint64_t noted_at = stretch.from.offset; wants_more() && page_.next.position < stretch.end.change.position;) {
      const LogPoint before = reader.mark().progress.change;
      if (before.position == request_.after.position && !request_.after.matches(before)) return Outcome::other_history;
      const Result<std::optional<FrameHead>> head = reader.next_head();
      if (!head) return fail(head.error());
      if (!*head) return Outcome::gone;
      if (before.position + (*head)->changes > page_.next.position) {
        Result<Outcome> outcome = read_frame(reader, **head);
        if (!outcome || *outcome != Outcome::read) return outcome;
      }
      reader.pass(**head);
      if (reader.mark().offset < noted_at + LogHistory::mark_distance) continue;
      noted_at = reader.mark().offset;
      engine_.history->note(stretch.head.number, reader.mark());
    }
    return Outcome::read;
  }

  Result<Outcome> read_frame(FrameReader& reader, const FrameHead& head) {
    body_.clear();
    const Result<bool> is_whole = reader.append_body(head, body_);
    if (!is_whole) return fail(is_whole.error());
    if (!*is_whole) return Outcome::gone;
    const std::uint64_t before = reader.mark().progress.change.position;
    const StoredChunk chunk{before + 1, before + head.changes, body_};
    if (request_.after.position > before) {
      const Result<LogPoint> there = point_in(chunk, request_.after.position);
      if (!there) return fail(there.error());
      if (!request_.after.matches(*there)) return Outcome::other_history;
    }
    if (auto read = read_chunk(chunk, request_, page_, bytes_); !read) return fail(std::move(read.error()));
    return Outcome::read;
  }

  const Engine& engine_;
  const ChangesRequest& request_;
  const LogPoint newest_;
  ChangePage page_;
  std::size_t bytes_ = 0;
  std::string body_;
};

std::unexpected<Error> no_log_yet() {
  return fail(ErrorCode::unavailable, "the store has no change log until it can be opened for writes");
}

}  // namespace

Result<LogPoint> last_point_in(std::string_view changes, std::uint64_t first, std::uint64_t last) {
  return point_in({first, last, changes}, last);
}

Result<ChangeLogState> log_state(const Engine& engine) {
  const std::optional<Progress> oldest = engine.history->oldest();
  const std::optional<Progress> newest = engine.history->newest();
  if (!oldest || !newest) return no_log_yet();
  std::string id;
  const rocksdb::Status known = engine.find_in(meta_at, change_log_id_key, id);
  if (!known.ok()) return fail(to_error(known, "reading the change log's identity"));
  return ChangeLogState{std::move(id), oldest->change.position, newest->change};
}

Result<ChangePage> read_log(const Engine& engine, const ChangesRequest& request) {
  if (auto checked = check_page(request.limit, limits::change_page_max); !checked) return fail(checked.error());
  const std::optional<Progress> oldest = engine.history->oldest();
  const std::optional<Progress> newest = engine.history->newest();
  if (!oldest || !newest) return no_log_yet();
  if (request.after.position >= newest->change.position && !request.after.matches(newest->change)) {
    return ChangePage{{}, oldest->change.position, true};
  }
  return PageReader(engine, request, newest->change).read();
}

}  // namespace armazem::rocks
