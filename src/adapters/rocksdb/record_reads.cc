#include "adapters/rocksdb/record_reads.h"

#include <rocksdb/iostats_context.h>
#include <rocksdb/snapshot.h>

#include <algorithm>
#include <memory>

#include "adapters/common/store_rules.h"
#include "adapters/rocksdb/record_codec.h"

namespace armazem::rocks {
namespace {

// One page looks at this many records, also if they have expired. That takes some milliseconds.
constexpr std::size_t scanned_max = 10'000;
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

bool may_hide_records(const Engine& engine, const rocksdb::Snapshot* snapshot) {
  const rocksdb::SequenceNumber from = engine.hides_nothing_from;
  return from == Engine::not_yet || (snapshot != nullptr && snapshot->GetSequenceNumber() < from);
}

// Calls `take` with the StoredRecord, if there is one.
template <class Take>
Result<Lookup> find_stored(const Engine& engine, std::string_view key, rocksdb::ReadTier tier,
                           const rocksdb::Snapshot* snapshot, const Take& take) {
  const auto take_record = [&take](std::string_view stored) -> Result<Lookup> {
    Result<StoredRecord> head = decode_head(stored);
    if (!head) return fail(std::move(head.error()));
    take(*head);
    return Lookup::done;
  };
  std::optional<HotRecords::Ticket> ticket;
  if (snapshot == nullptr) {
    Result<Lookup> taken = Lookup::done;
    ticket = engine.hot->find(key, [&](std::string_view stored) { taken = take_record(stored); });
    if (!ticket) return taken;
  }
  stop_counting();
  rocksdb::ReadOptions read;
  read.snapshot = snapshot;
  read.read_tier = tier;
  rocksdb::PinnableSlice stored;
  rocksdb::Status status = engine.find(read, key, stored);
  // A block is missing, and its table is open. Otherwise this thread could wait for another one that opens the table.
  if (status.IsIncomplete() && engine.has_table_files) {
    read.read_tier = rocksdb::kReadAllTier;
    no_waiting = true;
    status = engine.find(read, key, stored);
    no_waiting = false;
  }
  if (status.IsIncomplete() || status.IsBusy()) return Lookup::needs_disk;
  // When the table itself is not open, RocksDB (7.8) says OK with an empty value. A record is never empty.
  if (status.ok() && stored.empty() && tier == rocksdb::kBlockCacheTier) return Lookup::needs_disk;
  if (status.IsNotFound()) return Lookup::done;
  if (!status.ok()) return fail(to_error(status, "reading a record"));
  if (ticket) engine.hot->offer(key, stored.ToStringView(), *ticket);
  return take_record(stored.ToStringView());
}

}  // namespace

Result<Lookup> find_removals(const Engine& engine, rocksdb::ReadTier tier, const rocksdb::Snapshot* snapshot,
                             RangeRemovals& into) {
  Result<RangeRemovals> found;
  const auto take = [&found](const StoredRecord& stored) { found = RangeRemovals::decode(stored.value); };
  Result<Lookup> lookup = find_stored(engine, range_removals_key, tier, snapshot, take);
  if (!found) return fail(std::move(found.error()));
  into = std::move(*found);
  return lookup;
}

// The ranges and the record must be of one moment. A removal that begins during the call may be taken to follow it.
Result<Lookup> find_record(const Engine& engine, std::string_view key, rocksdb::ReadTier tier,
                           std::optional<Record>& into, bool with_value, const rocksdb::Snapshot* snapshot) {
  RangeRemovals removals;
  std::optional<rocksdb::ManagedSnapshot> moment;
  if (may_hide_records(engine, snapshot) && !Key::is_internal(key)) {
    if (snapshot == nullptr) snapshot = moment.emplace(engine.db).snapshot();
    Result<Lookup> lookup = find_removals(engine, tier, snapshot, removals);
    if (!lookup || *lookup != Lookup::done) return lookup;
  }
  return find_stored(engine, key, tier, snapshot, [&](StoredRecord& stored) {
    if (!removals.empty() && removals.hides(key, stored)) {
      into = removals.tombstone_for(key, stored);
      return;
    }
    into = std::move(stored.record);
    if (with_value) into->value.bytes = stored.value;
  });
}

bool show_live_values(const Engine& engine, std::span<const std::string_view> keys, ReadTime time, ValueSink& sink) {
  const rocksdb::SequenceNumber before = engine.db->GetLatestSequenceNumber();
  if (may_hide_records(engine, nullptr)) return false;
  LoopTime loop_time;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (i % HotRecords::prefetched_keys_max == 0) engine.hot->prefetch(keys.subspan(i));
    bool is_live = false;
    bool goes_on = true;
    const auto show = [&](const StoredRecord& stored) {
      const Record& record = stored.record;
      is_live = record.live_at(time.now_ms);
      goes_on = is_live ? sink.take(record.value.content_type, stored.value) : !time.may_be_renewed(record);
    };
    const Result<Lookup> lookup = find_stored(engine, keys[i], rocksdb::kBlockCacheTier, nullptr, show);
    loop_time.add_lookup(0);
    if (!lookup || *lookup != Lookup::done || !goes_on || loop_time.is_over()) return false;
    if (!is_live) sink.take_absent();
  }
  return keys.size() == 1 || engine.db->GetLatestSequenceNumber() == before;
}

