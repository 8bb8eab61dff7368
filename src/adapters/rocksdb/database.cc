#include "adapters/rocksdb/database.h"

#include <sched.h>

#include <algorithm>
#include <bit>
#include <filesystem>
#include <thread>
#include <utility>

#include "adapters/rocksdb/log_files.h"
#include "io/log.h"

namespace armazem::rocks {
namespace {

constexpr std::chrono::milliseconds recovery_pause_min{100};
constexpr std::chrono::milliseconds recovery_pause_max{5000};
constexpr std::chrono::milliseconds flush_wait_max{700};  // The shortest default timeout of a library is 1 s.

// Softer errors stop compaction for a while, not writes, and RocksDB recovers from them.
bool stops_writes(const rocksdb::Status& error) { return error.severity() >= rocksdb::Status::kHardError; }

std::uint64_t bytes_of_logs(const std::string& path) {
  std::uint64_t bytes = 0;
  std::error_code error;
  for (std::filesystem::directory_iterator at(path, error), end; !error && at != end; at.increment(error)) {
    if (log_number(at->path()) != 0 || number_of_log(at->path().filename().native()) != 0) bytes += at->file_size(error);
  }
  return error ? 0 : bytes;
}

}  // namespace

// Called inside RocksDB with its mutex held: only notes what happened.
class Database::FaultListener final : public rocksdb::EventListener {
 public:
  explicit FaultListener(Database& database) : database_(database) {}

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override {
    // Without a log of its own, RocksDB takes a failed flush lightly, but never repeats it.
    if (reason == rocksdb::BackgroundErrorReason::kCompaction && !stops_writes(*error)) return;
    const char* const what = error->IsNoSpace() ? "no room on the data disk" : "the database stopped writing";
    database_.set_fault(to_error(*error, what));
  }
  // `reopen` recovers from errors that stop writes.
  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason, rocksdb::Status error, bool* auto_recovery) override {
    if (stops_writes(error)) *auto_recovery = false;
  }

 private:
  Database& database_;
};

Result<void> Database::open() {
  Result<void> opened = check_room_to_open();
  if (opened) opened = open_for_writes();
  if (opened || opened.error().code != ErrorCode::storage_full) return opened;
  if (!holds_database(options_.path).value_or(false)) return opened;
  const Result<bool> is_unfinished = prepare_directory(options_);
  if (!is_unfinished) return fail(is_unfinished.error());
  if (!*is_unfinished) open_for_reads({ErrorCode::storage_full, "no room on the data disk to open the store for writes"});
  if (!engine_) return opened;
  disk_.measure(*engine_);
  log::error("the disk is full, so the store serves only reads until there is room", {{"data", options_.path}});
  return {};
}

// An opening that runs out of space leaves its unfinished tables behind, or aborts.
Result<void> Database::check_room_to_open() const {
  std::uint64_t needed = opening_bytes;
  // The logs are larger than what they add to the tables, so the exact size rarely matters.
  if (const std::uint64_t logged = bytes_of_logs(options_.path); logged > 0 && disk_.free_bytes() < needed + logged) {
    Engine found(options_);
    if (open_and_check(options_.path, found, Replay::in_memory)) needed += found.memtable_bytes();
  }
  if (disk_.free_bytes() >= needed) return {};
  return fail(ErrorCode::storage_full, "the data disk is full: " + std::to_string(disk_.free_bytes() >> 10) +
                                           " KiB free, opening " + options_.path + " needs " +
                                           std::to_string(needed >> 10) + " KiB; make room and start again");
}

Result<void> Database::open_for_writes() {
  auto engine = Engine::open(options_, mode_, std::make_shared<FaultListener>(*this));
  if (!engine) return fail(std::move(engine.error()));
  mode_ = OpenMode::again;
  engine_ = std::move(*engine);
  reclaimer_ = std::make_unique<Reclaimer>(*engine_, disk_, options_, time_);
  return {};
}

// The lock keeps a second server and a restore away. Reads are right without it, so its failure does not stop them.
void Database::open_for_reads(Error why) {
  set_fault(std::move(why));
  rocksdb::Env::Default()->LockFile(options_.path + "/LOCK", &lock_).PermitUncheckedError();
  if (auto engine = Engine::open(options_, OpenMode::read_only, nullptr)) engine_ = std::move(*engine);
}

void Database::unlock() noexcept {
  if (lock_ != nullptr) rocksdb::Env::Default()->UnlockFile(std::exchange(lock_, nullptr)).PermitUncheckedError();
}

