#include "adapters/rocksdb/record_reads.h"

#include <rocksdb/iostats_context.h>

#include <algorithm>
#include <memory>

#include "adapters/common/store_rules.h"
#include "adapters/rocksdb/record_codec.h"

namespace armazem::rocks {
namespace {

// One page looks at this many records, also if they have expired. That takes some milliseconds.
constexpr std::size_t scanned_max = 10'000;
constexpr std::size_t few_entries = 16;  // A page with more will probably be full.
// An event loop loads and checks this many pages in about a millisecond.
constexpr std::size_t loads_on_loop_max = 384;

// Counts the work of a scan. The bytes of its values miss the blocks of neighbours and of deleted records. The bytes that
// its thread reads from files miss what is compressed. So the larger of the two counts.
class ReadMeter {
 public:
  // Returns the total.
  std::size_t add(std::size_t value_bytes) noexcept {
    value_bytes_ += value_bytes;
    return std::max<std::size_t>(value_bytes_, files_.bytes_read - file_bytes_before_);
  }

 private:
  const rocksdb::IOStatsContext& files_ = *rocksdb::get_iostats_context();
  const std::uint64_t file_bytes_before_ = files_.bytes_read;
  std::size_t value_bytes_ = 0;
};

bool may_hide_records(const Engine& engine, const Moment& moment) {
  return moment.position < engine.hides_nothing_from;
}

Lookup overtaken(const Moment& moment) noexcept {
  moment.is_overtaken = true;
  return Lookup::later;
}

// Calls `take(stored, held)` with the StoredRecord, if there is one. `held` has no entry if it comes from RocksDB.
template <class Take>
Result<Lookup> find_stored(const Engine& engine, std::string_view key, rocksdb::ReadTier tier, const Moment& moment,
                           const Take& take, bool reads_part = false) {
  const auto take_record = [&take](const RecordTable::Held& held) -> Result<Lookup> {
    Result<StoredRecord> head = decode_head(held.value);
    if (!head) return fail(std::move(head.error()));
    take(*head, held);
    return Lookup::done;
  };
  const bool asks_table = moment.snapshot == nullptr;
  if (asks_table) {
    Result<Lookup> taken = Lookup::done;
    const auto found = engine.table->find(KeySpace::records, key, moment.position, [&](const RecordTable::Held& held) {
      if (held.kind != OperationKind::removal) taken = take_record(held);
    });
    if (found == RecordTable::Found::overtaken) return overtaken(moment);
    if (found == RecordTable::Found::yes) return taken;
  }
  stop_counting();
  rocksdb::ReadOptions read;
  read.snapshot = moment.snapshot;
  read.read_tier = tier;
  rocksdb::PinnableSlice stored;
  OperationKind kind{};
  rocksdb::Status status = engine.find_spilled(read, key, stored, kind);
  // A block is missing, and its table is open. Otherwise this thread could wait for another one that opens the table.
  if (status.IsIncomplete() && engine.has_table_files) {
    read.read_tier = rocksdb::kReadAllTier;
    no_waiting = true;
    status = engine.find_spilled(read, key, stored, kind);
    no_waiting = false;
  }
  if (status.IsIncomplete() || status.IsBusy()) return Lookup::later;
  // When the table itself is not open, RocksDB (7.8) says OK with an empty value. A record is never empty.
  if (status.ok() && stored.empty() && tier == rocksdb::kBlockCacheTier) return Lookup::later;
  if (!status.ok() && !status.IsNotFound()) return fail(to_error(status, "reading a record"));
  const auto offered = status.ok() ? std::optional(Operation{kind, key, stored.ToStringView()}) : std::nullopt;
  if (asks_table && !engine.table->offer(key, offered, moment.position, reads_part)) return overtaken(moment);
  return status.ok() ? take_record({kind, stored.ToStringView(), false}) : Lookup::done;
}

}  // namespace

Result<Lookup> find_removals(const Engine& engine, rocksdb::ReadTier tier, const Moment& moment, RangeRemovals& into) {
  Result<RangeRemovals> found;
  const auto take = [&found](const StoredRecord& stored, const RecordTable::Held& /*held*/) {
    found = RangeRemovals::decode(stored.value);
  };
  Result<Lookup> lookup = find_stored(engine, range_removals_key, tier, moment, take);
  if (!found) return fail(std::move(found.error()));
  into = std::move(*found);
  return lookup;
}

Result<Lookup> find_record(const Engine& engine, std::string_view key, rocksdb::ReadTier tier, const Moment& moment,
                           std::optional<Record>& into, bool with_value, Snapshot::Loan* loan) {
  RangeRemovals removals;
  if (may_hide_records(engine, moment) && !Key::is_internal(key)) {
    Result<Lookup> lookup = find_removals(engine, tier, moment, removals);
    if (!lookup || *lookup != Lookup::done) return lookup;
  }
  const auto take = [&](StoredRecord& stored, const RecordTable::Held& held) {
    if (!removals.empty() && removals.hides(key, stored)) {
      into = removals.tombstone_for(key, stored);
      return;
    }
    into = std::move(stored.record);
    if (loan != nullptr && held.entry != nullptr && stored.value.size() > small_value_bytes_max) {
      loan->bytes = stored.value;
      loan->owner = RecordTable::lend(engine.table, held);
      if (loan->owner) return;
    }
    if (with_value) into->value.bytes = stored.value;
  };
  return find_stored(engine, key, tier, moment, take, loan != nullptr);
}

bool show_live_values(const Engine& engine, std::span<const std::string_view> keys, ReadTime time, ValueSink& sink) {
  const Moment moment = engine.write_back->now();
  if (may_hide_records(engine, moment)) return false;
  LoopTime loop_time;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (i % RecordTable::prefetched_keys_max == 0) engine.table->prefetch(keys.subspan(i));
    bool is_live = false;
    bool goes_on = true;
    const auto show = [&](const StoredRecord& stored, const RecordTable::Held& /*held*/) {
      const Record& record = stored.record;
      is_live = record.live_at(time.now_ms);
      goes_on = is_live ? sink.take(record.value.content_type, stored.value) : !time.may_be_renewed(record);
    };
    const Result<Lookup> lookup = find_stored(engine, keys[i], rocksdb::kBlockCacheTier, moment, show);
    loop_time.add_lookup(0);
    if (!lookup || *lookup != Lookup::done || !goes_on || loop_time.is_over()) return false;
    is_live ? engine.uses.note(keys[i], time.now_ms) : sink.take_absent();
  }
  return true;
}

