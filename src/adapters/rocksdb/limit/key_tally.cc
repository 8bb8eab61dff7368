#include "adapters/rocksdb/limit/key_tally.h"

#include <algorithm>
#include <ranges>

#include "adapters/rocksdb/sweep/slice.h"
#include "core/head.h"

namespace armazem::rocks {
namespace {

// A read by key costs about as much as counting this many keys.
constexpr std::uint64_t counted_keys_per_read = 8;
constexpr std::uint64_t extra_reads_min = 10'000;
// The heads of collections that format 4 has made do not know their size.
constexpr std::uint64_t assumed_member_bytes = 32;

KeyCount count_of(const Weight& weight) noexcept {
  if (weight.bytes == 0) return {};
  if (!weight.expires_at_ms) return {.keys = 1, .bytes = weight.bytes};
  return {1, 1, *weight.expires_at_ms, weight.bytes, weight.bytes};
}

void exchange_in(KeyCount& sum, const KeyCount& out, const KeyCount& in) noexcept {
  sum.keys += in.keys - out.keys;
  sum.expiring += in.expiring - out.expiring;
  sum.expiry_sum_ms += in.expiry_sum_ms - out.expiry_sum_ms;
  sum.bytes += in.bytes - out.bytes;
  sum.expiring_bytes += in.expiring_bytes - out.expiring_bytes;
}

}  // namespace

Weight weight_of(std::string_view key, const Record& record, std::string_view bytes) {
  if (record.tombstone) return {};
  std::uint64_t value_bytes = bytes.size();
  if (const std::optional<Head> head = record.value.form == ValueForm::paged ? Head::decode(bytes) : std::nullopt) {
    value_bytes = head->has_sizes ? head->flat_size() : head->count() * assumed_member_bytes;
  }
  return {key.size() + value_bytes, record.expires_at_ms};
}

// A batch that was committed can still fail, and one that has failed can still appear. A recovery follows both.
void KeyTally::settle() {
  if (!committer_.has_committed()) {
    for (const auto& [index, count] : saved_) counts_[index] = count;
  }
  saved_.clear();
  const bool is_in_doubt = std::exchange(recoveries_, committer_.recoveries()) != committer_.recoveries();
  const bool is_too_costly = extra_reads_ > std::max(extra_reads_min, total().keys / counted_keys_per_read);
  if (is_in_doubt || (is_too_costly && !is_needed)) stop();
}

void KeyTally::stop() noexcept {
  covered_until_.clear();
  counts_ = {};
  saved_.clear();
  extra_reads_ = 0;
}

// ---- writes

std::size_t KeyTally::index_of(std::string_view key) {
  const std::optional<int> database = redis_database_of_key(key);
  return database ? static_cast<std::size_t>(*database) : without_database;
}

KeyCount& KeyTally::edit(std::size_t index) {
  if (!std::ranges::contains(std::views::keys(saved_), index)) saved_.emplace_back(index, counts_[index]);
  return counts_[index];
}

Weight KeyTally::weigh(std::string_view key, const StoredRecord& stored) const {
  if (!covers(key) || removals_.hides_with_its_database(key, stored)) return {};
  return weight_of(key, stored.record, stored.value);
}

void KeyTally::replace(std::string_view key, const Weight& before, const Weight& after) {
  if (!covers(key)) return;
  for (const std::size_t index : {index_of(key), of_all}) exchange_in(edit(index), count_of(before), count_of(after));
}

// Nobody knows what a part of a database has held, so its records count until they are buried.
void KeyTally::note_removed(std::span<const RemovedRange> ranges) {
  for (const RemovedRange& removed : ranges) {
    if (const std::optional<int> database = database_flushed_by(removed.keys)) {
      exchange_in(edit(of_all), std::exchange(edit(static_cast<std::size_t>(*database)), {}), {});
    }
  }
}

// ---- counting

Result<void> KeyTally::count_slice() {
  extra_reads_ = 0;
  if (is_complete()) return {};
  const auto counts_before = counts_;
  const auto count = [this](std::string_view key, const StoredRecord& stored) {
    if (removals_.hides_with_its_database(key, stored)) return true;
    const KeyCount one = count_of(weight_of(key, stored.record, stored.value));
    for (const std::size_t index : {index_of(key), of_all}) exchange_in(counts_[index], {}, one);
    return true;
  };
  const Result<std::optional<std::string>> rest = walk_slice(committer_, client_keys_from(covered_until_), count);
  if (!rest) {
    counts_ = counts_before;
    return fail(rest.error());
  }
  covered_until_ = rest->value_or(std::string(end_of_client_keys));
  return {};
}

KeyCounts KeyTally::counts() const {
  KeyCounts all{.state = is_complete() ? KeyCounts::State::too_high : KeyCounts::State::partial,
                .bytes = total().bytes};
  std::ranges::copy_n(counts_.begin(), redis_databases, all.databases.begin());
  return all;
}

void KeyTally::leave_out(KeyCounts& counts, std::string_view key, const Weight& weight) {
  counts.bytes -= weight.bytes;
  if (const std::size_t index = index_of(key); index != without_database) {
    exchange_in(counts.databases[index], count_of(weight), {});
  }
}

}  // namespace armazem::rocks