Database::~Database() {
  shut_ = true;
  reclaimer_.reset();
  // After a failure, the next start replays the log.
  if (engine_ && !fault()) engine_->log->close();
  engine_.reset();  // first, because its background threads may report a fault until then
  unlock();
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

void Database::release_log(std::uint64_t position) {
  released_ = position;
  if (!engine_ || !options_.keeps_logs) return;
  engine_->log ? engine_->log->release(position) : engine_->history->set_released(position);
}

// ---- writes

void Database::wait_for_flush() {
  const bool is_needed = !disk_.has_spare(options_.write_buffer_bytes) && is_flushing();
  has_waited_in_vain_ = has_waited_in_vain_ && is_needed;
  if (!is_needed || has_waited_in_vain_) return;
  const MonotonicTime end = time_.now() + flush_wait_max;
  while (is_flushing() && time_.now() < end) std::this_thread::sleep_for(room_poll);
  has_waited_in_vain_ = is_flushing();
  disk_.measure(*engine_);
}

Room Database::room_for(std::uint64_t bytes) {
  if (!disk_.has_room_for(bytes)) {
    if (!fault()) reclaimer_->merge_newest_tables(records_at);
    const bool is_working =
        is_flushing() || (!fault() && reclaimer_->holds_merged_tables()) || engine_->is_compacting();
    disk_.measure(*engine_);
    if (!disk_.has_room_for(bytes)) return is_working ? Room::coming : Room::refused;
  }
  return Room::granted;
}

bool Database::wait_for_room(std::uint64_t bytes, Deadline deadline) {
  while (true) {
    const Room room = room_for(bytes);
    if (room != Room::coming || deadline.expired(time_.now())) return room == Room::granted;
    std::this_thread::sleep_for(room_poll);
  }
}

void Database::note_refusal(std::uint64_t writable_bytes) noexcept {
  refusals_[static_cast<std::size_t>(std::bit_width(writable_bytes))] = time_.now();
}

// Rounding up doubles the room at most, and a pop of that size needs more (write/reserve_pass.cc).
MonotonicTime Database::last_lack_of_room(std::uint64_t bytes) const noexcept {
  constexpr std::uint64_t frame_bytes = std::uint64_t{1} << 18;
  const auto widest = static_cast<std::size_t>(std::bit_width(copies_on_disk * (bytes + frame_bytes)));
  MonotonicTime last;
  for (std::size_t width = 0; width <= widest; ++width) last = std::max(last, refusals_[width].load());
  return last;
}

Result<void> Database::admit_write() {
  if (engine_) disk_.measure(*engine_);
  std::optional<Error> why = fault();
  if (!why) return {};
  if (why->code == ErrorCode::storage_full) note_refusal(0);
  // Whatever stopped the database, this write has not begun.
  if (why->code != ErrorCode::storage_full) why->code = ErrorCode::unavailable;
  return fail(std::move(*why));
}

Result<void> Database::write(std::span<LogBatch* const> batches) {
  const rocksdb::Status status = engine_->write(batches);
  if (status.ok()) return {};
  write_failures_.add();
  Error error = to_error(status, "writing a batch");
  set_fault(error);
  log::error("a write has failed; the database will be opened again", {{"error", error.message}});
  error.code = ErrorCode::outcome_unknown;
  return fail(std::move(error));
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

std::optional<Error> Database::trouble() const { return disk_.is_full() ? disk_.full_error() : fault(); }

bool Database::recovery_due() const { return fault() && time_.now() >= next_recovery_.load(); }

// A running store shortens its log when room is short, and one that waits for room must do so, too.
void Database::drop_old_log() {
  const bool owns_directory = engine_ && (engine_->log || lock_ != nullptr);
  if (!owns_directory) return;
  engine_->history->set_bytes_max(0);
  for (const std::uint64_t number : engine_->history->take_surplus()) {
    engine_->env->DeleteFile(options_.path + "/" + name_of_log(number)).PermitUncheckedError();
  }
}

void Database::reopen(std::uint64_t needed_bytes) {
  // A pause also after success: if every write failed, readers should not be stopped for each of them.
  next_recovery_ =
      time_.now() + std::min(recovery_pause_max, recovery_pause_min * (1 << std::min(recoveries_tried_++, 6)));
  if (engine_) disk_.measure(*engine_);
  if (!disk_.has_room_for(needed_bytes + deletes_bytes)) return drop_old_log();  // readers would be stopped for nothing

  reclaimer_.reset();
  shut_ = true;
  for (const ReaderCount& readers : readers_) {
    // A read takes microseconds, at worst some disk accesses, and no new one comes in.
    while (readers.inside != 0) std::this_thread::yield();
  }
  engine_.reset();
  unlock();
  const Error cause = fault().value_or(Error());
  set_fault(std::nullopt);
  const Result<void> takes_writes = open_for_writes();
  if (takes_writes) {
    recoveries_.add();
    recoveries_tried_ = 0;
  } else {
    open_for_reads(takes_writes.error());
  }
  release_log(released_);
  shut_ = false;
  shut_.notify_all();
  if (takes_writes) log::info("the database is open again", {{"after", cause.message}});
}

}  // namespace armazem::rocks
