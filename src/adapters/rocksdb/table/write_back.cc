#include "adapters/rocksdb/table/write_back.h"

#include <rocksdb/write_batch.h>

#include <thread>
#include <utility>

#include "adapters/rocksdb/engine.h"

namespace armazem::rocks {
namespace {

// A full table makes the writer wait for one slice.
constexpr std::size_t spilled_slice_bytes = std::size_t{128} << 10;
constexpr std::size_t spill_prefetch_distance = 8;
constexpr std::chrono::milliseconds pause_wait_max{1};

}  // namespace

FixedMoment::FixedMoment(const Engine& engine, std::uint64_t position, const Overlay* overlay)
    : engine_(&engine),
      position_(position),
      overlay_(overlay),
      snapshot_(overlay == nullptr ? std::make_unique<rocksdb::ManagedSnapshot>(engine.db) : nullptr) {}

std::unique_ptr<rocksdb::Iterator> FixedMoment::iterate(FamilyIndex family, rocksdb::ReadOptions read) const {
  read.snapshot = moment().snapshot;
  std::unique_ptr<rocksdb::Iterator> stored(engine_->db->NewIterator(read, engine_->families[family]));
  return overlay_ != nullptr ? overlay_->over(std::move(stored), family, read.iterate_upper_bound) : std::move(stored);
}

// ---- applying

void WriteBack::replay(const Operation& operation, std::uint64_t position) {
  engine_.table->apply({&operation, 1}, position);
}

bool WriteBack::apply(std::span<LogBatch* const> batches) {
  const std::unique_lock lock(applying_);
  if (has_stopped_) return false;
  const std::uint64_t position = batches.back()->position;
  std::array<Operation, RecordTable::prefetched_keys_max> some;
  std::size_t count = 0;
  for (const LogBatch* const batch : batches) {
    batch->for_each([&](const Operation& one) {
      if (count == some.size()) engine_.table->apply(std::span(some).first(std::exchange(count, 0)), position);
      some[count++] = one;
    });
  }
  engine_.table->apply(std::span(some).first(count), position);
  position_.store(position, std::memory_order_release);
  return true;
}

std::shared_lock<std::shared_mutex> WriteBack::try_pause() {
  std::shared_lock lock(applying_, std::try_to_lock);
  if (lock) return lock;
  const auto end = std::chrono::steady_clock::now() + pause_wait_max;
  while (!lock.try_lock() && std::chrono::steady_clock::now() < end) std::this_thread::yield();
  return lock;
}

// ---- spilling

WriteBack::PartLocks WriteBack::lock_parts(Parts parts) {
  PartLocks locks;
  for (const TablePart part : parts) {
    const auto index = static_cast<std::size_t>(part);
    locks[index] = std::unique_lock(spilling_[index]);
  }
  return locks;
}

rocksdb::Status WriteBack::spill(Parts parts) {
  for (const TablePart& part : parts) {
    const PartLocks locks = lock_parts({&part, 1});
    std::uint64_t position = 0;
    if (rocksdb::Status status = spill_together({&part, 1}, position); !status.ok()) return status;
  }
  return rocksdb::Status::OK();
}

rocksdb::Status WriteBack::spill_together(Parts parts, std::uint64_t& position) {
  {
    const std::unique_lock lock(applying_);
    if (has_stopped_) return failure();
    position = position_;
    for (const TablePart part : parts) engine_.table->freeze(part, position);
  }
  for (const TablePart part : parts) {
    if (const rocksdb::Status status = write_frozen(part); !status.ok()) return stop(status);
  }
  return rocksdb::Status::OK();
}

rocksdb::Status WriteBack::write_frozen(TablePart part) {
  stop_counting();
  rocksdb::WriteBatch slice;
  const auto add = [&](FamilyIndex family, std::string_view key, std::optional<std::string_view> value) {
    rocksdb::ColumnFamilyHandle* const handle = engine_.families[family];
    (value ? slice.Put(handle, key, *value) : slice.Delete(handle, key)).PermitUncheckedError();  // It has no bound.
  };
  for (auto rest = engine_.table->frozen(part); !rest.empty(); rest = engine_.table->frozen(part)) {
    if (has_stopped_) return failure();
    slice.Clear();
    std::size_t count = 0;
    for (; count < rest.size() && slice.GetDataSize() < spilled_slice_bytes; ++count) {
      if (count + spill_prefetch_distance < rest.size()) {
        const auto* const later = reinterpret_cast<const char*>(rest[count + spill_prefetch_distance]);
        for (const int offset : {0, 64, 128}) __builtin_prefetch(later + offset);
      }
      for_each_effect(rest[count]->kind, rest[count]->key(), rest[count]->value(), add);
    }
    if (rocksdb::Status status = engine_.write_unlogged(slice); !status.ok()) return status;
    engine_.table->release(part, count);
    const MutexLock lock(mutex_);
    room_came_.notify_all();
  }
  return rocksdb::Status::OK();
}

void WriteBack::wait_for_room() {
  const MutexLock lock(mutex_);
  while (engine_.table->is_full() && !has_stopped_) room_came_.wait(mutex_);
}

// Each part is first spilled alone, so that the sweep does not wait for the keys.
FixedMoment WriteBack::fix(Parts parts) {
  if (parts.size() == 1 || spill(parts).ok()) {
    const PartLocks locks = lock_parts(parts);
    std::uint64_t position = 0;
    if (spill_together(parts, position).ok()) return {engine_, position, nullptr};
  }
  const PartLocks locks = lock_parts(all_parts);
  let_batch_end();
  if (!overlay_) overlay_.emplace(*engine_.table);
  return {engine_, position_, &*overlay_};
}

// ---- stopping

rocksdb::Status WriteBack::stop(const rocksdb::Status& cause) {
  const MutexLock lock(mutex_);
  if (has_stopped_) return cause;
  if (on_stop) on_stop(cause);  // It comes first, so that whoever meets the stop also finds the store's fault.
  failure_ = cause;
  has_stopped_ = true;
  room_came_.notify_all();
  return cause;
}

rocksdb::Status WriteBack::failure() const {
  const MutexLock lock(mutex_);
  return failure_;
}

}  // namespace armazem::rocks
