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
constexpr std::size_t large_batch_bytes = std::size_t{4} << 20;  // See `stage_log_end`.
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
  Result<void> written = log_and_sync(group.merged(engine(), merged_));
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

Result<void> Committer::log_and_sync(rocksdb::WriteBatch& operations) {
  if (operations.Count() == 0) return {};  // Messages alone need no sync.
  const MonotonicTime begun = time_.now();
  const std::chrono::nanoseconds used_before = io::thread_cpu_time();
  Result<void> written = database_.write(operations);
  if (written && operations.GetDataSize() > large_batch_bytes) {
    rocksdb::WriteBatch log_end;
    stage_log_end(engine(), log_end);
    written = database_.write(log_end);
  }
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
    if (group.failure && !batch->events.empty()) unannounced_change_ = group.batches.back()->newest_change();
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
  drain();
  newest_change_.reset();
  ++recoveries_;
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

Result<void> Committer::begin() {
  stop_counting();
  forget_ended();
  if (!newest_change_) {
    const Result<std::uint64_t> newest = newest_position(engine());
    if (!newest) return fail(database_.cannot_write(newest.error()));
    newest_change_ = *newest;
    // If the write that failed has left nothing behind, nobody has missed its events.
    if (unannounced_change_ && *newest >= *unannounced_change_) feed_.report_gap(FeedGap::loss);
    unannounced_change_.reset();
  }
  if (!batch_ && !spare_.empty()) {
    batch_ = std::move(spare_.back());
    spare_.pop_back();
  }
  if (!batch_ || batch_->bytes() > batch_bytes_kept) batch_ = std::make_unique<StagedBatch>();
  batch_->begin(engine(), *newest_change_);
  return {};
}

Result<void> Committer::commit() {
  drain();
  StagedBatch& batch = *batch_;
  batch.finish();
  newest_change_ = batch.newest_change();
  CommitGroup alone;
  alone.batches.push_back(std::move(batch_));
  Result<void> written = keeps_ ? after_failed_write() : write(alone);
  if (!written) abandon(alone);
  if (written && batch.operations.Count() > 0) {
    database_.reclaimer().note_batch(batch.operations.GetDataSize(), batch.garbage_bytes);
  }
  if (batch.bytes() <= batch_bytes_kept) batch_ = std::move(alone.batches.front());
  return written;
}

// Removed ranges are read from the database. The free space does not show deferred batches, so all of them must fit.
bool Committer::may_defer() const {
  return !keeps_ && !batch_->has_removals() && batch_->bytes() <= deferred_batch_bytes_max &&
         deferred_bytes() + batch_->bytes() <= deferred_bytes_max &&
         database_.disk().has_spare(copies_on_disk * deferred_bytes_max);
}

Result<CommitTicket> Committer::commit_later() {
  forget_ended();
  StagedBatch& batch = *batch_;
  batch.finish();
  const bool needs_sync = batch.operations.Count() > 0;
  if (!may_defer() || (!needs_sync && deferred_.empty())) {
    if (Result<void> written = commit(); !written) return fail(std::move(written.error()));
    return CommitTicket();
  }
  // A batch without changes has still seen the deferred ones.
  if (!needs_sync && batch.events.empty()) {
    batch.in_progress.reset();
    return deferred_.back().ticket;
  }
  deferrals_.add();
  newest_change_ = batch.newest_change();
  if (needs_sync) database_.reclaimer().note_batch(batch.operations.GetDataSize(), batch.garbage_bytes);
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
      const bool is_small = batch->operations.Data().capacity() <= spare_batch_bytes_max;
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

std::optional<std::string_view> Committer::find_deferred(std::string_view key) {
  for (CommitGroup& group : std::views::reverse(deferred_)) {
    if (const std::optional<std::string_view> staged = group.find(engine(), key)) return staged;
  }
  return std::nullopt;
}

// A record gets into the hot table when it is written, and a page when it is read.
rocksdb::Status Committer::find_stored(std::string_view key, HotRecords::Ticket miss,
                                       rocksdb::PinnableSlice& stored) const {
  rocksdb::Status status = engine().find(rocksdb::ReadOptions(), key, stored);
  if (status.ok() && key.starts_with(page_key_prefix)) engine().hot->offer(key, stored.ToStringView(), miss);
  return status;
}

bool Committer::has_index_entry(std::string_view entry) const {
  rocksdb::PinnableSlice empty;
  return engine().db->Get(rocksdb::ReadOptions(), engine().purge_entries(), entry, &empty).ok();
}

Result<void> Committer::load_removals(RangeRemovals& removals) {
  if (engine().hides_nothing_from != Engine::not_yet) return {};
  const Result<Lookup> found = find_removals(engine(), rocksdb::kReadAllTier, nullptr, removals);
  if (!found) return fail(found.error());
  if (removals.empty()) engine().hides_nothing_from = engine().db->GetLatestSequenceNumber();
  return {};
}

}  // namespace armazem::rocks
