#include "adapters/rocksdb/rocksdb_store.h"

#include <rocksdb/perf_level.h>

#include <algorithm>
#include <optional>

#include "adapters/common/store_rules.h"
#include "adapters/rocksdb/database.h"
#include "adapters/rocksdb/record_codec.h"
#include "async/scope.h"
#include "io/thread_pool.h"

namespace armazem {
namespace {

using namespace rocks;

// By default, RocksDB counts each comparison of two keys in a variable of the thread. Nothing reads these counters.
void stop_counting() { rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable); }

// ---- reads

using Found = Result<std::optional<Record>>;

// Records, tombstones included, that one page looks at: some milliseconds, also when all of them are tombstones.
constexpr std::size_t scanned_max = 10'000;

// nullopt: not all of it is in memory, and the tier does not allow the disk.
std::optional<Found> find_record(const Engine& engine, std::string_view key, rocksdb::ReadTier tier) {
  stop_counting();
  rocksdb::ReadOptions read;
  read.read_tier = tier;
  rocksdb::PinnableSlice stored;
  rocksdb::Status status = engine.db->Get(read, engine.records(), key, &stored);
  // A block is missing, and its table is open. Otherwise this thread could wait for another one that opens the table.
  if (status.IsIncomplete() && engine.has_table_files) {
    read.read_tier = rocksdb::kReadAllTier;
    no_waiting = true;
    status = engine.db->Get(read, engine.records(), key, &stored);
    no_waiting = false;
  }
  if (status.IsIncomplete() || status.IsBusy()) return std::nullopt;
  // When the table itself is not open, RocksDB (7.8) says OK with an empty value. A record is never empty.
  if (status.ok() && stored.empty() && tier == rocksdb::kBlockCacheTier) return std::nullopt;
  if (status.IsNotFound()) return Found(std::nullopt);
  if (!status.ok()) return Found(fail(to_error(status, "reading a record")));
  auto record = decode(stored.ToStringView());
  if (!record) return Found(fail(std::move(record.error())));
  return std::optional<Found>(std::in_place, tl::in_place, std::move(*record));
}

Result<ScanPage> scan_page(const Engine& engine, const ScanRequest& request) {
  if (auto checked = check_page(request.limit, limits::scan_entries_max); !checked) return fail(checked.error());
  const KeyRange range = key_range(request);
  const rocksdb::Slice end = range.end;
  rocksdb::ReadOptions read;
  read.fill_cache = false;  // a scan must not evict blocks that are read all the time
  read.iterate_upper_bound = &end;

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

// ---- writes

constexpr std::size_t batch_bytes_kept = std::size_t{8} << 20;

struct CurrentRecord {
  std::string key;  // a copy, because the mutations are consumed
  std::optional<Record> record;  // without its value, which no decision looks at
  bool damaged = false;
};

// Of each key of the batch, in its order.
Result<std::vector<CurrentRecord>> read_current(const Engine& engine, const std::vector<Mutation>& mutations,
                                                const std::vector<std::uint32_t>& order) {
  std::vector<CurrentRecord> all;
  all.reserve(order.size());
  for (const std::uint32_t i : order) {
    const std::string& key = mutations[i].key.text();
    if (all.empty() || all.back().key != key) all.push_back({key, std::nullopt});
  }
  std::vector<rocksdb::Slice> keys;
  keys.reserve(all.size());
  for (const CurrentRecord& one : all) keys.emplace_back(one.key);
  std::vector<rocksdb::PinnableSlice> stored(all.size());
  std::vector<rocksdb::Status> statuses(all.size());
  constexpr bool sorted = true;
  engine.db->MultiGet(rocksdb::ReadOptions(), engine.records(), keys.size(), keys.data(), stored.data(),
                      statuses.data(), sorted);
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (statuses[i].IsNotFound()) continue;
    if (!statuses[i].ok()) {
      Error error = to_error(statuses[i], "reading a record before writing it");
      if (error.code != ErrorCode::data_damaged) return fail(std::move(error));
    }
    auto head = decode_head(stored[i].ToStringView());
    all[i].damaged = !statuses[i].ok() || !head;
    if (!all[i].damaged) all[i].record = std::move(head->record);
  }
  return all;
}

// Applies batches of mutations and purges: the only code that changes records, and that adds to the change log. It runs
// on the write thread only. That is why read, decide, write needs no lock.
class RecordWriter {
 public:
  // Both must outlive the writer.
  RecordWriter(Database& database, const TimeSource& time) : database_(database), time_(time) {}

