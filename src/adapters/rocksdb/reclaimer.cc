#include "adapters/rocksdb/reclaimer.h"

#include <pthread.h>
#include <rocksdb/convenience.h>
#include <unistd.h>

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "io/log.h"

namespace armazem::rocks {
namespace {

// Compactions get smaller this long before the reserve is reached.
constexpr std::uint64_t nearly_full_bytes = std::uint64_t{64} << 20;
constexpr std::uint64_t short_log_bytes = std::uint64_t{8} << 20;
constexpr std::uint64_t shortest_log_bytes = std::uint64_t{1} << 20;
constexpr std::uint64_t small_compaction_bytes = std::uint64_t{16} << 20;  // It must fit what is left of the reserve.
constexpr std::uint64_t merged_bytes_max = std::uint64_t{16} << 20;  // All writes wait for a merge.
constexpr std::uint64_t range_margin_bytes = std::uint64_t{256} << 20;  // Its tables reach beyond a compacted range.
// RocksDB slows all writes down when 20 flushed tables wait for a compaction, and stops them at 36.
constexpr std::size_t merged_from_tables = 12;
constexpr std::size_t waiting_tables_max = 30;

// The store is quiet if it has written less than this in that time. Heartbeats of workers stay below it.
constexpr std::uint64_t quiet_bytes_max = std::uint64_t{64} << 10;
constexpr std::chrono::seconds quiet_time{1};

constexpr std::uint64_t much_garbage_bytes = std::uint64_t{8} << 20;
constexpr std::uint64_t some_garbage_bytes = std::uint64_t{16} << 10;  // These are a few hundred small keys.
constexpr std::chrono::seconds long_compaction_pause{20};
constexpr std::chrono::seconds short_compaction_pause{1};
constexpr std::chrono::milliseconds compaction_poll{50};
constexpr std::uint64_t purges_per_retention = 4;

constexpr std::uint64_t few_tombstones_bytes = std::uint64_t{1} << 20;  // These are some ten thousand.
constexpr std::chrono::hours eviction_warning_interval{1};

using TablesByLevel = std::set<std::pair<int, std::string>>;

// Returns the tables that have others below them.
TablesByLevel upper_tables(const Engine& engine, FamilyIndex family) {
  rocksdb::ColumnFamilyMetaData found;
  engine.db->GetColumnFamilyMetaData(engine.families[family], &found);
  TablesByLevel upper;
  TablesByLevel lowest;
  for (const rocksdb::LevelMetaData& level : found.levels) {
    if (!level.files.empty()) upper.merge(lowest);
    for (const rocksdb::SstFileMetaData& table : level.files) lowest.emplace(level.level, table.name);
  }
  return upper;
}

// Returns level 0, with the newest table first.
std::vector<rocksdb::SstFileMetaData> newest_tables(const Engine& engine, FamilyIndex family) {
  rocksdb::ColumnFamilyMetaData found;
  engine.db->GetColumnFamilyMetaData(engine.families[family], &found);
  return found.levels.front().files;
}

bool is_writing_tables(const Engine& engine) {
  return engine.property(records_at, rocksdb::DB::Properties::kNumImmutableMemTable) > 0 ||
         engine.property(records_at, rocksdb::DB::Properties::kNumRunningFlushes) > 0;
}

std::uint64_t table_bytes(const Engine& engine, FamilyIndex family) {
  return engine.property(family, rocksdb::DB::Properties::kLiveSstFilesSize);
}

// Returns the median of a sample of the tombstones' times, or nullopt if none was read. Keys often grow with time, so the
// sample spans all of them.
std::optional<std::uint64_t> median_tombstone_ms(const Engine& engine, const std::atomic<bool>& is_cancelled) {
  constexpr std::uint64_t bytes_per_step = std::uint64_t{128} << 10;  // So the sample has a few thousand.
  const std::uint64_t stride = 1 + table_bytes(engine, tombstones_at) / bytes_per_step;
  rocksdb::ReadOptions read;
  read.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> at(engine.db->NewIterator(read, engine.families[tombstones_at]));
  std::vector<std::uint64_t> times;
  std::uint64_t count = 0;
  for (at->SeekToFirst(); at->Valid() && !is_cancelled; at->Next()) {
    if (count++ % stride != 0) continue;
    if (const Result<StoredRecord> stored = decode_head(at->value().ToStringView())) {
      times.push_back(stored->record.version.ms());
    }
  }
  if (times.empty()) return std::nullopt;
  const auto median = times.begin() + std::ssize(times) / 2;
  std::ranges::nth_element(times, median);
  return *median;
}

}  // namespace

Reclaimer::Reclaimer(const Engine& engine, const DiskSpace& disk, const RocksdbOptions& options, const TimeSource& time)
    : engine_(engine), disk_(disk), options_(options), time_(time) {
  limit_waiting_tables();
}

Reclaimer::~Reclaimer() {
  is_cancelled_ = true;
  if (thread_.joinable()) thread_.join();
}

void Reclaimer::note_batch(std::uint64_t batch_bytes, std::uint64_t garbage_bytes) {
  logged_bytes_ += batch_bytes;
  garbage_bytes_ += garbage_bytes;
  written_bytes_ += batch_bytes;
  activity_bytes_ += batch_bytes;
  if (activity_bytes_ < quiet_bytes_max) return;
  activity_bytes_ = 0;
  active_at_ = time_.now();
  shorten_logs();
}

void Reclaimer::tick() {
  shorten_logs();
  const bool is_quiet = time_.now() >= active_at_ + quiet_time;
  if (!limit_waiting_tables() || is_compacting_) return;
  const bool compacts = is_worth_compacting(is_quiet);
  if (is_worth_evicting() && !(compacts && has_just_evicted_)) return begin_eviction();
  if (!compacts) return compact_deleted_run();
  has_just_evicted_ = false;
  if (logged_bytes_ >= short_log_bytes || disk_.is_full()) checkpoint();
  garbage_bytes_ = written_bytes_ = 0;
  has_compacted_ = true;
  was_quiet_ = is_quiet;
  compacted_at_ = time_.now();
  begin_in_background([this] { compact(records_at); });
}

void Reclaimer::purge_tombstones(std::uint64_t before_ms, std::uint64_t retention_ms) {
  engine_.tombstone_filter.remove_before(before_ms);
  if (is_compacting_ || before_ms <= tombstones_purged_before_ms_ + retention_ms / purges_per_retention) return;
  tombstones_purged_before_ms_ = before_ms;
  if (table_bytes(engine_, tombstones_at) > 0) begin_in_background([this] { compact(tombstones_at); });
}

// ---- evicting tombstones

bool Reclaimer::is_room_short() const {
  return !disk_.has_spare(std::min(nearly_full_bytes, options_.reserve_bytes / 2));
}

// Each evicted key leaves a tombstone, so a bounded cache must bound these, too.
bool Reclaimer::is_worth_evicting() const {
  if (time_.now() < evicts_again_at_.load()) return false;
  if (is_room_short()) return table_bytes(engine_, tombstones_at) > few_tombstones_bytes;
  return engine_.limit.evicts() &&
         table_bytes(engine_, tombstones_at) > std::max(engine_.limit.bytes_max / 8, much_garbage_bytes);
}

void Reclaimer::begin_eviction() {
  has_just_evicted_ = true;
  if (is_room_short() && time_.now() >= warns_again_at_) {
    warns_again_at_ = time_.now() + eviction_warning_interval;
    log::warn("the disk is nearly full, so the oldest deleted keys are forgotten before --retention ends");
  }
  begin_in_background([this] { evict_tombstones(); });
}

// The limit holds only for this compaction. It may come from a clock that was ahead, and would then hit all new tombstones.
void Reclaimer::evict_tombstones() {
  const MonotonicTime begun = time_.now();
  stop_counting();
  // Without a median, the tables have only markers of deleted entries.
  const std::optional<std::uint64_t> median_ms = median_tombstone_ms(engine_, is_cancelled_);
  std::uint64_t before_ms = median_ms ? *median_ms + 1 : 0;
  engine_.tombstone_filter.evict_before(before_ms);
  const bool has_compacted = compact(tombstones_at);
  engine_.tombstone_filter.evict_before(0);
  // Deletes can outrun this until no compaction fits any more. Dropping whole tables needs no room.
  if (!has_compacted && !is_cancelled_ && disk_.is_full()) {
    rocksdb::DeleteFilesInRange(engine_.db, engine_.families[tombstones_at], nullptr, nullptr).PermitUncheckedError();
    before_ms = time_.wall_ms();
  }
  if (before_ms != 0) evicted_before_ms_ = before_ms;
  // It works half of the time, in case the compaction never finds room.
  const MonotonicTime now = time_.now();
  evicts_again_at_ = now + std::max<MonotonicClock::duration>(now - begun, short_compaction_pause);
}

// ---- logs

bool Reclaimer::is_flushing() const { return engine_.log->is_freeing() || is_writing_tables(engine_); }

// The log takes an eighth of the room, so that no write is refused because of it. Deep in the reserve, even a short one
// would take all the room that workers have.
void Reclaimer::shorten_logs() {
  const std::uint64_t usual = options_.change_log_bytes_max;
  const std::uint64_t writable = disk_.writable_bytes();
  const std::uint64_t room = disk_.free_bytes() + engine_.history->bytes();
  const std::uint64_t least = std::clamp(writable / 32, shortest_log_bytes, short_log_bytes / 2);
  const std::uint64_t kept = std::max((room - std::min(room, disk_.kept_bytes())) / 8, least);
  engine_.log->keep_at_most(std::min(usual, kept));
  const std::uint64_t logged_max =
      std::min(std::max(kept, short_log_bytes), std::max(writable / 4, shortest_log_bytes));
  if (kept < usual && logged_bytes_ >= logged_max) checkpoint();

  if (is_saving_room_ ? !disk_.has_spare(nearly_full_bytes + usual) : disk_.has_spare(nearly_full_bytes)) return;
  if (!disk_.has_room_for(0)) return;  // RocksDB writes its options to a file.
  is_saving_room_ = !is_saving_room_;
  const std::string compaction_bytes = std::to_string(
      is_saving_room_ ? small_compaction_bytes : engine_.wanted[records_at].options.max_compaction_bytes);
  engine_.db->SetOptions(engine_.records(), {{"max_compaction_bytes", compaction_bytes}}).PermitUncheckedError();
}

// The small flushes of a full disk pile up while compactions have no room.
bool Reclaimer::limit_waiting_tables() {
  if (disk_.has_spare(nearly_full_bytes)) return true;
  bool has_few = true;
  for (const FamilyIndex family : {records_at, purge_at, tombstones_at, meta_at}) {
    if (engine_.waiting_tables(family) > merged_from_tables || engine_.compactions->has_given_up())
      merge_newest_tables(family);
    has_few = has_few && engine_.waiting_tables(family) < waiting_tables_max;
  }
  return has_few;
}

// A failure reaches Database's listener.
void Reclaimer::checkpoint() {
  if (!disk_.has_room_for(0) || is_writing_tables(engine_) || !limit_waiting_tables()) return;
  logged_bytes_ = 0;
  engine_.log->request_checkpoint();
}

// ---- compactions

// A compaction may rewrite all records, so it must free a good part of them, unless writes are refused without it.
bool Reclaimer::is_worth_compacting(bool is_quiet) const {
  const MonotonicTime now = time_.now();
  if (now < compacted_at_ + short_compaction_pause) return false;
  const bool has_rested = now >= compacted_at_ + long_compaction_pause;
  const bool has_much = garbage_bytes_ >= much_garbage_bytes;
  const bool has_some = garbage_bytes_ >= some_garbage_bytes;
  const bool has_old_versions =
      (has_rested || written_bytes_ >= much_garbage_bytes) && disk_.grown_bytes() > options_.reserve_bytes / 8;
  if (disk_.is_full()) return !has_compacted_ || has_much || has_old_versions || (has_some && (is_quiet || has_rested));
  // The end of a burst is cleaned up at once, but a trickle of deletes must not cause a flush every second.
  const bool is_due = is_quiet ? has_much || (has_some && (has_rested || !was_quiet_)) : has_much && has_rested;
  return is_due && 3 * garbage_bytes_ >= table_bytes(engine_, records_at);
}

// They have the copies of jobs that have ended since their flush. An ordinary compaction would also rewrite the older tables,
// and has no room for that.
void Reclaimer::merge_newest_tables(FamilyIndex family) {
  std::vector<std::string> names;
  std::uint64_t bytes = 0;
  const std::vector<rocksdb::SstFileMetaData> tables = newest_tables(engine_, family);
  for (const rocksdb::SstFileMetaData& table : tables) {
    bytes += table.size;
    const bool fits =
        bytes <= merged_bytes_max && engine_.memtable_bytes() + compaction_margin_bytes + bytes <= disk_.free_bytes();
    if (table.being_compacted || !fits) break;
    names.push_back(table.name);
  }
  if (names.size() < 2 || names.front() == merged_up_to_[family]) return;
  if (!engine_.db->CompactFiles({}, engine_.families[family], names, 0).ok()) return;
  merged_paths_[family] = tables.front().db_path + tables.front().name;
  const std::vector<rocksdb::SstFileMetaData> merged = newest_tables(engine_, family);
  merged_up_to_[family] = merged.empty() ? std::string() : merged.front().name;
}

bool Reclaimer::holds_merged_tables() const {
  const auto exists = [](const std::string& path) { return ::access(path.c_str(), F_OK) == 0; };
  return engine_.compactions->has_given_up() && std::ranges::any_of(merged_paths_, exists);
}

void Reclaimer::compact_deleted_run() {
  if (time_.now() < compacts_range_again_at_.load()) return;
  if (std::optional<KeyRange> range = engine_.deleted_runs.take()) {
    begin_in_background([this, range = std::move(*range)] { compact_range(range); });
  }
}

// It works at most a tenth of the time, because an old snapshot can keep the markers, and new ones may come all the time.
void Reclaimer::compact_range(const KeyRange& range) {
  constexpr int rest_per_work = 9;
  const MonotonicTime begun = time_.now();
  const rocksdb::Range keys(range.first, range.end);
  std::uint64_t bytes = 0;
  const bool has_room = engine_.db->GetApproximateSizes(engine_.records(), &keys, 1, &bytes).ok() &&
                        disk_.has_spare(bytes + range_margin_bytes);
  if (has_room && engine_.flush({records_at}).ok()) {
    rocksdb::CompactRangeOptions options;
    options.exclusive_manual_compaction = false;
    options.canceled = &is_cancelled_;
    options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
    engine_.db->CompactRange(options, engine_.records(), &keys.start, &keys.limit).PermitUncheckedError();
  }
  const MonotonicTime now = time_.now();
  compacts_range_again_at_ =
      now + std::max<MonotonicClock::duration>(rest_per_work * (now - begun), short_compaction_pause);
}

void Reclaimer::begin_in_background(std::function<void()> work) {
  if (thread_.joinable()) thread_.join();
  is_compacting_ = true;
  thread_ = std::thread([this, work = std::move(work)] {
    pthread_setname_np(pthread_self(), "armazem-reclaim");
    work();
    is_compacting_ = false;
  });
}

// One step of CompactRange can take in all tables between two distant keys. So it may need room for a copy of the family,
// unless there is only one level. But it begins with the newest deletes, so it can fit where RocksDB's own choice does not.
bool Reclaimer::compact(FamilyIndex family) {
  rocksdb::ColumnFamilyHandle* const handle = engine_.families[family];
  if (!engine_.write_back->spill(record_parts).ok() || !engine_.flush({family}).ok()) return false;
  if (!disk_.has_spare(table_bytes(engine_, family)) && !push_tables_down(family)) return false;
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.canceled = &is_cancelled_;
  return engine_.db->CompactRange(options, handle, nullptr, nullptr).ok();
}

// RocksDB compacts suggested tables one at a time, each into the next level. Returns true when only one level is
// left, or when one of these compactions does not fit.
bool Reclaimer::push_tables_down(FamilyIndex family) {
  for (int round = engine_.db->NumberLevels(engine_.families[family]); round > 0; --round) {
    const TablesByLevel suggested = upper_tables(engine_, family);
    if (suggested.empty()) return true;
    if (!engine_.db->SuggestCompactRange(engine_.families[family], nullptr, nullptr).ok()) return false;
    const auto is_suggested = [&suggested](const auto& table) { return suggested.contains(table); };
    while (std::ranges::any_of(upper_tables(engine_, family), is_suggested)) {
      if (is_cancelled_) return false;
      if (engine_.compactions->has_given_up()) return true;
      std::this_thread::sleep_for(compaction_poll);
    }
  }
  return false;
}

}  // namespace armazem::rocks
