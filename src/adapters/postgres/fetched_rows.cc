#include "adapters/postgres/fetched_rows.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <unordered_set>

#include "adapters/common/store_rules.h"
#include "adapters/postgres/scan_rows.h"

namespace armazem {
namespace {

// Void passes ask for more than the last one needs. Beyond this multiple of its limit, a transaction does not converge.
constexpr std::size_t fetched_factor_max = 4;
// A wrong guess must stay cheap. Further values are fetched when a pass misses them.
constexpr std::size_t ahead_bytes_max = std::size_t{512} << 10;

}  // namespace

std::optional<Head> head_in(const Slot& slot) {
  if (!slot.record || slot.record->value.form != ValueForm::paged) return std::nullopt;
  return Head::decode(slot.record->value.bytes);
}

void FetchedRows::load_record(Slot& slot) {
  const auto found = records_.find(*slot.key);
  if (found == records_.end()) return want(*slot.key);
  slot.state = found->second.state;
  slot.record = found->second.record;
  slot.is_expiry_announced = found->second.is_expiry_announced;
  slot.is_stored = slot.record || slot.state != Slot::State::loaded;
  slot.has_value = true;
}

void FetchedRows::load_page(PageSlot& page) {
  Key key = page.name.key();
  const auto found = pages_.find(key.text());
  if (found == pages_.end()) return wanted_pages_.push_back(std::move(key));
  const std::optional<Record>& record = found->second.record;
  page.state = record ? Slot::State::loaded : Slot::State::damaged;
  if (record) page.bytes = record->value.bytes;
}

std::optional<KeyListing> FetchedRows::list_keys(const KeyQuery& query) {
  const auto found = listings_.find({query.prefix, query.after});
  if (found != listings_.end()) return found->second;
  if (!wanted_listing_) wanted_listing_ = query;
  return std::nullopt;
}

void FetchedRows::forget_misses() noexcept {
  wanted_keys_.clear();
  wanted_pages_.clear();
  wanted_listing_.reset();
}

bool FetchedRows::is_overfull() const noexcept {
  return bytes_ > fetched_factor_max * (bytes_max_ + limits::value_bytes_max);
}

void FetchedRows::clear() noexcept {
  forget_misses();
  records_.clear();
  pages_.clear();
  listings_.clear();
  passed_keys.clear();
  bytes_ = 0;
}

std::vector<const Key*> FetchedRows::expired_keys() const {
  std::vector<const Key*> expired;
  for (const auto& [key, row] : records_) {
    if (row.record && !row.record->tombstone && !row.record->live_at(pass_ms())) expired.push_back(&key);
  }
  return expired;
}

void FetchedRows::move_opened_keys_to(std::vector<Key>& keys) {
  while (!records_.empty()) keys.push_back(std::move(records_.extract(records_.begin()).key()));
}

Task<FetchedRows::Round> FetchedRows::fetch(PgConnection& connection, Deadline deadline) {
  Round round;
  const bool asks_for_rows = !wanted_keys_.empty() || !wanted_pages_.empty();
  const bool locks = use_ == Use::write && !wanted_keys_.empty();
  if (asks_for_rows) {
    const std::size_t expected_bytes = bytes_ + (has_stalled_ ? limits::value_bytes_max : 0);
    connection.allow_time_for(wanted_keys_.size() + wanted_pages_.size(), expected_bytes);
    ask_for_rows(connection, round_bytes_max());
  }
  connection.send(sql::read_clock_us);
  PgReply reply = co_await connection.finish(deadline);
  round.failure = std::move(reply.failure);
  if (round.failure) co_return round;
  const auto last = reply.results.rbegin();
  round.now_us = last->integer(0, 0);
  const std::size_t bytes_before = bytes_;
  if (asks_for_rows) take_rows(last[1], locks ? &last[2] : nullptr, round);
  has_stalled_ = asks_for_rows && bytes_ == bytes_before;
  if (wanted_listing_) co_await fetch_listings(connection, *wanted_listing_, deadline, round);
  forget_misses();
  co_return round;
}

std::size_t FetchedRows::ask_ahead(PgConnection& connection) const {
  if (wanted_keys_.empty() && wanted_pages_.empty()) return 0;
  ask_for_rows(connection, std::min(bytes_max_, ahead_bytes_max));
  return wanted_keys_.empty() ? 1 : 2;
}

void FetchedRows::take_ahead(std::span<const PgResult> results) {
  Round round;
  if (!results.empty()) take_rows(results.back(), results.size() > 1 ? &results.front() : nullptr, round);
  std::erase_if(records_, [](const auto& row) { return row.second.state == Slot::State::locked; });
  forget_misses();
}

void FetchedRows::keep_pages_of(std::span<const Slot> declared) {
  if (pages_.empty()) return;
  std::set<CollectionId> locked;
  for (const Slot& slot : declared) {
    if (const std::optional<Head> head = head_in(slot)) locked.insert(head->id);
  }
  std::erase_if(pages_, [&locked](const auto& page) {
    const std::optional<PageName> name = PageName::of_key(page.first);
    return !name || !locked.contains(name->collection);
  });
}

// The transaction's memory is counted when it loads the rows, so a round at most doubles them. After a round without
// progress, any one value fits.
std::size_t FetchedRows::round_bytes_max() const noexcept {
  const std::size_t round_bytes = std::min(bytes_max_, std::max(bytes_, limits::transaction_bytes_max));
  return has_stalled_ ? 2 * limits::value_bytes_max + round_bytes : round_bytes;
}

void FetchedRows::ask_for_rows(PgConnection& connection, std::size_t bytes_max) const {
  PgArray keys;
  PgArray with_values;
  for (const Key& key : wanted_keys_) keys.add(key.text());
  if (use_ == Use::write && !wanted_keys_.empty()) connection.send(sql::lock_opened_rows, {keys.whole()});
  for (const Key& key : wanted_pages_) keys.add(key.text());
  for (std::size_t i = 0; i < wanted_keys_.size() + wanted_pages_.size(); ++i) with_values.add(true);
  connection.send(sql::get_rows_within, {keys.whole(), with_values.whole(), pg_bigint(bytes_max)});
}

// A version is not older than the TIME that its script saw.
bool FetchedRows::has_changed(const Record& record, std::uint64_t since_ms, std::uint64_t now_ms) noexcept {
  return record.version.ms() >= since_ms || (record.live_at(since_ms) && !record.live_at(now_ms));
}

void FetchedRows::take_rows(const PgResult& rows, const PgResult* locked, Round& round) {
  std::unordered_set<std::string_view> held;
  for (int row = 0; locked != nullptr && row < locked->rows(); ++row) held.insert(locked->bytes(row, 0));
  round.took_lock = !held.empty();
  std::vector<bool> exists(wanted_keys_.size() + wanted_pages_.size());
  for (int row = 0; row < rows.rows(); ++row) {
    const std::uint64_t wanted = rows.integer(row, RecordColumn::others) - 1;
    if (wanted >= exists.size()) continue;
    exists[wanted] = true;
    if (locked != nullptr && wanted < wanted_keys_.size() && !held.contains(wanted_keys_[wanted].text())) {
      round.met_lock = true;
      keep(wanted, {Slot::State::locked});
    } else if (!rows.is_null(row, RecordColumn::value)) {  // Otherwise it had no room, and is asked for again.
      Result<Record> record = decode_record(rows, row);
      if (record && has_changed(*record, pass_ms(), round.now_us / 1000)) round.met_change = true;
      const bool is_announced = is_expiry_announced(rows, row, RecordColumn::others + 1);
      keep(wanted, record ? Row{Slot::State::loaded, std::move(*record), is_announced} : Row{Slot::State::damaged});
    }
  }
  for (std::size_t wanted = 0; wanted < exists.size(); ++wanted) {
    if (!exists[wanted]) keep(wanted, {});
  }
}

void FetchedRows::keep(std::size_t wanted, Row row) {
  bytes_ += limits::declared_key_bytes + (row.record ? row.record->value.bytes.size() : 0);
  if (wanted < wanted_keys_.size()) {
    records_.emplace(wanted_keys_[wanted], std::move(row));
  } else {
    pages_.emplace(wanted_pages_[wanted - wanted_keys_.size()].text(), std::move(row));
  }
}

// It fetches as many pages of keys as it has already, so a long walk needs few passes.
Task<void> FetchedRows::fetch_listings(PgConnection& connection, KeyQuery query, Deadline deadline, Round& round) {
  for (std::size_t left = listings_.size() + 1; left > 0; --left) {
    const ScanRequest request = scan_request_of(query);
    const std::vector<std::string> texts = scan_parameters(request, key_range(query), rows_to_scan(request));
    const std::vector<std::string_view> parameters(texts.begin(), texts.end());
    connection.send(scan_statement(request), parameters);
    PgReply reply = co_await connection.finish(deadline);
    round.failure = std::move(reply.failure);
    if (round.failure) co_return;
    const Result<ScanPage> page = decode_scan_page(reply.results.back(), request, rows_to_scan(request));
    if (!page) {
      listings_.emplace(std::pair(query.prefix, query.after), KeyListing{.is_damaged = true});
      co_return;
    }
    for (const ScanEntry& entry : page->entries) bytes_ += sizeof(KeyListing::Entry) + entry.key.text().size();
    if (use_ == Use::write) passed_keys.append_range(page->passed);
    listings_.emplace(std::pair(query.prefix, query.after), listing_of(*page));
    const std::optional<std::string>& next = page->next_after;
    if (!next || is_full()) co_return;
    query.after = *next;
  }
}

}  // namespace armazem
