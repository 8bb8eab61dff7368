#include "adapters/rocksdb/rocksdb_store.h"

#include <boost/container/static_vector.hpp>

#include <algorithm>
#include <optional>

#include "adapters/common/store_rules.h"
#include "adapters/rocksdb/change_log.h"
#include "adapters/rocksdb/commit/batch_clock.h"
#include "adapters/rocksdb/database.h"
#include "adapters/rocksdb/database_source.h"
#include "adapters/rocksdb/limit/live_counts.h"
#include "adapters/rocksdb/record_codec.h"
#include "adapters/rocksdb/record_reads.h"
#include "adapters/rocksdb/sweep/record_sweep.h"
#include "adapters/rocksdb/write/record_writer.h"
#include "async/scope.h"
#include "io/strand.h"
#include "io/thread_pool.h"

namespace armazem {
namespace {

using namespace rocks;

using Found = Result<std::optional<Record>>;

// Keys of one read that an event loop looks up itself: less than a millisecond.
constexpr std::size_t inline_max = 256;

// nullopt: it needs the disk, or another moment.
std::optional<Found> find_key_at(const Engine& engine, std::string_view key, rocksdb::ReadTier tier, const Moment& moment) {
  std::optional<Found> found(std::in_place);
  Result<Lookup> lookup = find_record(engine, key, tier, moment, **found);
  if (!lookup) {
    found = Found(fail(std::move(lookup.error())));
  } else if (*lookup == Lookup::later) {
    found.reset();
  }
  return found;
}

// The tier says whether the caller is an event loop.
template <class Read>
auto read_at_one_moment(const Engine& engine, rocksdb::ReadTier tier, const Read& read) {
  return tier == rocksdb::kBlockCacheTier ? read_on_loop(engine, read) : read_on_thread(engine, read);
}

std::optional<Found> find_key(const Engine& engine, std::string_view key, rocksdb::ReadTier tier) {
  return read_at_one_moment(engine, tier, [&](const Moment& moment) { return find_key_at(engine, key, tier, moment); });
}

void prefetch(const Engine& engine, std::span<const DeclaredKey> keys) {
  boost::container::static_vector<std::string_view, RecordTable::prefetched_keys_max> first;
  for (const DeclaredKey& one : keys.first(std::min(keys.size(), first.capacity()))) first.emplace_back(one.key.text());
  engine.table->prefetch({first.data(), first.size()});
}

// nullopt: as above.
std::optional<Result<Snapshot>> find_records_at(const Engine& engine, std::span<const DeclaredKey> keys,
                                                std::size_t bytes_max, rocksdb::ReadTier tier, std::uint64_t now_ms,
                                                const Moment& moment) {
  Snapshot snapshot{now_ms, {}};
  snapshot.records.reserve(keys.size());
  std::size_t bytes = 0;
  LoopTime loop_time;
  for (const auto& [key, with_value, is_overwritten, reads_part] : keys) {
    if (tier == rocksdb::kBlockCacheTier && loop_time.is_over()) return std::nullopt;
    const std::size_t index = snapshot.records.size();
    if (moment.snapshot == nullptr && index % RecordTable::prefetched_keys_max == 0) prefetch(engine, keys.subspan(index));
    std::optional<Record>& record = snapshot.records.emplace_back();
    Snapshot::Loan loan{index, {}, {}};
    Result<Lookup> lookup =
        find_record(engine, key.text(), tier, moment, record, with_value, reads_part ? &loan : nullptr);
    if (!lookup) return Result<Snapshot>(fail(std::move(lookup.error())));
    if (*lookup == Lookup::later) return std::nullopt;
    note_use(engine, key.text(), record, now_ms);
    if (loan.owner) snapshot.loans.push_back(std::move(loan));
    const std::size_t value_bytes = record ? record->value.bytes.size() : 0;
    loop_time.add_lookup(value_bytes);
    bytes += value_bytes;
    if (bytes > bytes_max) return Snapshot{now_ms, {}, true};
  }
  return snapshot;
}

std::optional<Result<Snapshot>> find_records(const Engine& engine, std::span<const DeclaredKey> keys,
                                             std::size_t bytes_max, rocksdb::ReadTier tier, std::uint64_t now_ms) {
  return read_at_one_moment(engine, tier, [&](const Moment& moment) {
    return find_records_at(engine, keys, bytes_max, tier, now_ms, moment);
  });
}

bool may_be_renewed(const Result<Snapshot>& found, ReadTime time) noexcept {
  const auto in_doubt = [time](const std::optional<Record>& record) { return record && time.may_be_renewed(*record); };
  return found && std::ranges::any_of(found->records, in_doubt);
}

KeyRange range_of(const ScanRequest& request, const ScanPage& page) {
  KeyRange range = key_range(request);
  if (page.next_after && !page.next_after->empty()) range.end = *page.next_after + '\0';
  return range;
}

// What became of a transaction that only reads.
struct ReadOutcome {
  Ending ending = Ending::postponed;  // That means that it needs a reader thread.
  bool in_doubt = false;  // See EngineSource::is_in_doubt.
};

// A held moment is read from end to end, as for a dump, which says nothing about the worth of its keys.
enum class Reader : std::uint8_t { loop, thread, held_moment };

Result<ReadOutcome> run_on_engine(const Engine& engine, const Moment& moment, Transaction& transaction,
                                  std::size_t bytes_max, ReadTime time, Reader reader) {
  EngineSource source(engine, moment, {reader == Reader::loop, time, reader != Reader::held_moment});
  const Ending ending = run_on_source(transaction, source, time.now_ms, bytes_max);
  if (const std::optional<Error>& failure = source.failure()) return fail(*failure);
  return ReadOutcome{ending, source.is_in_doubt()};
}

Result<ReadOutcome> run_on_loop(const Engine& engine, Transaction& transaction, std::size_t bytes_max, ReadTime time) {
  return read_on_loop(engine, [&](const Moment& moment) {
    return run_on_engine(engine, moment, transaction, bytes_max, time, Reader::loop);
  });
}

class EmbeddedStore final : public RocksdbStore {
 public:
  EmbeddedStore(const RocksdbOptions& options, const TimeSource& time) : time_(time), options_(options) {
    committer_.recover_on(&strand_);
  }
  ~EmbeddedStore() override { committer_.recover_on(nullptr); }