namespace {

Result<ScanPage> scan_range(const Engine& engine, const ScanRequest& request, const KeyRange& range,
                            std::uint64_t batch_ms, bool& in_doubt, const rocksdb::Snapshot* snapshot) {
  if (auto checked = check_page(request.limit, limits::scan_entries_max); !checked) return fail(checked.error());
  std::optional<rocksdb::ManagedSnapshot> moment;
  if (snapshot == nullptr) snapshot = moment.emplace(engine.db).snapshot();
  RangeRemovals removals;
  if (may_hide_records(engine, snapshot)) {
    const Result<Lookup> lookup = find_removals(engine, rocksdb::kReadAllTier, snapshot, removals);
    if (!lookup) return fail(lookup.error());
  }
  const rocksdb::Slice end = range.end;
  rocksdb::ReadOptions read;
  read.fill_cache = false;  // a scan must not evict blocks that are read all the time
  read.iterate_upper_bound = &end;
  read.snapshot = snapshot;

  ScanPage page;
  std::size_t bytes = 0;
  std::size_t scanned = 0;
  ReadMeter meter;
  const std::unique_ptr<rocksdb::Iterator> at(engine.db->NewIterator(read, engine.records()));
  for (at->Seek(range.first); at->Valid(); at->Next(), ++scanned) {
    page.read_bytes = meter.add(at->value().size());
    // Checked before an entry and not after it, so that the last page knows that it is the last.
    if (scanned > 0 && page.read_bytes >= request.read_bytes_max) return page;
    if (page.entries.size() == request.limit || bytes >= request.bytes_max || scanned == scanned_max) return page;
    page.next_after = at->key().ToString();
    auto stored = decode_head(at->value().ToStringView());
    if (!stored) return fail(std::move(stored.error()));
    if (removals.hides(*page.next_after, *stored)) continue;
    in_doubt = in_doubt || ReadTime{request.now_ms, batch_ms}.may_be_renewed(stored->record);
    if (!stored->record.live_at(request.now_ms)) continue;
    auto key = listed_key(*page.next_after);
    if (!key) return fail(ErrorCode::data_damaged, "stored key: " + key.error().message);
    if (!request.keys_only) stored->record.value.bytes = stored->value;
    bytes += key->text().size() + stored->record.value.bytes.size();
    page.entries.push_back({std::move(*key), std::move(stored->record), stored->value.size()});
  }
  if (!at->status().ok()) return fail(to_error(at->status(), "scanning records"));
  page.next_after.reset();
  page.read_bytes = meter.add(0);
  return page;
}

}  // namespace

Result<ScanPage> scan_page(const Engine& engine, const ScanRequest& request, std::uint64_t batch_ms, bool& in_doubt,
                           const rocksdb::Snapshot* snapshot) {
  return scan_range(engine, request, key_range(request), batch_ms, in_doubt, snapshot);
}

// ---- for transactions

Slot::State EngineSource::load(std::string_view key, std::optional<Record>& record) {
  has_stopped_ =
      has_stopped_ || failure_ || (options_.is_on_loop && (++loads_ > loads_on_loop_max || loop_time_.is_over()));
  if (has_stopped_) return Slot::State::not_loaded;
  const rocksdb::ReadTier tier = options_.is_on_loop ? rocksdb::kBlockCacheTier : rocksdb::kReadAllTier;
  Result<Lookup> lookup = find_record(engine_, key, tier, record, true, options_.snapshot);
  loop_time_.add_lookup(record ? record->value.bytes.size() : 0);
  if (lookup && *lookup == Lookup::done) return Slot::State::loaded;
  if (!lookup && lookup.error().code == ErrorCode::data_damaged) return Slot::State::damaged;
  if (!lookup) fail_with(std::move(lookup.error()));
  has_stopped_ = true;
  return Slot::State::not_loaded;
}

void EngineSource::load_record(Slot& slot) {
  slot.state = load(slot.key->text(), slot.record);
  slot.has_value = slot.state == Slot::State::loaded;
  in_doubt_ = in_doubt_ || (slot.record && options_.time && options_.time->may_be_renewed(*slot.record));
}

void EngineSource::load_page(PageSlot& page) {
  std::optional<Record> record;
  page.state = load(page.name.key().text(), record);
  if (record) {
    page.bytes = std::move(record->value.bytes);
  } else if (page.state == Slot::State::loaded) {
    page.state = Slot::State::damaged;
  }
}

std::optional<KeyListing> EngineSource::list_keys(const KeyQuery& query) {
  has_stopped_ = has_stopped_ || failure_ || options_.is_on_loop;
  if (has_stopped_) return std::nullopt;
  const std::uint64_t batch_ms = options_.time ? options_.time->batch_ms : query.now_ms;
  Result<ScanPage> page =
      scan_range(engine_, scan_request_of(query), key_range(query), batch_ms, in_doubt_, options_.snapshot);
  if (page) return listing_of(*page);
  if (page.error().code == ErrorCode::data_damaged) return KeyListing{.is_damaged = true};
  fail_with(std::move(page.error()));
  return std::nullopt;
}

}  // namespace armazem::rocks
