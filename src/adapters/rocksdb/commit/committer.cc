#include "adapters/rocksdb/commit/committer.h"

#include <pthread.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "adapters/rocksdb/record_reads.h"
#include "core/head.h"
#include "io/cpu_time.h"

namespace armazem::rocks {
namespace {

constexpr std::size_t deferred_batch_bytes_max = std::size_t{1} << 20;
constexpr std::size_t deferred_bytes_max = std::size_t{3} << 20;
constexpr std::size_t batch_bytes_kept = std::size_t{8} << 20;
constexpr std::size_t spare_batches_max = 8;
constexpr std::size_t spare_batch_bytes_max = std::size_t{256} << 10;

std::unexpected<Error> after_failed_write() {
  return fail(ErrorCode::unavailable, "the database stopped writing, because an earlier write has failed");
}

}  // namespace

Committer::Committer(Database& database, const TimeSource& time)
    : database_(database), time_(time), thread_([this] { run_thread(); }) {}

Committer::~Committer() {
  MutexLock lock(mutex_);
  stops_ = true;
  work_came_.notify_one();
  lock.unlock();
  thread_.join();
  drop_kept();
}

// ---- the write

Result<void> Committer::write(CommitGroup& group) {
  // Only a batch whose write has failed has a position already.
  const std::uint64_t logged = engine().write_back->now().position;
  unlogged_.clear();
  for (const auto& batch : group.batches) {
    LogBatch& operations = batch->operations;
    if (!operations.empty() && (operations.position == 0 || operations.position > logged))
      unlogged_.push_back(&operations);
  }
  Result<void> written = log_and_sync();
  if (!written) {
    group.failure = written.error();
    return written;
  }
  for (const auto& batch : group.batches) {
    batch->in_progress.reset();
    feed_.deliver(batch->events);
  }
  return {};
}

Result<void> Committer::log_and_sync() {
  if (unlogged_.empty()) return {};  // Messages alone need no sync.
  const MonotonicTime begun = time_.now();
  const std::chrono::nanoseconds used_before = io::thread_cpu_time();
  Result<void> written = database_.write(unlogged_);
  const std::chrono::nanoseconds took = time_.now() - begun;
  writes_.add();
  sync_times_.observe(took);
  // The work for a few hundred keys would make any disk look slow.
  const auto waited = std::max(took - (io::thread_cpu_time() - used_before), std::chrono::nanoseconds(0));
  sync_time_ = std::min(waited, sync_time() + sync_time() / 8 + std::chrono::microseconds(10));
  return written;
}

// A write that has failed may appear when the database is opened again, without its events.
void Committer::abandon(const CommitGroup& group) {
  for (const auto& batch : group.batches) {
    batch->in_progress.reset();
    const bool may_appear = batch->operations.position != 0 && !batch->events.empty();
    if (may_appear && !unannounced_position_) unannounced_position_ = batch->operations.position;
  }
}

void Committer::run_thread() {
  pthread_setname_np(pthread_self(), "armazem-commit");
  stop_counting();
  MutexLock lock(mutex_);
  while (true) {
    while (!stops_ && (open_ == nullptr || keeps_)) work_came_.wait(mutex_);
    if (open_ == nullptr || keeps_) return;
    CommitGroup& group = *std::exchange(open_, nullptr);
    lock.unlock();
    const CommitTicket ticket = group.ticket;  // The strand may destroy the group as soon as this has ended.
    const bool is_written = write(group).has_value();
    if (is_written) ticket->end({});
    lock.lock();
    keeps_ = !is_written;
    if (keeps_ && strand_ != nullptr) recovering_.start(*strand_, recover_kept());
    group_ended_.notify_one();
  }
}

// ---- after a failed write

void Committer::recover_on(Executor* strand) {
  MutexLock lock(mutex_);
  strand_ = strand;
  lock.unlock();
  recovering_.wait();
}

Task<void> Committer::recover_kept() {
  if (keeps_) recover();
  co_return;
}

void Committer::recover() {
  ++recoveries_;
  drain();
  database_.reopen(copies_on_disk * deferred_bytes());
  for (; !deferred_.empty() && database_.admit_write() && write(deferred_.front()); deferred_.pop_front()) {
    deferred_.front().ticket->end({});
  }
  drop_kept();
}

void Committer::drop_kept() {
  for (forget_ended(); !deferred_.empty(); deferred_.pop_front()) {
    const CommitGroup& group = deferred_.front();
    abandon(group);
    group.ticket->end(group.failure ? fail(*group.failure) : after_failed_write());
  }
  const MutexLock lock(mutex_);
  open_ = nullptr;
  keeps_ = false;
}

// ---- one batch

Result<void> Committer::admit() {
  if (keeps_ || database_.recovery_due()) recover();
  return database_.admit_write();
}

void Committer::begin() {
  stop_counting();
  has_committed_ = false;
  forget_ended();
  // If the write that failed has left nothing behind, nobody has missed its events.
  if (unannounced_position_ && engine().write_back->now().position >= *unannounced_position_)
    feed_.report_gap(FeedGap::loss);
  unannounced_position_.reset();
  if (!batch_ && !spare_.empty()) {
    batch_ = std::move(spare_.back());
    spare_.pop_back();
  }
  if (!batch_ || batch_->bytes() > batch_bytes_kept) batch_ = std::make_unique<StagedBatch>();
  batch_->begin(engine());
}

Result<void> Committer::commit() {
  drain();
  StagedBatch& batch = *batch_;
  CommitGroup alone;
  alone.batches.push_back(std::move(batch_));
  Result<void> written = keeps_ ? after_failed_write() : write(alone);
  has_committed_ = written.has_value();
  if (!written) abandon(alone);
  if (written && !batch.operations.empty()) {
    database_.reclaimer().note_batch(batch.operations.bytes(), batch.garbage_bytes);
  }
  if (batch.bytes() <= batch_bytes_kept) batch_ = std::move(alone.batches.front());
  return written;
}

// Removed ranges are read from the database. The free space does not show deferred batches, so all of them must fit.
// A write that is not synced is quicker than its hand-over.
bool Committer::may_defer() const {
  return database_.options().syncs_each_write() && !keeps_ && !batch_->has_removals() &&
         !batch_->operations.borrows() && batch_->bytes() <= deferred_batch_bytes_max &&
         deferred_bytes() + batch_->bytes() <= deferred_bytes_max &&
         database_.disk().has_spare(copies_on_disk * deferred_bytes_max);
}

Result<CommitTicket> Committer::commit_later() {
  forget_ended();
  StagedBatch& batch = *batch_;
  const bool needs_sync = !batch.operations.empty();
  if (!may_defer() || (!needs_sync && deferred_.empty())) {
    if (Result<void> written = commit(); !written) return fail(std::move(written.error()));
    return CommitTicket();
  }
  has_committed_ = true;
  // A batch without changes has still seen the deferred ones.
  if (!needs_sync && batch.events.empty()) {
    batch.in_progress.reset();
    return deferred_.back().ticket;
  }
  deferrals_.add();
  if (needs_sync) database_.reclaimer().note_batch(batch.operations.bytes(), batch.garbage_bytes);
  MutexLock lock(mutex_);
  if (open_ == nullptr) {
    open_ = &deferred_.emplace_back();
    open_->ticket = std::make_shared<PendingCommit>();
  }
  open_->bytes += batch.bytes();
  open_->batches.push_back(std::move(batch_));
  lock.unlock();
  work_came_.notify_one();
  return deferred_.back().ticket;
}

// ---- deferred batches

void Committer::drain() {
  if (deferred_.empty()) return;
  MutexLock lock(mutex_);
  while (!keeps_ && !deferred_.back().ticket->has_ended()) group_ended_.wait(mutex_);
  lock.unlock();
  forget_ended();
}

void Committer::forget_ended() {
  for (; !deferred_.empty(); deferred_.pop_front()) {
    CommitGroup& group = deferred_.front();
    if (!group.ticket->has_ended()) return;
    for (auto& batch : group.batches) {
      const bool is_small = batch->operations.capacity() <= spare_batch_bytes_max;
      if (is_small && spare_.size() < spare_batches_max) spare_.push_back(std::move(batch));
    }
  }
}

std::size_t Committer::deferred_bytes() const noexcept {
  std::size_t bytes = 0;
  for (const CommitGroup& group : deferred_) bytes += group.bytes;
  return bytes;
}

// ---- reads

Database& Committer::drained() {
  drain();
  return database_;
}

std::optional<RecordTable::Held> Committer::find_deferred(std::string_view key) {
  for (CommitGroup& group : std::views::reverse(deferred_)) {
    const Operation* const staged = group.find(key);
    if (staged == nullptr) continue;
    return RecordTable::Held{
        staged->kind, staged->rest.empty() ? staged->head : joined_.assign(staged->head).append(staged->rest), true};
  }
  return std::nullopt;
}

// A record gets into the table when it is written, and a page also when it is read.
rocksdb::Status Committer::find_spilled(std::string_view key, rocksdb::PinnableSlice& stored) const {
  OperationKind kind{};
  rocksdb::Status status = engine().find_spilled(rocksdb::ReadOptions(), key, stored, kind);
  if (status.ok() && key.starts_with(page_key_prefix)) {
    std::ignore = engine().table->offer(key, Operation{kind, key, stored.ToStringView()}, RecordTable::latest);
  }
  return status;
}

bool Committer::has_index_entry(std::string_view entry) const {
  std::string empty;
  return engine().find_in(purge_at, entry, empty).ok();
}

Result<void> Committer::load_removals(RangeRemovals& removals) {
  if (engine().hides_nothing_from != Engine::not_yet) return {};
  // No deferred batch has removals, so none can overtake this read.
  const Result<Lookup> found = find_removals(engine(), rocksdb::kReadAllTier, {RecordTable::latest}, removals);
  if (!found) return fail(found.error());
  if (removals.empty()) engine().hides_nothing_from = engine().write_back->now().position;
  return {};
}

}  // namespace armazem::rocks