  [[nodiscard]] Result<void> open() {
    if (Result<void> opened = database_.open(); !opened) return opened;
    std::ignore = stager_.load_removals();  // After a failure, each read and each write reports it.
    return {};
  }
  [[nodiscard]] Executor& write_executor() noexcept override { return strand_; }
  [[nodiscard]] Feed& feed() noexcept override { return committer_.feed(); }
  [[nodiscard]] ArchiveSource& archive_source() noexcept override { return archive_source_; }
  [[nodiscard]] std::uint64_t kept_free_bytes() const noexcept override { return database_.disk().kept_bytes(); }

  Task<Found> get(const Key& key, Deadline deadline) override {
    if (deadline.expired(time_.now())) return Task<Found>(too_late("the read"));
    if (const auto access = database_.try_read(); access && database_.engine() != nullptr) {
      if (auto found = find_key(*database_.engine(), key.text(), rocksdb::kBlockCacheTier)) {
        count_read(*database_.engine(), key, *found);
        return Task<Found>(std::move(*found));
      }
    }
    return on_reader(deadline, [this, &key](const Engine& engine) {
      auto found = find_key(engine, key.text(), rocksdb::kReadAllTier);
      if (!found) return Found(fail(ErrorCode::internal, "a full read was incomplete"));
      count_read(engine, key, *found);
      return std::move(*found);
    });
  }

  Task<Result<Snapshot>> get_many(std::span<const DeclaredKey> keys, std::size_t bytes_max,
                                  Deadline deadline) override {
    if (deadline.expired(time_.now())) return Task<Result<Snapshot>>(too_late("the read"));
    gets_.add(keys.size());
    const ReadTime time{time_.wall_ms(), batch_clock_.batch_ms()};
    Task<Result<Snapshot>> reading = read_snapshot(keys, bytes_max, time.now_ms, deadline);
    if (!time.is_after_batch()) return reading;
    if (!reading.ready()) return confirm(std::move(reading), keys, bytes_max, time, deadline);
    Result<Snapshot> found = reading.take_ready();
    if (!may_be_renewed(found, time)) return Task<Result<Snapshot>>(std::move(found));
    return confirm(Task<Result<Snapshot>>(std::move(found)), keys, bytes_max, time, deadline);
  }

  bool show_values(std::span<const std::string_view> keys, ValueSink& sink) override {
    const ReadTime time{time_.wall_ms(), batch_clock_.batch_ms()};
    const auto access = database_.try_read();
    if (!access || database_.engine() == nullptr || !show_live_values(*database_.engine(), keys, time, sink))
      return false;
    gets_.add(keys.size());
    return true;
  }

