#include "adapters/rocksdb/record_reads.h"

#include <memory>

#include "adapters/common/store_rules.h"
#include "adapters/rocksdb/record_codec.h"

namespace armazem::rocks {
namespace {

// One page looks at this many records, also if they have expired. That takes some milliseconds.
constexpr std::size_t scanned_max = 10'000;
// An event loop loads and checks this many pages in about a millisecond.
constexpr std::size_t loads_on_loop_max = 384;

Result<Lookup> take_record(std::string_view stored, bool with_value, std::optional<Record>& into) {
  auto head = decode_head(stored);
  if (!head) return fail(std::move(head.error()));
  into = std::move(head->record);
  if (with_value) into->value.bytes = head->value;
  return Lookup::done;
}

}  // namespace

Result<Lookup> find_record(const Engine& engine, std::string_view key, rocksdb::ReadTier tier,
                           std::optional<Record>& into, bool with_value, const rocksdb::Snapshot* snapshot) {
  std::optional<HotRecords::Ticket> ticket;
  if (snapshot == nullptr) {
    Result<Lookup> taken = Lookup::done;
    ticket = engine.hot->find(key, [&](std::string_view stored) { taken = take_record(stored, with_value, into); });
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
  return take_record(stored.ToStringView(), with_value, into);
}

Result<ScanPage> scan_page(const Engine& engine, const ScanRequest& request, std::uint64_t batch_ms, bool& in_doubt,
                           const rocksdb::Snapshot* snapshot) {
  if (auto checked = check_page(request.limit, limits::scan_entries_max); !checked) return fail(checked.error());
  const KeyRange range = key_range(request);
  const rocksdb::Slice end = range.end;
  rocksdb::ReadOptions read;
  read.fill_cache = false;  // a scan must not evict blocks that are read all the time
  read.iterate_upper_bound = &end;
  read.snapshot = snapshot;

  ScanPage page;
  std::size_t bytes = 0;
  std::size_t scanned = 0;
  const std::unique_ptr<rocksdb::Iterator> at(engine.db->NewIterator(read, engine.records()));
  for (at->Seek(range.first); at->Valid(); at->Next(), ++scanned) {
    // Checked before an entry and not after it, so that the last page knows that it is the last.
    if (page.entries.size() == request.limit || bytes >= request.bytes_max || scanned == scanned_max) return page;
    page.next_after = at->key().ToString();
    auto stored = decode_head(at->value().ToStringView());
    if (!stored) return fail(std::move(stored.error()));
    in_doubt = in_doubt || ReadTime{request.now_ms, batch_ms}.may_be_renewed(stored->record);
    if (!stored->record.live_at(request.now_ms)) continue;
    auto key = Key::parse(*page.next_after);
    if (!key) return fail(ErrorCode::data_damaged, "stored key: " + key.error().message);
    if (!request.keys_only) stored->record.value.bytes = stored->value;
    bytes += key->text().size() + stored->record.value.bytes.size();
    page.entries.push_back({std::move(*key), std::move(stored->record), stored->value.size()});
  }
  if (!at->status().ok()) return fail(to_error(at->status(), "scanning records"));
  page.next_after.reset();
  return page;
}

// ---- for transactions

Slot::State EngineSource::load(std::string_view key, std::optional<Record>& record) {
  has_stopped_ = has_stopped_ || failure_ || (options_.is_on_loop && ++loads_ > loads_on_loop_max);
  if (has_stopped_) return Slot::State::not_loaded;
  const rocksdb::ReadTier tier = options_.is_on_loop ? rocksdb::kBlockCacheTier : rocksdb::kReadAllTier;
  Result<Lookup> lookup = find_record(engine_, key, tier, record, true, options_.snapshot);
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
  Result<ScanPage> page = scan_page(engine_, scan_request_of(query), batch_ms, in_doubt_, options_.snapshot);
  if (page) return listing_of(*page);
  if (page.error().code == ErrorCode::data_damaged) return KeyListing{.is_damaged = true};
  fail_with(std::move(page.error()));
  return std::nullopt;
}

}  // namespace armazem::rocks
