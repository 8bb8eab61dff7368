#include "adapters/rocksdb/database.h"

#include <sched.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <limits>
#include <thread>

namespace armazem::rocks {
namespace {

constexpr std::chrono::milliseconds recovery_pause_min{100};
constexpr std::chrono::milliseconds recovery_pause_max{5000};
constexpr std::uint64_t slack_bytes = std::uint64_t{8} << 20;  // a new log, manifest, table indexes

constexpr std::chrono::milliseconds look_interval{100};
constexpr std::uint64_t plenty_bytes = std::uint64_t{1} << 30;  // more than the fastest disk takes in that time

// A compaction of ours rewrites all records, so it must free a good part of them.
constexpr std::uint64_t garbage_bytes_min = std::uint64_t{8} << 20;
constexpr std::chrono::seconds compaction_pause{20};

// Softer errors stop compaction for a while, not writes, and RocksDB recovers from them.
bool stops_writes(const rocksdb::Status& error) { return error.severity() >= rocksdb::Status::kHardError; }

}  // namespace

// Called inside RocksDB with its mutex held: only notes what happened.
class Database::FaultListener final : public rocksdb::EventListener {
 public:
  explicit FaultListener(Database& database) : database_(database) {}

  void OnBackgroundError(rocksdb::BackgroundErrorReason, rocksdb::Status* error) override {
    if (stops_writes(*error)) database_.set_fault(to_error(*error, "the database stopped writing"));
  }
  // RocksDB begins a new log with each new write buffer.
  void OnMemTableSealed(const rocksdb::MemTableInfo&) override { database_.has_new_log_ = true; }
  // `reopen` recovers from errors that stop writes.
  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason, rocksdb::Status error, bool* auto_recovery) override {
    if (stops_writes(error)) *auto_recovery = false;
  }

 private:
  Database& database_;
};

Result<void> Database::open() {
  if (free_bytes() < opening_bytes) {
    return fail(ErrorCode::storage_full, "the data disk is full: " + std::to_string(free_bytes() >> 10) +
                                             " KiB free, opening " + options_.path + " needs " +
                                             std::to_string(opening_bytes >> 10) + " KiB; make room and start again");
  }
  auto engine = Engine::open(options_, OpenMode::first, std::make_shared<FaultListener>(*this));
  if (!engine) return fail(std::move(engine.error()));
  engine_ = std::move(*engine);
  return {};
}

Database::~Database() {
  shut_ = true;
  if (compaction_.joinable()) compaction_.join();
  // Not after a failure: RocksDB would meet the failed log again. The next start replays what is in it.
  if (engine_ && !fault()) engine_->flush();
  engine_.reset();  // first, because its background threads may report a fault until then
}

// ---- readers

// Either this sees `shut_`, or `reopen` sees the counter: both sides first write, then read, in one total order.
Database::ReadAccess Database::try_read() noexcept {
  std::atomic<std::size_t>& readers = readers_[static_cast<unsigned>(sched_getcpu()) % readers_.size()].inside;
  ++readers;
  ReadAccess access(&readers);
  if (shut_) access.reset();
  return access;
}

Database::ReadAccess Database::read() noexcept {
  ReadAccess access = try_read();
  for (; !access; access = try_read()) shut_.wait(true);
  return access;
}

// ---- free space

std::uint64_t Database::free_bytes() const {
  const MonotonicTime now = time_.now();
  if (now >= next_look_.load() || free_bytes_ <= options_.reserve_bytes + plenty_bytes) {
    struct statvfs found{};
    // A file system that cannot answer must not stop writes: a full one still fails them safely.
    const bool known = ::statvfs(options_.path.c_str(), &found) == 0;
    free_bytes_ = known ? std::uint64_t{found.f_bavail} * found.f_frsize : std::numeric_limits<std::uint64_t>::max();
    next_look_ = now + look_interval;
  }
  return free_bytes_;
}

// Below the reserve, what must still be written (flush, compaction, purge) might find no room.
bool Database::disk_is_low() const { return free_bytes() < options_.reserve_bytes + unflushed_bytes_; }

Error Database::disk_low_error() const {
  return {ErrorCode::storage_full, "no room on the data disk: " + std::to_string(free_bytes() >> 20) + " MiB free, " +
                                       std::to_string(options_.reserve_bytes >> 20) + " MiB are kept in reserve"};
}

bool Database::has_room_to_flush() const {
  return free_bytes() >= (engine_ ? engine_->memtable_bytes() : 0) + slack_bytes;
}

// ---- writes

