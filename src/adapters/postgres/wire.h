// What the store and the server exchange: parameters, results, errors, and records as rows of armazem_records.
#pragma once

#include <libpq-fe.h>

#include <array>
#include <concepts>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/byte_codec.h"
#include "core/record.h"
#include "core/text.h"

namespace armazem {

// --- Parameters ---

// A parameter of type bigint. Times beyond the year 292,277,026 become that year.
[[nodiscard]] std::string pg_bigint(std::uint64_t value);

// A parameter that is an array, in PostgreSQL's binary format: integers are big-endian; an array is its dimensions
// (here always one, from index 1), the type of its elements, then each element as length and bytes
// (src/backend/utils/adt/arrayfuncs.c, array_recv). CockroachDB reads the same.
class PgArray {
 public:
  PgArray() : bytes_(header_bytes, '\0') {}

  void add(std::optional<std::string_view> bytes) { add_element(TypeOid::bytea, bytes); }
  void add(std::same_as<bool> auto value) { add_element(TypeOid::boolean, std::string_view(value ? "\1" : "\0", 1)); }
  void add(std::optional<std::uint64_t> value);  // as `pg_bigint`
  void add(ValueForm form) { add(std::optional(static_cast<std::uint64_t>(form))); }

  // As it is sent; valid until the next `add`. An empty array has the type bytea.
  [[nodiscard]] std::string_view whole();

 private:
  // From src/include/catalog/pg_type.dat; they are part of the protocol and never change.
  enum class TypeOid : std::uint32_t { boolean = 16, bytea = 17, bigint = 20 };
  static constexpr std::size_t header_bytes = 20;
  void add_element(TypeOid type, std::optional<std::string_view> bytes);

  std::string bytes_;
  std::uint32_t size_ = 0;
  TypeOid type_ = TypeOid::bytea;
  bool has_null_ = false;
};

// --- Results ---

// Of an error or a notice: PG_DIAG_…; empty when the server did not say.
[[nodiscard]] inline std::string_view pg_diagnosis(const PGresult* result, int field) noexcept {
  const char* const text = PQresultErrorField(result, field);
  return text == nullptr ? std::string_view() : text;
}

// The server's answer to one statement. Columns are binary.
class PgResult {
 public:
  explicit PgResult(PGresult* result) noexcept : result_(result, &PQclear) {}

  explicit operator bool() const noexcept { return result_ != nullptr; }
  [[nodiscard]] ExecStatusType status() const noexcept { return PQresultStatus(result_.get()); }
  [[nodiscard]] int rows() const noexcept { return PQntuples(result_.get()); }
  // Changed by an INSERT, UPDATE or DELETE.
  [[nodiscard]] std::size_t changed() const noexcept {
    return parse_digits<std::size_t>(PQcmdTuples(result_.get())).value_or(0);
  }
  // "COMMIT", "ROLLBACK", "UPDATE 3" and so on.
  [[nodiscard]] std::string_view command() const noexcept { return PQcmdStatus(result_.get()); }
  [[nodiscard]] std::string_view diagnosis(int field) const noexcept { return pg_diagnosis(result_.get(), field); }

  [[nodiscard]] bool is_null(int row, int column) const noexcept {
    return PQgetisnull(result_.get(), row, column) != 0;
  }
  // Points into this result.
  [[nodiscard]] std::string_view bytes(int row, int column) const noexcept {
    return {PQgetvalue(result_.get(), row, column), static_cast<std::size_t>(PQgetlength(result_.get(), row, column))};
  }
  // A bigint; 0 for NULL. Negative numbers, which this store never writes, become 2^63 and more.
  [[nodiscard]] std::uint64_t integer(int row, int column) const noexcept { return get_u64(bytes(row, column)); }
  [[nodiscard]] bool boolean(int row, int column) const noexcept { return integer(row, column) != 0; }

 private:
  std::unique_ptr<PGresult, decltype(&PQclear)> result_;
};

// --- Errors ---

// What an SQLSTATE means here. Sources: PostgreSQL's manual, appendix A; CockroachDB's "Transaction retry errors".
enum class PgErrorKind : std::uint8_t {
  conflict,  // another transaction was in the way; this one was rolled back and may be repeated
  ambiguous,  // the statement may or may not have taken effect
  connection,  // this connection cannot be used any more
  other_host,  // this server is shutting down, full, or read-only
  timeout,  // statement_timeout, or somebody cancelled the statement
  locked,  // lock_timeout
  no_memory,  // a smaller batch may succeed
  too_large,  // the message; a smaller batch may succeed
  disk_full,
  bad_data,  // the rows themselves are at fault
  not_fit,  // permissions, database or schema
  damaged,  // the database found damaged data
  unknown,  // all others: the database is in trouble, never the data
};
// In the order of the enumeration, for metrics.
inline constexpr std::array<std::string_view, 13> pg_error_kind_names = {
    "conflict",  "ambiguous", "connection", "other_host", "timeout", "locked", "no_memory",
    "too_large", "disk_full", "bad_data",   "not_fit",    "damaged", "unknown"};

struct PgFailure {
  bool lost = false;  // the connection broke before the answer: what was sent may have been executed
  bool timed_out = false;  // it was this store that stopped waiting; `lost` too
  std::string sqlstate;  // empty when the server did not say
  std::string message;  // for people; holds no value of a row
  std::size_t at = 0;  // index of the first statement without a result

  [[nodiscard]] PgErrorKind kind() const noexcept;
  // For a call that certainly had no effect.
  [[nodiscard]] Error error(std::string_view doing) const;
};

// --- Records as rows ---

// The column `history` holds 17 bytes per entry, oldest first: 16 of version, 1 of effect. Its last entry is the
// record's own version, which the column `version` repeats for people and for SQL. If a history of 8 or more entries is
// complete, the byte 1 follows; without it, older entries were dropped.
[[nodiscard]] std::string encode_history(const History& history);

// Of sql::lock_rows, sql::get_rows and sql::scan_rows.
struct RecordColumn {
  enum Index : int { key, version, tombstone, form, content_type, value, expires_at_ms, history, others };
};
// Of sql::read_change_log.
struct LogColumn {
  enum Index : int { id, dropped, newest, version };
};

// A value that is NULL stays empty. Every row is checked, so that wrong bytes become data_damaged and never a wrong
// record.
[[nodiscard]] Result<Record> decode_record(const PgResult& rows, int row);
// `column` has the row's place (core/sweep.h).
[[nodiscard]] bool is_expiry_announced(const PgResult& rows, int row, int column);

}  // namespace armazem
