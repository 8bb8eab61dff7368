#include "adapters/postgres/row_writes.h"

#include <random>

#include "adapters/postgres/message_rows.h"
#include "core/collection.h"

namespace armazem {

void RowWrites::Rows::add_record(std::string_view key, const Record& record, std::string_view bytes,
                                 std::optional<std::uint64_t> place) {
  add(key, bytes_of(record.version), record.tombstone, record.value.form, record.value.content_type, bytes,
      record.expires_at_ms, encode_history(record.history), place);
}

void RowWrites::update(std::string_view key, const Record& record, std::string_view bytes,
                       std::optional<std::uint64_t> place) {
  updates_.add_record(key, record, bytes, place);
}

void RowWrites::insert(std::string_view key, const Record& record, std::string_view bytes,
                       std::optional<std::uint64_t> place) {
  inserts_.add_record(key, record, bytes, place);
}

void RowWrites::hold_absent(std::string_view key) {
  Record nothing;
  nothing.tombstone = true;
  insert(key, nothing, {}, std::nullopt);
  remove(key);
  ++held_;
}

void RowWrites::move(std::string_view key, std::optional<std::uint64_t> place) { moves_.add(key, place); }

void RowWrites::remove(std::string_view key) { removals_.add(key); }

void RowWrites::add_change(std::string_view key, const Record& record, std::string_view bytes) {
  const bool logged = !record.tombstone && logged_whole(bytes);
  changes_.add(key, bytes_of(record.version), record.tombstone, record.value.form, record.value.content_type,
               bytes.size(), logged ? std::optional(bytes) : std::nullopt, record.expires_at_ms);
  const Shape shape = shape_of(record.value.content_type);
  if (shape == Shape::list || shape == Shape::sorted_set || shape == Shape::stream) awaitable_keys_.add({.name = key});
}

void RowWrites::add_message(const ChannelMessage& message) {
  thread_local std::mt19937_64 random{std::uint64_t{std::random_device{}()} << 32U | std::random_device{}()};
  const Version version = Version::make(Tick::from_ms(SystemTime().wall_ms()), OpId(random()));
  std::string whole;
  put_message(whole, message);
  for (std::size_t at = 0; at < whole.size(); at += limits::change_value_bytes_max) {
    const std::string_view part = std::string_view(whole).substr(at, limits::change_value_bytes_max);
    changes_.add(at == 0 ? first_part_key : later_part_key, bytes_of(version), false, ValueForm::bytes,
                 std::string_view(""), whole.size(), std::optional(part), std::optional<std::uint64_t>());
  }
  has_messages_ = true;
}

// A removal with a time. Earlier programs take it for a delete.
void RowWrites::add_expiry(std::string_view key, const Version& version, std::uint64_t expired_at_ms) {
  changes_.add(key, bytes_of(version), true, ValueForm::bytes, std::string_view(""), std::size_t{0},
               std::optional<std::string_view>(), std::optional(expired_at_ms));
}

std::vector<std::optional<std::size_t>> RowWrites::send(PgConnection& connection) {
  std::vector<std::optional<std::size_t>> counts;
  std::size_t row_count = 0;
  std::size_t bytes = 0;
  for (Rows* const rows : {&inserts_, &updates_, &moves_, &removals_, &changes_}) {
    row_count += rows->count;
    for (PgArray& column : rows->columns) bytes += column.whole().size();
  }
  if (connection.allow_time_for(row_count, bytes)) counts.emplace_back();
  inserts_index_ = counts.size();
  const auto send_rows = [&](Rows& rows, const PgStatement& statement) {
    if (rows.count == 0) return;
    std::vector<std::string_view> parameters;
    parameters.reserve(rows.columns.size());
    for (PgArray& column : rows.columns) parameters.push_back(column.whole());
    connection.send(statement, parameters);
    counts.push_back(&rows == &moves_ ? std::nullopt : std::optional(rows.count));
  };
  send_rows(inserts_, sql::insert_rows);
  send_rows(updates_, sql::update_rows);
  send_rows(moves_, sql::move_rows);
  send_rows(removals_, sql::delete_rows);
  send_rows(changes_, connection.cockroach() ? sql::log_counted_changes : sql::log_changes);
  return counts;
}

}  // namespace armazem