  Task<Result<std::vector<Outcome>>> apply(std::vector<Mutation> mutations, ApplyGuard guard, Deadline deadline) {
    if (deadline.expired(time_.now())) co_return too_late("the write");
    if (auto checked = check_batch(mutations); !checked) co_return fail(std::move(checked.error()));
    if (auto admitted = database_.admit_write(); !admitted) co_return fail(std::move(admitted.error()));
    stop_counting();
    guard = guard.at(time_.wall_ms());
    const Engine& engine = *database_.engine();
    const std::vector<std::uint32_t> order = batch_order(mutations);
    auto current = read_current(engine, mutations, order);
    if (!current) co_return fail(std::move(current.error()));
    if (!newest_change_) {
      const auto newest = newest_position(engine);
      if (!newest) co_return fail(newest.error());
      newest_change_ = *newest;
    }
    std::uint64_t newest = *newest_change_;

    std::vector<Outcome> outcomes(mutations.size());
    batch_.Clear();
    chunk_.clear();
    auto next = order.begin();
    for (auto& [key, record, damaged] : *current) {
      const auto old_start_ms = record ? retention_start_ms(*record) : std::nullopt;
      bool changed = false;
      for (; next != order.end() && mutations[*next].key.text() == key; ++next) {
        if (damaged) {
          outcomes[*next].verdict = Verdict::damaged;
          continue;
        }
        const Applied applied = armazem::apply(record, std::move(mutations[*next]), guard);
        outcomes[*next] = applied.outcome;
        changed = changed || applied.changed;
        if (leaves_change(applied.outcome)) chunk_.add(key, *record);
        if (chunk_.full()) newest = chunk_.stage(engine, batch_, newest);
      }
      if (changed) stage(key, old_start_ms, *record);
    }
    newest = chunk_.stage(engine, batch_, newest);
    rocksdb::WriteOptions synced;
    synced.sync = true;
    if (auto committed = commit(synced); !committed) co_return fail(std::move(committed.error()));
    newest_change_ = newest;
    for (const Outcome& outcome : outcomes) outcomes_.add(outcome);
    co_return outcomes;
  }

  Task<Result<PurgeReport>> purge(PurgeRequest request, Deadline deadline) {
    if (deadline.expired(time_.now())) co_return too_late("the write");
    if (auto admitted = database_.admit_purge(); !admitted) co_return fail(std::move(admitted.error()));
    const Engine& engine = *database_.engine();
    const std::string end = numbered_key(request.before_at(time_.wall_ms()));
    const rocksdb::Slice end_slice(end);
    rocksdb::ReadOptions read;
    read.iterate_upper_bound = &end_slice;

    PurgeReport report;
    std::size_t scanned = 0;
    batch_.Clear();
    const std::unique_ptr<rocksdb::Iterator> at(engine.db->NewIterator(read, engine.purge_entries()));
    for (at->Seek(purge_from_); at->Valid() && scanned < request.limit; at->Next(), ++scanned) {
      const std::string_view entry = at->key().ToStringView();
      batch_.Delete(engine.purge_entries(), entry);
      if (entry.size() <= sizeof(std::uint64_t)) co_return fail(ErrorCode::data_damaged, "a purge entry is too short");
      const std::string_view key = entry.substr(sizeof(std::uint64_t));
      rocksdb::PinnableSlice stored;
      const rocksdb::Status status = engine.db->Get(rocksdb::ReadOptions(), engine.records(), key, &stored);
      if (status.IsNotFound()) continue;
      if (!status.ok()) co_return fail(to_error(status, "reading a record before purging it"));
      const auto head = decode_head(stored.ToStringView());
      if (!head) co_return fail(head.error());
      if (retention_start_ms(head->record) != get_u64(entry)) continue;  // it was written again
      batch_.Delete(engine.records(), key);
      ++report.removed;
    }
    if (!at->status().ok()) co_return fail(to_error(at->status(), "looking for records to purge"));
    report.more = at->Valid();
    std::string next = report.more ? at->key().ToString() : std::string();

    // Not synced: a step that a power loss undoes is simply done again, and the log keeps the order of writes.
    if (auto committed = commit(rocksdb::WriteOptions()); !committed) co_return fail(std::move(committed.error()));
    purge_from_ = std::move(next);
    if (report.removed > 0 && !report.more) database_.purged();
    co_return report;
  }