  Task<Result<Ending>> read(Transaction& transaction, std::size_t bytes_max, Deadline deadline) override {
    if (deadline.expired(time_.now())) return Task<Result<Ending>>(too_late("the read"));
    const ReadTime time{time_.wall_ms(), batch_clock_.batch_ms()};
    if (const auto access = database_.try_read(); access && database_.engine() != nullptr && !transaction.is_large) {
      Result<ReadOutcome> done = run_on_loop(*database_.engine(), transaction, bytes_max, time);
      if (!done) return Task<Result<Ending>>(fail(std::move(done.error())));
      if (done->ending != Ending::postponed && !done->in_doubt) return Task<Result<Ending>>(done->ending);
    }
    return read_on_reader(transaction, bytes_max, time, deadline);
  }

  Task<Result<ScanPage>> scan(ScanRequest request, Deadline deadline) override {
    const std::uint64_t batch_ms = batch_clock_.batch_ms();
    bool in_doubt = false;
    const auto read = [&](const Engine& engine) {
      const FixedMoment moment = engine.write_back->fix(TablePart::keys);
      const MarkerCount markers;
      Result<ScanPage> found = scan_page(engine, request, batch_ms, in_doubt, moment);
      passed_deletes_.add(markers.value());
      if (found && markers.value() >= DeletedRuns::markers_min) engine.deleted_runs.note(range_of(request, *found));
      return found;
    };
    Result<ScanPage> page = co_await on_reader(deadline, read);
    if (!page || !in_doubt) co_return page;
    page = ScanPage();
    const Result<void> waited = co_await batch_clock_.wait_for_batch_before(request.now_ms, deadline);
    if (!waited) co_return fail(waited.error());
    co_return co_await on_reader(deadline, read);
  }
  Task<Result<std::unique_ptr<StoreMoment>>> hold_moment(Deadline deadline) override {
    const auto hold = [this](const Engine& engine) -> Result<std::unique_ptr<StoreMoment>> {
      const std::uint64_t now_ms = batch_clock_.settled_ms();
      return std::make_unique<HeldMoment>(*this, engine.snapshots.hold(engine.write_back->fix(record_parts)), now_ms);
    };
    co_return co_await on_reader(deadline, hold);
  }
  Task<Result<ChangePage>> read_changes(ChangesRequest request, Deadline deadline) override {
    return on_reader(deadline, [request](const Engine& engine) { return read_log(engine, request); });
  }
  Task<Result<ChangeLogState>> change_log_state(Deadline deadline) override { return on_reader(deadline, &log_state); }

  Task<Result<BatchResult>> write(Batch batch, ApplyGuard guard, Deadline deadline) override {
    return run_at(strand_, writer_.write(std::move(batch), guard, deadline));
  }
  Task<Result<ExpireReport>> expire(ExpireRequest request, Deadline deadline) override {
    return run_at(strand_, sweep_.expire(request, deadline));
  }
  Task<Result<PurgeReport>> purge(PurgeRequest request, Deadline deadline) override {
    return run_at(strand_, sweep_.purge(request, deadline));
  }

  Task<Result<KeyCounts>> count_keys(Deadline deadline) override { return run_at(strand_, count_on_strand(deadline)); }
  [[nodiscard]] DataLimit limit() const override { return eviction_.limit(); }
  void set_limit(DataLimit limit) override { eviction_.set_limit(limit); }

  std::size_t backlog() override {
    const auto files = [](const Engine& engine) -> std::uint64_t {
      const std::uint64_t jobs = engine.property(records_at, Property::kNumImmutableMemTable) +
                                 engine.property(records_at, Property::kNumRunningFlushes) +
                                 (engine.is_compacting() ? 1 : 0) + (engine.log && engine.log->is_freeing() ? 1 : 0);
      return jobs > 0 ? jobs + engine.waiting_tables(records_at) : 0;
    };
    return static_cast<std::size_t>(of_engine(files)());
  }

  [[nodiscard]] MonotonicTime last_lack_of_room(std::size_t bytes) const noexcept override {
    return database_.last_lack_of_room(bytes);
  }

  // Also opens the database again. A server that is not ready gets no writes, which would do it.
  Task<TierHealth> health(Deadline) override {
    if (database_.recovery_due()) {
      (void)co_await run_at(strand_, recover());  // `trouble` says the result
    }
    const auto trouble = database_.trouble();
    co_return TierHealth{!trouble, trouble ? trouble->message : "RocksDB in " + options_.path};
  }

 private:
  class HeldMoment final : public StoreMoment {
   public:
    HeldMoment(EmbeddedStore& store, HeldSnapshots::Handle snapshot, std::uint64_t now_ms) noexcept
        : store_(store), snapshot_(std::move(snapshot)), now_ms_(now_ms) {}
    // Without access, the engine is being closed, which releases the snapshot.
    ~HeldMoment() override {
      const auto access = store_.database_.try_read();
      if (access && !snapshot_.expired()) store_.database_.engine()->snapshots.release(snapshot_);
    }