namespace {

Result<ScanPage> scan_range(const Engine& engine, const ScanRequest& request, const KeyRange& range,
                            std::uint64_t batch_ms, bool& in_doubt, const FixedMoment& fixed) {
  if (auto checked = check_page(request.limit, limits::scan_entries_max); !checked) return fail(checked.error());
  RangeRemovals removals;
  if (const Moment moment = fixed.moment(); may_hide_records(engine, moment)) {
    const Result<Lookup> lookup = find_removals(engine, rocksdb::kReadAllTier, moment, removals);
    if (!lookup) return fail(lookup.error());
  }
  const rocksdb::Slice end = range.end;
  rocksdb::ReadOptions read;
  read.fill_cache = false;  // a scan must not evict blocks that are read all the time
  read.iterate_upper_bound = &end;

  ScanPage page;
  std::size_t bytes = 0;
  std::size_t scanned = 0;
  ReadMeter meter;
  const std::unique_ptr<rocksdb::Iterator> at = fixed.iterate(records_at, read);
  for (at->Seek(range.first); at->Valid(); at->Next(), ++scanned) {
    page.read_bytes = meter.add(at->value().size());
    // Checked before an entry and not after it, so that the last page knows that it is the last.
    if (scanned > 0 && page.read_bytes >= request.read_bytes_max) return page;
    if (page.entries.size() == request.limit || bytes >= request.bytes_max || scanned == scanned_max) return page;
    if (!page.next_after) page.next_after.emplace();
    page.next_after->assign(at->key().ToStringView());
    auto stored = decode_head(at->value().ToStringView());
    if (!stored) return fail(std::move(stored.error()));
    if (removals.hides(*page.next_after, *stored)) continue;
    in_doubt = in_doubt || ReadTime{request.now_ms, batch_ms}.may_be_renewed(stored->record);
    if (!stored->record.live_at(request.now_ms)) continue;
    auto key = listed_key(*page.next_after);
    if (!key) return fail(ErrorCode::data_damaged, "stored key: " + key.error().message);
    if (!request.keys_only) stored->record.value.bytes = stored->value;
    bytes += key->text().size() + stored->record.value.bytes.size();
    if (page.entries.size() == few_entries) page.entries.reserve(request.limit);
    page.entries.emplace_back(std::move(*key), std::move(stored->record), stored->value.size());
  }
  if (!at->status().ok()) return fail(to_error(at->status(), "scanning records"));
  page.next_after.reset();
  page.read_bytes = meter.add(0);
  return page;
}

}  // namespace