 private:
  void stage(const std::string& key, std::optional<std::uint64_t> old_start_ms, const Record& record) {
    const Engine& engine = *database_.engine();
    const std::string head = encode_head(record);
    const rocksdb::Slice key_part(key);
    const rocksdb::Slice value_parts[] = {head, record.value.bytes};
    batch_.Put(engine.records(), rocksdb::SliceParts(&key_part, 1), rocksdb::SliceParts(value_parts, 2));
    const auto start_ms = retention_start_ms(record);
    if (start_ms == old_start_ms) return;
    if (old_start_ms) batch_.Delete(engine.purge_entries(), numbered_key(*old_start_ms, key));
    if (start_ms) batch_.Put(engine.purge_entries(), numbered_key(*start_ms, key), rocksdb::Slice());
  }

  Result<void> commit(const rocksdb::WriteOptions& options) {
    if (batch_.Count() == 0) return {};
    const MonotonicTime begin = time_.now();
    const rocksdb::Status status = database_.engine()->db->Write(options, &batch_);
    if (options.sync) {
      batches_.add();
      sync_time_.observe(time_.now() - begin);
    }
    if (batch_.GetDataSize() > batch_bytes_kept) batch_ = rocksdb::WriteBatch();
    if (status.ok()) return {};
    newest_change_.reset();
    return fail(database_.write_failed(status));
  }

  Database& database_;
  const TimeSource& time_;
  rocksdb::WriteBatch batch_;  // kept between batches for its memory
  std::string purge_from_;  // where the next purge step continues; empty: at the front
  ChangeChunk chunk_;  // of the batch that is being staged
  // Position of the newest change in the database. nullopt: must be looked up, because a write has failed and may still
  // be there once the database is open again.
  std::optional<std::uint64_t> newest_change_;

  OutcomeMetrics outcomes_;
  Counter batches_{"armazem_store_batches_total", "Batches written, one sync each."};
  static constexpr std::array<double, 12> sync_bounds_seconds = {0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005,
                                                                 0.01,   0.025,   0.05,   0.1,   0.25,   1.0};
  DurationHistogram sync_time_{"armazem_store_sync_seconds", "Time to write and sync one batch.", sync_bounds_seconds};
};

class EmbeddedStore final : public RocksdbStore {
 public:
  EmbeddedStore(const RocksdbOptions& options, const TimeSource& time) : time_(time), options_(options) {}

  [[nodiscard]] Result<void> open() { return database_.open(); }
  [[nodiscard]] Executor& write_executor() noexcept override { return write_thread_; }

  Task<Found> get(const Key& key, Deadline deadline) override {
    if (deadline.expired(time_.now())) return Task<Found>(too_late("the read"));
    if (const auto access = database_.try_read(); access && database_.engine() != nullptr) {
      if (auto found = find_record(*database_.engine(), key.text(), rocksdb::kBlockCacheTier)) {
        count_read(*found);
        return Task<Found>(std::move(*found));
      }
    }
    return on_reader(deadline, [this, &key](const Engine& engine) {
      auto found = find_record(engine, key.text(), rocksdb::kReadAllTier);
      if (!found) return Found(fail(ErrorCode::internal, "a full read was incomplete"));
      count_read(*found);
      return std::move(*found);
    });
  }

  Task<Result<ScanPage>> scan(ScanRequest request, Deadline deadline) override {
    return on_reader(deadline, [asked = std::move(request)](const Engine& engine) { return scan_page(engine, asked); });
  }
  Task<Result<ChangePage>> read_changes(ChangesRequest request, Deadline deadline) override {
    return on_reader(deadline, [request](const Engine& engine) { return read_log(engine, request); });
  }
  Task<Result<ChangeLogState>> change_log_state(Deadline deadline) override { return on_reader(deadline, &log_state); }

  Task<Result<std::vector<Outcome>>> apply(std::vector<Mutation> mutations, ApplyGuard guard,
                                           Deadline deadline) override {
    return run_at(write_thread_, writer_.apply(std::move(mutations), guard, deadline));
  }
  Task<Result<PurgeReport>> purge(PurgeRequest request, Deadline deadline) override {
    return run_at(write_thread_, writer_.purge(request, deadline));
  }