    Task<Result<ScanPage>> scan(ScanRequest request, Deadline deadline) override {
      request.now_ms = now_ms_;
      return store_.on_reader(deadline, [this, request](const Engine& engine) -> Result<ScanPage> {
        if (snapshot_.expired()) return lost();
        bool in_doubt = false;
        return scan_page(engine, request, now_ms_, in_doubt, *snapshot_.lock());
      });
    }
    Task<Result<Ending>> read(Transaction& transaction, std::size_t bytes_max, Deadline deadline) override {
      const auto run = [this, &transaction, bytes_max](const Engine& engine) -> Result<Ending> {
        if (snapshot_.expired()) return lost();
        const Moment moment = snapshot_.lock()->moment();
        const Result<ReadOutcome> done =
            run_on_engine(engine, moment, transaction, bytes_max, {now_ms_, now_ms_}, Reader::held_moment);
        if (!done) return fail(done.error());
        return done->ending;
      };
      return store_.on_thread_of(store_.large_read_threads_, deadline, run);
    }
    [[nodiscard]] bool is_lost() const noexcept override { return snapshot_.expired(); }

   private:
    static std::unexpected<Error> lost() {
      return fail(ErrorCode::unavailable, "the database was opened again meanwhile");
    }

    EmbeddedStore& store_;
    const HeldSnapshots::Handle snapshot_;
    const std::uint64_t now_ms_;
  };

  Task<Result<void>> recover() { co_return committer_.admit(); }
  Task<Result<KeyCounts>> count_on_strand(Deadline deadline) {
    if (deadline.expired(time_.now())) co_return too_late("the count");
    co_return count_live_keys(committer_, stager_, time_);
  }

  Task<Result<Snapshot>> read_snapshot(std::span<const DeclaredKey> keys, std::size_t bytes_max, std::uint64_t now_ms,
                                       Deadline deadline) {
    if (const auto access = database_.try_read();
        access && database_.engine() != nullptr && keys.size() <= inline_max) {
      auto found = find_records(*database_.engine(), keys, bytes_max, rocksdb::kBlockCacheTier, now_ms);
      if (found) return Task<Result<Snapshot>>(std::move(*found));
    }
    return on_reader(deadline, [=](const Engine& engine) {
      auto found = find_records(engine, keys, bytes_max, rocksdb::kReadAllTier, now_ms);
      return found ? std::move(*found) : Result<Snapshot>(fail(ErrorCode::internal, "a full read was incomplete"));
    });
  }

  // Reads again after the batch in progress, if that may renew a record that `reading` finds expired.
  Task<Result<Snapshot>> confirm(Task<Result<Snapshot>> reading, std::span<const DeclaredKey> keys,
                                 std::size_t bytes_max, ReadTime time, Deadline deadline) {
    Result<Snapshot> found = co_await std::move(reading);
    if (!may_be_renewed(found, time)) co_return found;
    found = Snapshot();
    const Result<void> waited = co_await batch_clock_.wait_for_batch_before(time.now_ms, deadline);
    if (!waited) co_return fail(waited.error());
    co_return co_await read_snapshot(keys, bytes_max, time.now_ms, deadline);
  }

  Task<Result<Ending>> read_on_reader(Transaction& transaction, std::size_t bytes_max, ReadTime time,
                                      Deadline deadline) {
    const auto run = [&](const Engine& engine) {
      const auto run_at = [&](const Moment& moment) {
        return run_on_engine(engine, moment, transaction, bytes_max, time, Reader::thread);
      };
      // A large one may compute for seconds before it is overtaken.
      return transaction.is_large ? read_on_thread(engine, run_at, 0) : read_on_thread(engine, run_at);
    };
    ThreadPool& threads = transaction.is_large ? large_read_threads_ : read_threads_;
    Result<ReadOutcome> done = co_await on_thread_of(threads, deadline, run);
    if (done && done->in_doubt) {
      const Result<void> waited = co_await batch_clock_.wait_for_batch_before(time.now_ms, deadline);
      if (!waited) co_return fail(waited.error());
      done = co_await on_thread_of(threads, deadline, run);
    }
    if (!done) co_return fail(std::move(done.error()));
    if (done->ending == Ending::postponed) co_return fail(ErrorCode::internal, "a full read was incomplete");
    co_return done->ending;
  }

  template <class Work, class Answer = std::invoke_result_t<Work, const Engine&>>
  Task<Answer> on_reader(Deadline deadline, Work work) {
    return on_thread_of(read_threads_, deadline, std::move(work));
  }

