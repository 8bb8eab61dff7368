#include "adapters/postgres/wire.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "core/assert.h"
#include "core/sweep.h"

namespace armazem {

std::string pg_bigint(std::uint64_t value) {
  std::string bytes;
  put_u64(bytes, std::min<std::uint64_t>(value, std::numeric_limits<std::int64_t>::max()));
  return bytes;
}

void PgArray::add_element(TypeOid type, std::optional<std::string_view> bytes) {
  constexpr std::uint32_t null_length = 0xFFFF'FFFF;
  put_big_endian(bytes_, bytes ? static_cast<std::uint32_t>(bytes->size()) : null_length);
  if (bytes) bytes_.append(*bytes);
  has_null_ = has_null_ || !bytes;
  type_ = type;
  ++size_;
}

void PgArray::add(std::optional<std::uint64_t> value) {
  if (!value) return add_element(TypeOid::bigint, std::nullopt);
  add_element(TypeOid::bigint, pg_bigint(*value));
}

std::string_view PgArray::whole() {
  // An empty array has no dimensions, no flags, and then its type.
  if (size_ == 0) return {"\0\0\0\0\0\0\0\0\0\0\0\x11", 12};
  constexpr std::uint32_t dimensions = 1;
  constexpr std::uint32_t first_index = 1;
  std::string header;
  for (const std::uint32_t part :
       {dimensions, std::uint32_t{has_null_}, static_cast<std::uint32_t>(type_), size_, first_index}) {
    put_big_endian(header, part);
  }
  return bytes_.replace(0, header_bytes, header);
}

PgErrorKind PgFailure::kind() const noexcept {
  using enum PgErrorKind;
  // The first prefix that fits decides.
  constexpr std::pair<std::string_view, PgErrorKind> rules[] = {
      {"40003", ambiguous}, {"40", conflict},    {"23505", conflict},   {"CR000", conflict},   {"57014", timeout},
      {"55P03", locked},    {"57P", other_host}, {"25006", other_host}, {"25P03", connection}, {"53100", disk_full},
      {"53200", no_memory}, {"53", other_host},  {"08P01", too_large},  {"08", connection},    {"26", connection},
      {"0A", connection},   {"21", bad_data},    {"22", bad_data},      {"23", bad_data},      {"54", bad_data},
      {"28", not_fit},      {"3D", not_fit},     {"3F", not_fit},       {"42", not_fit},       {"XX001", damaged},
      {"XX002", damaged},   {"", unknown}};
  const auto fits = [this](const auto& rule) { return sqlstate.starts_with(rule.first); };
  const PgErrorKind said = std::ranges::find_if(rules, fits)->second;
  // Whatever the server said last, the connection is lost.
  return lost && said != other_host ? connection : said;
}

Error PgFailure::error(std::string_view doing) const {
  Error error{ErrorCode::unavailable, message};
  switch (kind()) {
    case PgErrorKind::conflict:
    case PgErrorKind::no_memory: error.code = ErrorCode::overloaded; break;
    case PgErrorKind::disk_full: error.code = ErrorCode::storage_full; break;
    case PgErrorKind::damaged: error.code = ErrorCode::data_damaged; break;
    case PgErrorKind::not_fit: error.code = ErrorCode::precondition; break;
    case PgErrorKind::bad_data:  // the server's message may hold some of the data
      error = {ErrorCode::internal, "the database refuses the data"};
      break;
    default: break;
  }
  if (!sqlstate.empty()) error.message += " (SQLSTATE " + sqlstate + ")";
  return std::move(error).with_context(doing);
}

namespace {

std::string_view complete_mark(const History& history) noexcept {
  const bool marked = history.entries().size() >= limits::history_entries_min && !history.has_dropped();
  return marked ? std::string_view("\1", 1) : std::string_view();
}

std::unexpected<Error> damaged_row(std::string_view what) {
  return fail(ErrorCode::data_damaged, "stored row: " + std::string(what));
}

}  // namespace

std::string encode_history(const History& history) {
  return std::string(history.bytes()).append(complete_mark(history));
}

bool is_expiry_announced(const PgResult& rows, int row, int column) {
  return !rows.is_null(row, column) && is_announced_at(rows.integer(row, column));
}

Result<Record> decode_record(const PgResult& rows, int row) {
  using enum RecordColumn::Index;
  Record record;
  const std::string_view stored_history = rows.bytes(row, history);
  const std::size_t count = stored_history.size() / sizeof(HistoryEntry);
  const std::string_view mark = stored_history.substr(count * sizeof(HistoryEntry));
  const bool has_dropped = count >= limits::history_entries_min && mark.empty();
  auto entries = History::from_bytes(stored_history.substr(0, count * sizeof(HistoryEntry)), has_dropped);
  if (!entries || entries->empty() || mark != complete_mark(*entries)) return damaged_row("wrong history");
  record.history = std::move(*entries);
  record.version = record.history.entries().back().version;
  if (rows.bytes(row, version) != bytes_of(record.version)) return damaged_row("wrong version");
  record.tombstone = rows.boolean(row, tombstone);
  const std::uint64_t stored_form = rows.integer(row, form);
  if (stored_form > static_cast<std::uint64_t>(ValueForm::paged)) return damaged_row("wrong form");
  record.value = {std::string(rows.bytes(row, value)), std::string(rows.bytes(row, content_type)),
                  static_cast<ValueForm>(stored_form)};
  if (!rows.is_null(row, expires_at_ms)) {
    record.expires_at_ms = rows.integer(row, expires_at_ms);
    if (!std::in_range<std::int64_t>(*record.expires_at_ms)) return damaged_row("wrong expiry");
  }
  if (!record.check()) return damaged_row("broken invariant");
  return record;
}

}  // namespace armazem
