#include "adapters/rocksdb/log/log.h"

#include <pthread.h>

#include <algorithm>
#include <limits>
#include <vector>

#include "adapters/rocksdb/engine.h"

namespace armazem::rocks {
namespace {

// To replay an edit is to check and copy its whole record, which takes a fraction of the time of reading it from the log.
constexpr std::size_t edited_bytes_per_logged_byte = 8;
// Space is freed by whole files, and each new one costs the writer three syncs.
constexpr std::uint64_t kept_files_min = 4;
constexpr std::uint64_t log_file_bytes_min = std::uint64_t{16} << 10;
constexpr std::uint64_t log_file_bytes_max = std::uint64_t{32} << 20;

}  // namespace

// A start replays about this much in a second.
Log::Log(const Engine& engine, const RocksdbOptions& options)
    : engine_(engine),
      options_(options),
      syncs_each_write_(options.syncs_each_write()),
      checkpoint_bytes_(std::min<std::uint64_t>(4 * options.write_buffer_bytes, options.change_log_bytes_max)) {}

rocksdb::Status Log::begin(const FoundLog& found, rocksdb::WriteBatch& meta) {
  const LogHead head =
      new_log_head(found.highest_number, found.files.empty() ? 0 : found.files.back().head.id, found.end);
  synced_ = found.end.position;
  std::shared_ptr<LogFileWriter> file;
  rocksdb::Status status =
      LogFileWriter::create(*engine_.env->GetFileSystem(), options_.path, head, syncs_each_write_, file);
  if (status.ok()) status = store_checkpoint(head, meta);
  if (!status.ok()) {
    remove_files({&head.number, 1});  // A checkpoint may name it, but neither SYNCED nor any write needs it.
    return status;
  }
  if (status = mark_synced(options_.path, engine_, head.number); !status.ok()) return status;
  remove_files(found.others);
  for (const FoundLog::File& older : found.files) engine_.history->add(older.head, older.bytes);
  engine_.history->add(head, file->file_bytes());
  keep_at_most(options_.change_log_bytes_max);
  {
    const MutexLock lock(write_mutex_);
    file_ = std::move(file);
  }
  checkpoints_ = std::jthread([this](const std::stop_token& stop) { run_checkpoints(stop); });
  if (!syncs_each_write_) syncs_ = std::jthread([this](const std::stop_token& stop) { run_syncs(stop); });
  return status;
}

void Log::close() {
  stop_threads();
  if (checkpoint().ok()) remove_files(engine_.history->take_surplus());
}

// ---- writing

rocksdb::Status Log::write(std::span<LogBatch* const> batches) {
  WriteBack& write_back = *engine_.write_back;
  if (engine_.table->is_full()) {
    request_checkpoint();
    write_back.wait_for_room();
  }
  MutexLock lock(write_mutex_);
  if (write_back.has_stopped()) return write_back.failure();
  const std::uint64_t offset_before = file_->end().offset;
  for (LogBatch* const batch : batches) {
    batch->position = file_->end().progress.position + 1;
    append(*batch);
    logged_bytes_ += batch->edited_bytes() / edited_bytes_per_logged_byte;
  }
  const LogMark end = file_->end();
  rocksdb::Status status = file_->write_out();
  if (status.ok() && syncs_each_write_) status = file_->sync();
  if (!status.ok()) return write_back.stop(status);
  if (syncs_each_write_) synced_ = end.progress.position;
  if (!write_back.apply(batches)) return write_back.failure();
  engine_.history->extend(end.progress, file_->file_bytes());

  logged_bytes_ += end.offset - offset_before;
  if (logged_bytes_ >= checkpoint_bytes_ || engine_.table->has_changed_much()) request_checkpoint();
  if (end.offset >= file_bytes_max_) request(wants_file_);
  lock.unlock();
  return std::ranges::any_of(batches, &LogBatch::must_sync) ? sync_until(end.progress.position) : status;
}

void Log::append(const LogBatch& batch) {
  const auto unsynced = static_cast<std::uint32_t>(
      std::min<std::uint64_t>(batch.position - 1 - synced_, std::numeric_limits<std::uint32_t>::max()));
  std::size_t first = 0;
  for (const LogBatch::Chunk& chunk : batch.chunks()) {
    append({.changes = chunk.count, .last_check = chunk.last_check, .unsynced = unsynced, .position = batch.position},
           batch.changes().substr(first, chunk.end - first));
    first = chunk.end;
  }
  append({.unsynced = unsynced, .position = batch.position}, batch.operations());
}

void Log::append(const FrameHead& frame, std::string_view body) {
  file_->add(frame, body);
  if (file_->end().offset < marked_at_ + LogHistory::mark_distance) return;
  marked_at_ = file_->end().offset;
  engine_.history->note(file_->head().number, file_->end());
}

rocksdb::Status Log::sync_until(std::uint64_t position) {
  if (position <= synced_) return rocksdb::Status::OK();
  const MutexLock syncing(sync_mutex_);
  if (position <= synced_) return rocksdb::Status::OK();
  MutexLock lock(write_mutex_);
  if (engine_.write_back->has_stopped()) return engine_.write_back->failure();
  const std::shared_ptr<LogFileWriter> file = file_;
  const std::uint64_t written = file->end().progress.position;
  lock.unlock();
  if (const rocksdb::Status status = file->sync(); !status.ok()) return engine_.write_back->stop(status);
  synced_ = written;
  return rocksdb::Status::OK();
}

// ---- the threads

void Log::request(std::atomic<bool>& wish) {
  if (wish) return;
  const MutexLock lock(mutex_);
  wish = true;
  wish_came_.notify_all();
}

void Log::request_checkpoint() { request(wants_checkpoint_); }

void Log::keep_at_most(std::uint64_t bytes) {
  file_bytes_max_ =
      std::clamp(std::min(bytes, checkpoint_bytes_) / kept_files_min, log_file_bytes_min, log_file_bytes_max);
  engine_.history->set_bytes_max(bytes);
  if (engine_.history->has_surplus()) request(wants_removal_);
}

void Log::release(std::uint64_t position) {
  engine_.history->set_released(position);
  if (engine_.history->has_surplus()) request(wants_removal_);
}

void Log::stop_threads() {
  MutexLock lock(mutex_);
  checkpoints_.request_stop();
  syncs_.request_stop();
  wish_came_.notify_all();
  lock.unlock();
  checkpoints_ = {};
  syncs_ = {};
}

// It goes on after a failure, because the room of old files may be what the next opening needs.
void Log::run_checkpoints(const std::stop_token& stop) {
  pthread_setname_np(pthread_self(), "armazem-log");
  stop_counting();
  while (true) {
    MutexLock lock(mutex_);
    while (!stop.stop_requested() && !wants_checkpoint_ && !wants_file_ && !wants_removal_) wish_came_.wait(mutex_);
    if (stop.stop_requested()) return;
    lock.unlock();
    is_working_ = true;
    if (wants_checkpoint_ || wants_file_) {
      LogHead newest;
      const rocksdb::Status status = wants_checkpoint_ ? checkpoint() : begin_next_file(false, newest);
      if (!status.ok()) engine_.write_back->stop(status).PermitUncheckedError();
    }
    wants_removal_ = false;
    remove_files(engine_.history->take_surplus());
    is_working_ = false;
  }
}

void Log::run_syncs(const std::stop_token& stop) {
  pthread_setname_np(pthread_self(), "armazem-sync");
  for (auto due = std::chrono::steady_clock::now();;) {
    due = std::max(due + options_.sync_interval, std::chrono::steady_clock::now());
    MutexLock lock(mutex_);
    while (!stop.stop_requested() && std::chrono::steady_clock::now() < due) wish_came_.wait_until(mutex_, due);
    lock.unlock();
    if (!sync_until(engine_.write_back->now().position).ok() || stop.stop_requested()) return;
  }
}

// ---- checkpoints

rocksdb::Status Log::checkpoint() {
  LogHead newest;
  rocksdb::Status status = begin_next_file(true, newest);
  if (!status.ok() || newest.number == checkpoint_number_) return status;
  rocksdb::WriteBatch meta;
  return store_checkpoint(newest, meta);
}

// No file gets frames before all earlier ones are durable. Most of that is done before the writer has to wait.
rocksdb::Status Log::begin_next_file(bool is_checkpoint, LogHead& newest) {
  WriteBack& write_back = *engine_.write_back;
  rocksdb::Status status = sync_until(write_back.now().position);
  const MutexLock syncing(sync_mutex_);
  const MutexLock lock(write_mutex_);
  wants_file_ = false;
  if (is_checkpoint) {
    wants_checkpoint_ = false;
    logged_bytes_ = 0;
    engine_.table->begin_counting_changes();
  }
  if (write_back.has_stopped()) return write_back.failure();
  newest = file_->head();
  if (!file_->has_frames()) return status;

  const Progress end = file_->end().progress;
  if (end.position > synced_) status = file_->sync();
  if (status.ok()) synced_ = end.position;
  newest = new_log_head(newest.number, newest.id, end);
  newest.opening = file_->head().opening;
  if (status.ok()) {
    status = LogFileWriter::create(*engine_.env->GetFileSystem(), options_.path, newest, syncs_each_write_, file_);
  }
  if (status.ok()) status = mark_synced(options_.path, engine_, newest.number);
  if (!status.ok()) return write_back.stop(status);  // The new file may exist, so the old one must not go on.
  marked_at_ = 0;
  engine_.history->add(newest, file_->file_bytes());
  return status;
}

rocksdb::Status Log::store_checkpoint(const LogHead& head, rocksdb::WriteBatch& meta) {
  rocksdb::Status status = engine_.write_back->spill(all_parts);
  if (status.ok()) status = engine_.flush({records_at, purge_at, tombstones_at});
  if (status.ok()) status = meta.Put(engine_.meta(), checkpoint_key, head.encode());
  if (status.ok()) status = engine_.write_unlogged(meta);
  if (status.ok()) status = engine_.flush({meta_at});
  if (!status.ok()) return status;
  checkpoint_number_ = head.number;
  engine_.history->set_checkpoint(head.number);
  return status;
}

// A file that stays is removed by the next start.
void Log::remove_files(std::span<const std::uint64_t> numbers) const {
  for (const std::uint64_t number : numbers) {
    engine_.env->DeleteFile(options_.path + "/" + name_of_log(number)).PermitUncheckedError();
  }
}

}  // namespace armazem::rocks