  // Runs `work(engine)` there, unless too many reads wait for a thread or the deadline passes before its turn.
  template <class Work, class Answer = std::invoke_result_t<Work, const Engine&>>
  Task<Answer> on_thread_of(ThreadPool& threads, Deadline deadline, Work work) {
    if (threads.waiting() >= options_.readers_waiting_max) {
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
    co_return co_await run_at(threads, read());
  }

  void count_read(const Engine& engine, const Key& key, const Found& found) {
    gets_.add();
    if (found && engine.uses.is_on()) note_use(engine, key.text(), *found, time_.wall_ms());
    if (found && !*found) get_misses_.add();
  }

  // For metrics: 0 while the database is being opened again.
  std::function<double()> of_engine(std::function<std::uint64_t(const Engine&)> ask) {
    return [this, ask = std::move(ask)]() -> double {
      const auto access = database_.try_read();
      return access && database_.engine() != nullptr ? static_cast<double>(ask(*database_.engine())) : 0;
    };
  }

  const TimeSource& time_;
  const RocksdbOptions options_;
  Database database_{options_, time_};
  BatchClock batch_clock_{time_};
  Committer committer_{database_, time_};
  Stager stager_{committer_, time_, options_};
  Burial burial_{committer_, stager_, time_};
  Eviction eviction_{committer_, stager_, time_};
  RecordSweep sweep_{committer_, stager_, burial_, eviction_, time_};
  RecordWriter writer_{committer_, stager_, burial_, eviction_, batch_clock_, time_, options_};
  DatabaseSource archive_source_{database_, time_};

  using Property = rocksdb::DB::Properties;
  Counter gets_{"armazem_store_gets_total", "Reads by key."};
  Counter get_misses_{"armazem_store_get_misses_total", "Reads by key that found no record."};
  Counter reads_handed_over_{"armazem_store_reads_handed_over_total", "Reads that had to go to a reader thread."};
  Counter reads_refused_{"armazem_store_reads_refused_total", "Reads refused because too many were waiting."};
  Counter passed_deletes_{"armazem_store_passed_deletes_total", "Deleted keys that lists have stepped over."};
  Reading cache_bytes_{
      "armazem_store_block_cache_bytes", "Memory used by the block cache, write buffers included.",
      of_engine([](const Engine& engine) { return engine.blocks->cache()->GetUsage() + engine.table->bytes(); })};
  Reading cache_bytes_max_{"armazem_store_block_cache_max_bytes", "Upper bound of the block cache.",
                           [this] { return static_cast<double>(options_.block_cache_bytes); }};
  Reading memtable_bytes_{"armazem_store_memtable_bytes", "Memory used by write buffers.",
                          of_engine(&Engine::memtable_bytes)};
  Reading data_bytes_{
      "armazem_store_live_data_bytes", "Estimated size of the data on disk.",
      of_engine([](const Engine& engine) { return engine.property(records_at, Property::kEstimateLiveDataSize); })};
  Reading keys_{"armazem_store_keys", "Estimated number of records, tombstones included.",
                of_engine([](const Engine& engine) {
                  return engine.property(records_at, Property::kEstimateNumKeys) +
                         engine.property(tombstones_at, Property::kEstimateNumKeys) + engine.table->dirty_keys();
                })};
  Reading log_bytes_{"armazem_store_log_bytes", "Size of the log on disk.",
                     of_engine([](const Engine& engine) { return engine.history->bytes(); })};
  Reading free_bytes_{"armazem_store_free_bytes", "Free space on the disk.",
                      [this] { return static_cast<double>(database_.disk().free_bytes()); }};
  Reading healthy_{"armazem_store_healthy", "1 when writes are accepted.",
                   [this] { return database_.trouble() ? 0 : 1; }};

  // Last, so that they end first: the calls that still run on them use everything above.
  ThreadPool read_threads_{"armazem-read", std::max<std::size_t>(options_.reader_threads, 1)};
  ThreadPool large_read_threads_{"armazem-large", 2};  // Such a read may compute for seconds.
  io::Strand strand_{"armazem-write"};
  Reading waiting_{"armazem_store_readers_waiting", "Reads waiting for a reader thread.",
                   [this] { return static_cast<double>(read_threads_.waiting() + large_read_threads_.waiting()); }};
};

}  // namespace

Result<std::unique_ptr<RocksdbStore>> RocksdbStore::open(const RocksdbOptions& options, const TimeSource& time) {
  auto store = std::make_unique<EmbeddedStore>(options, time);
  if (auto opened = store->open(); !opened) return fail(std::move(opened.error()));
  return store;
}

}  // namespace armazem