  // Also opens the database again. A server that is not ready gets no writes, which would do it.
  Task<TierHealth> health(Deadline) override {
    if (database_.recovery_due()) {
      (void)co_await run_at(write_thread_, recover());  // `trouble` says the result
    }
    const auto trouble = database_.trouble();
    co_return TierHealth{!trouble, trouble ? trouble->message : "RocksDB in " + options_.path};
  }

 private:
  Task<Result<void>> recover() { co_return database_.admit_write(); }

  // Runs `work(engine)` on a reader thread, unless too many reads wait for one or the deadline passes before its turn.
  template <class Work, class Answer = std::invoke_result_t<Work, const Engine&>>
  Task<Answer> on_reader(Deadline deadline, Work work) {
    if (read_threads_.waiting() >= options_.readers_waiting_max) {
      reads_refused_.add();
      co_return fail(ErrorCode::overloaded, "too many reads wait for the disk");
    }
    reads_handed_over_.add();
    // NOLINTNEXTLINE(cppcoreguidelines-avoid-capturing-lambda-coroutines): it outlives its run
    const auto read = [&]() -> Task<Answer> {
      const auto access = database_.read();
      if (deadline.expired(time_.now())) co_return too_late("the read");
      const Engine* const engine = database_.engine();
      if (engine == nullptr) co_return fail(ErrorCode::unavailable, "the database could not be opened again");
      co_return work(*engine);
    };
    co_return co_await run_at(read_threads_, read());
  }

  void count_read(const Found& found) {
    gets_.add();
    if (found && !*found) get_misses_.add();
  }

  // For metrics: 0 while the database is being opened again.
  std::function<double()> of_engine(std::function<std::uint64_t(const Engine&)> ask) {
    return [this, ask = std::move(ask)]() -> double {
      const auto access = database_.try_read();
      return access && database_.engine() != nullptr ? static_cast<double>(ask(*database_.engine())) : 0;
    };
  }
  std::function<double()> property(const std::string& name) {
    return of_engine([name](const Engine& engine) {
      std::uint64_t value = 0;
      engine.db->GetIntProperty(engine.records(), name, &value);
      return value;
    });
  }

  const TimeSource& time_;
  const RocksdbOptions options_;
  Database database_{options_, time_};
  RecordWriter writer_{database_, time_};

  using Property = rocksdb::DB::Properties;
  Counter gets_{"armazem_store_gets_total", "Reads by key."};
  Counter get_misses_{"armazem_store_get_misses_total", "Reads by key that found no record."};
  Counter reads_handed_over_{"armazem_store_reads_handed_over_total", "Reads that had to go to a reader thread."};
  Counter reads_refused_{"armazem_store_reads_refused_total", "Reads refused because too many were waiting."};
  Reading cache_bytes_{"armazem_store_block_cache_bytes", "Memory used by the block cache, write buffers included.",
                       property(Property::kBlockCacheUsage)};
  Reading cache_bytes_max_{"armazem_store_block_cache_max_bytes", "Upper bound of the block cache.",
                           property(Property::kBlockCacheCapacity)};
  Reading memtable_bytes_{"armazem_store_memtable_bytes", "Memory used by write buffers.",
                          of_engine(&Engine::memtable_bytes)};
  Reading data_bytes_{"armazem_store_live_data_bytes", "Estimated size of the data on disk.",
                      property(Property::kEstimateLiveDataSize)};
  Reading keys_{"armazem_store_keys", "Estimated number of records, tombstones included.",
                property(Property::kEstimateNumKeys)};
  Reading free_bytes_{"armazem_store_free_bytes", "Free space on the disk.",
                      [this] { return static_cast<double>(database_.free_bytes()); }};
  Reading healthy_{"armazem_store_healthy", "1 when writes are accepted.",
                   [this] { return database_.trouble() ? 0 : 1; }};

  // Last, so that they end first: the calls that still run on them use everything above.
  ThreadPool read_threads_{"armazem-read", std::max<std::size_t>(options_.reader_threads, 1)};
  ThreadPool write_thread_{"armazem-write", 1};
  Reading waiting_{"armazem_store_readers_waiting", "Reads waiting for a reader thread.",
                   [this] { return static_cast<double>(read_threads_.waiting()); }};
};

}  // namespace

Result<std::unique_ptr<RocksdbStore>> RocksdbStore::open(const RocksdbOptions& options, const TimeSource& time) {
  auto store = std::make_unique<EmbeddedStore>(options, time);
  if (auto opened = store->open(); !opened) return fail(std::move(opened.error()));
  return store;
}

}  // namespace armazem