Result<void> Database::admit_write() {
  const std::uint64_t near_reserve = options_.reserve_bytes + 4 * options_.write_buffer_bytes;
  if (engine_ && free_bytes() < near_reserve) unflushed_bytes_ = engine_->memtable_bytes();
  if (disk_is_low()) return fail(disk_low_error());
  return admit_if_healthy();
}

Result<void> Database::admit_purge() {
  if (!has_room_to_flush()) return fail(disk_low_error());
  return admit_if_healthy();
}

void Database::collect_garbage() {
  if (garbage_bytes_ == 0 || compacts_) return;
  const bool low = disk_is_low();
  // What was removed makes room only after a flush, and while the disk is low there are no writes that would cause one.
  if (low && time_.now() >= next_flush_) {
    engine_->flush();
    unflushed_bytes_ = engine_->memtable_bytes();
    next_flush_ = time_.now() + std::chrono::seconds(1);
  }
  if (time_.now() < next_compaction_ || (garbage_bytes_ < garbage_bytes_min && !low)) return;
  std::uint64_t table_bytes = 0;
  engine_->db->GetIntProperty(engine_->records(), rocksdb::DB::Properties::kLiveSstFilesSize, &table_bytes);
  const std::uint64_t live_bytes = table_bytes - std::min(table_bytes, garbage_bytes_);
  if (garbage_bytes_ < live_bytes / 2 || free_bytes() < live_bytes + engine_->memtable_bytes() + slack_bytes) return;
  garbage_bytes_ = 0;
  next_compaction_ = time_.now() + (low ? std::chrono::seconds(1) : compaction_pause);
  if (compaction_.joinable()) compaction_.join();
  compacts_ = true;
  compaction_ = std::thread([this] { compact(); });
}

void Database::compact() {
  if (const ReadAccess access = try_read(); access && engine_ && !fault()) {
    engine_->flush();  // of all families, or the logs would stay
    rocksdb::CompactRangeOptions options;
    options.exclusive_manual_compaction = false;
    options.canceled = &shut_;
    engine_->db->CompactRange(options, engine_->records(), nullptr, nullptr).PermitUncheckedError();
  }
  compacts_ = false;
}

Result<void> Database::admit_if_healthy() {
  if (recovery_due()) reopen();
  std::optional<Error> why = fault();
  if (!why) return {};
  // Whatever stopped the database, this write has not begun.
  if (why->code != ErrorCode::storage_full) why->code = ErrorCode::unavailable;
  return fail(std::move(*why));
}

Result<void> Database::write(rocksdb::WriteBatch& batch) {
  // Cleared before the write, and asked again after it: a log that begins after it stays new.
  const bool had_new_log = has_new_log_.exchange(false);
  const rocksdb::Status status = engine_->write(batch);
  if (!status.ok()) {
    write_failures_.add();
    Error error = cannot_write(to_error(status, "writing a batch"));
    error.code = ErrorCode::outcome_unknown;
    return fail(std::move(error));
  }
  if ((had_new_log || has_new_log_) && !mark_synced(options_.path, *engine_)) has_new_log_ = true;
  return {};
}

Error Database::cannot_write(Error error) {
  set_fault(error);
  return error;
}

// ---- recovery

void Database::set_fault(std::optional<Error> fault) {
  const MutexLock lock(mutex_);
  fault_ = std::move(fault);
}

std::optional<Error> Database::fault() const {
  const MutexLock lock(mutex_);
  return fault_;
}

std::optional<Error> Database::trouble() const { return disk_is_low() ? disk_low_error() : fault(); }

bool Database::recovery_due() const { return fault() && time_.now() >= next_recovery_.load(); }

void Database::reopen() {
  // A pause also after success: if every write failed, readers should not be stopped for each of them.
  next_recovery_ =
      time_.now() + std::min(recovery_pause_max, recovery_pause_min * (1 << std::min(recoveries_tried_++, 6)));
  if (!has_room_to_flush()) return;  // readers would be stopped for nothing

  shut_ = true;
  for (const ReaderCount& readers : readers_) {
    // A read takes microseconds, at worst some disk accesses, and no new one comes in.
    while (readers.inside != 0) std::this_thread::yield();
  }
  engine_.reset();
  has_new_log_ = true;
  set_fault(std::nullopt);
  auto engine = Engine::open(options_, OpenMode::again, std::make_shared<FaultListener>(*this));
  if (engine) {
    recoveries_.add();
    recoveries_tried_ = 0;
  } else {
    set_fault(std::move(engine.error()));
    engine = Engine::open(options_, OpenMode::read_only, nullptr);
  }
  if (engine) engine_ = std::move(*engine);
  shut_ = false;
  shut_.notify_all();
}

}  // namespace armazem::rocks
