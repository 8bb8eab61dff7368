#include "adapters/rocksdb/record_codec.h"

#include <algorithm>
#include <array>

#include "core/assert.h"
#include "core/limits.h"

namespace armazem::rocks {
namespace {

// Code = position + 1. Stored codes never change: append only.
constexpr std::array<std::string_view, 12> content_types = {"application/json",
                                                            "text/plain; charset=utf-8",
                                                            "application/octet-stream",
                                                            "text/plain",
                                                            "text/plain;charset=UTF-8",
                                                            "application/x-www-form-urlencoded",
                                                            "text/html",
                                                            "text/html; charset=utf-8",
                                                            "application/xml",
                                                            "image/png",
                                                            "image/jpeg",
                                                            "application/x-protobuf"};

constexpr std::uint8_t record_format = 1;
// These bits are added to the format.
constexpr unsigned with_lead = 1;
constexpr unsigned with_removal = 2;
constexpr int history_shift = 4;
static_assert(limits::history_entries_min == 8, "stored: what the flags count without a varint");
constexpr std::uint8_t long_history = 9;
constexpr std::uint8_t long_history_from_the_start = 10;

std::unexpected<Error> damaged_record(std::string_view what) {
  return fail(ErrorCode::data_damaged, "stored record: " + std::string(what));
}

bool read_history(ByteReader& in, unsigned code, Record& record) {
  std::uint64_t length = code;
  if (code == 0 || code > long_history_from_the_start) return false;
  if (code >= long_history) {
    length = in.varint();
    const std::size_t least = limits::history_entries_min + (code == long_history ? 1 : 0);
    if (length < least || length > limits::history_entries_max) return false;
  }
  const bool has_dropped = length >= limits::history_entries_min && code != long_history_from_the_start;
  auto history = History::from_bytes(in.take(length * sizeof(HistoryEntry)), has_dropped);
  if (!in.ok() || !history) return false;
  record.history = std::move(*history);
  record.version = record.history.entries().back().version;
  return true;
}

}  // namespace

std::string encode_head(const Record& record, std::uint64_t lead_ms, std::uint64_t removal) {
  std::string out;
  append_head(out, record, lead_ms, removal);
  return out;
}

void append_head(std::string& out, const Record& record, std::uint64_t lead_ms, std::uint64_t removal) {
  ARMAZEM_ASSERT(record.check() && lead_ms <= record.expires_at_ms.value_or(0));
  const std::size_t length = record.history.entries().size();
  const bool complete = !record.history.has_dropped() && length >= limits::history_entries_min;
  const unsigned code = complete                                ? long_history_from_the_start
                        : length <= limits::history_entries_min ? static_cast<unsigned>(length)
                                                                : long_history;
  const unsigned flags = flags_of(record.value.form, record.expires_at_ms.has_value()) |
                         (record.tombstone ? removed_flag : 0) | code << history_shift;
  out.push_back(static_cast<char>(record_format + (lead_ms != 0 ? with_lead : 0) + (removal != 0 ? with_removal : 0)));
  out.push_back(static_cast<char>(flags));
  if (record.expires_at_ms) put_varint(out, *record.expires_at_ms);
  if (lead_ms != 0) put_varint(out, lead_ms);
  if (removal != 0) put_varint(out, removal);
  if (!record.tombstone) {
    const std::uint8_t type = code_of_content_type(record.value.content_type);
    out.push_back(static_cast<char>(type));
    if (type == spelled_out) put_text(out, record.value.content_type);
  }
  if (code >= long_history) put_varint(out, length);
  out.append(record.history.bytes());
}

Result<StoredRecord> decode_head(std::string_view stored) {
  ByteReader in(stored);
  const unsigned parts = unsigned{in.byte()} - record_format;
  if (parts > with_lead + with_removal) return damaged_record("unknown format");
  const std::uint8_t flags = in.byte();
  const ValueForm form = stored_form_in(flags);
  if (!in.ok()) return damaged_record("wrong flags");

  StoredRecord result;
  Record& record = result.record;
  record.tombstone = (flags & removed_flag) != 0;
  record.value.form = form;
  if ((flags & expiry_flag) != 0) record.expires_at_ms = in.varint();
  if (!in.ok()) return damaged_record("wrong expiry");
  if ((parts & with_lead) != 0) {
    result.lead_ms = in.varint();
    if (result.lead_ms == 0 || result.lead_ms > record.expires_at_ms.value_or(0)) return damaged_record("wrong lead");
  }
  if ((parts & with_removal) != 0) {
    result.removal = in.varint();
    if (result.removal == 0) return damaged_record("wrong number of a removal");
  }
  if (!record.tombstone && !read_content_type(in, record.value.content_type)) {
    return damaged_record("wrong content type");
  }
  if (!read_history(in, flags >> history_shift, record)) return damaged_record("wrong history");
  result.value = in.rest();
  const bool tombstone_with_more = record.tombstone && (!result.value.empty() || form != ValueForm::bytes);
  if (tombstone_with_more || !record.check()) return damaged_record("broken invariant");
  if (form == ValueForm::paged) record.value.bytes = result.value;
  return result;
}

Result<Record> decode(std::string_view stored) {
  auto head = decode_head(stored);
  if (!head) return fail(std::move(head.error()));
  head->record.value.bytes = head->value;
  return std::move(head->record);
}

std::uint8_t code_of_content_type(std::string_view type) noexcept {
  const auto known = std::ranges::find(content_types, type);
  return known != content_types.end() ? static_cast<std::uint8_t>(known - content_types.begin() + 1) : spelled_out;
}

bool read_content_type(ByteReader& in, std::string& type) {
  const std::uint8_t code = in.byte();
  if (!in.ok() || code > content_types.size()) return false;
  type = code == spelled_out ? in.text(limits::content_type_bytes_max) : content_types[code - std::size_t{1}];
  return in.ok();
}

std::string numbered_key(std::uint64_t number, std::string_view text) {
  std::string out;
  out.reserve(8 + text.size());
  put_u64(out, number);
  out.append(text);
  return out;
}

}  // namespace armazem::rocks