Result<ScanPage> scan_page(const Engine& engine, const ScanRequest& request, std::uint64_t batch_ms, bool& in_doubt,
                           const FixedMoment& moment) {
  return scan_range(engine, request, key_range(request), batch_ms, in_doubt, moment);
}

// ---- for transactions

template <class Find>
Slot::State EngineSource::load(const Find& find) {
  has_stopped_ =
      has_stopped_ || failure_ || (options_.is_on_loop && (++loads_ > loads_on_loop_max || loop_time_.is_over()));
  if (has_stopped_) return Slot::State::not_loaded;
  const rocksdb::ReadTier tier = options_.is_on_loop ? rocksdb::kBlockCacheTier : rocksdb::kReadAllTier;
  std::size_t value_bytes = 0;
  Result<Lookup> lookup = find(tier, value_bytes);
  loop_time_.add_lookup(value_bytes);
  if (lookup && *lookup == Lookup::done) return Slot::State::loaded;
  if (!lookup && lookup.error().code == ErrorCode::data_damaged) return Slot::State::damaged;
  if (!lookup) fail_with(std::move(lookup.error()));
  has_stopped_ = true;
  return Slot::State::not_loaded;
}

void EngineSource::load_record(Slot& slot) {
  slot.state = load([&](rocksdb::ReadTier tier, std::size_t& value_bytes) {
    Result<Lookup> lookup = find_record(engine_, slot.key->text(), tier, moment_, slot.record);
    if (slot.record) value_bytes = slot.record->value.bytes.size();
    return lookup;
  });
  slot.has_value = slot.state == Slot::State::loaded;
  if (options_.is_use && options_.time) note_use(engine_, slot.key->text(), slot.record, options_.time->now_ms);
  in_doubt_ = in_doubt_ || (slot.record && options_.time && options_.time->may_be_renewed(*slot.record));
}

void EngineSource::load_page(PageSlot& page) {
  const PageName::KeyBytes key = page.name.key_bytes();
  bool exists = false;
  page.state = load([&](rocksdb::ReadTier tier, std::size_t& value_bytes) {
    return find_stored(engine_, {key.data(), key.size()}, tier, moment_,
                       [&](const StoredRecord& stored, const RecordTable::Held& held) {
                         exists = true;
                         value_bytes = stored.value.size();
                         page.bytes = stored.value;
                         page.is_checked = held.is_written;
                       });
  });
  if (!exists && page.state == Slot::State::loaded) page.state = Slot::State::damaged;
}

std::optional<KeyListing> EngineSource::list_keys(const KeyQuery& query) {
  moment_.needs_fixing = moment_.fixed == nullptr;
  has_stopped_ = has_stopped_ || failure_ || moment_.needs_fixing;
  if (has_stopped_) return std::nullopt;
  const std::uint64_t batch_ms = options_.time ? options_.time->batch_ms : query.now_ms;
  Result<ScanPage> page =
      scan_range(engine_, scan_request_of(query), key_range(query), batch_ms, in_doubt_, *moment_.fixed);
  if (page) return listing_of(*page);
  if (page.error().code == ErrorCode::data_damaged) return KeyListing{.is_damaged = true};
  fail_with(std::move(page.error()));
  return std::nullopt;
}

}  // namespace armazem::rocks
