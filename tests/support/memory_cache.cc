#include "support/memory_cache.h"

#include <algorithm>
#include <utility>

namespace armazem {

std::optional<Error> MemoryCache::refusal(CacheGeneration generation, Deadline deadline) const {
  if (broken_) return broken_;
  if (deadline.expired(time_.now())) return Error{ErrorCode::deadline_exceeded, "the cache was not asked in time"};
  if (generation.layout != layout_) return Error{ErrorCode::unavailable, "the nodes are not those of the generation"};
  return std::nullopt;
}

MemoryCache::Slot* MemoryCache::find(CacheGeneration generation, const Key& key) {
  const auto found = slots_.find(key);
  if (found == slots_.end()) return nullptr;
  Slot& slot = found->second;
  return slot.ends > time_.now() && slot.generation == generation.number ? &slot : nullptr;
}

bool MemoryCache::store(Slot& slot, const Record& record, MonotonicTime since, std::uint64_t since_wall_ms) const {
  MonotonicTime ends = since + options_.ttl;
  const std::uint64_t now_ms = time_.wall_ms();
  if (record.expires_at_ms && record.live_at(now_ms)) {
    const auto left = std::min(*record.expires_at_ms - now_ms, static_cast<std::uint64_t>(options_.ttl.count()));
    ends = std::min(ends, time_.now() + std::chrono::milliseconds(left));
  }
  if (record.value.bytes.size() > options_.entry_bytes_max || ends <= time_.now()) return false;
  slot = {std::nullopt, record, slot.generation, since_wall_ms, since, ends};
  slot.record.history = {};
  return true;
}

std::uint64_t MemoryCache::layout() const {
  const MutexLock lock(mutex_);
  return broken_ ? 0 : layout_;
}

Task<Result<CacheLookup>> MemoryCache::get(CacheGeneration generation, const Key& key, OnMiss on_miss,
                                           Deadline deadline) {
  using Answer = Task<Result<CacheLookup>>;
  const MutexLock lock(mutex_);
  if (auto refused = refusal(generation, deadline)) return Answer(Result<CacheLookup>(fail(std::move(*refused))));
  CacheLookup lookup;
  const Slot* const slot = find(generation, key);
  const std::uint64_t now_ms = time_.wall_ms();
  if (slot != nullptr && !slot->token) {
    lookup.record = slot->record;
    lookup.age_ms = now_ms - std::min(now_ms, slot->since_wall_ms);
  } else if (slot == nullptr && on_miss == OnMiss::take_token) {
    lookup.token = FillToken{++last_token_};
    const MonotonicTime now = time_.now();
    slots_.insert_or_assign(key, Slot{lookup.token, {}, generation.number, now_ms, now, now + options_.token_ttl});
  }
  return Answer(Result<CacheLookup>(std::move(lookup)));
}

Task<Result<bool>> MemoryCache::fill(CacheGeneration generation, const Key& key, const std::optional<Record>& record,
                                     FillToken token, Deadline deadline) {
  using Answer = Task<Result<bool>>;
  const MutexLock lock(mutex_);
  if (auto refused = refusal(generation, deadline)) return Answer(Result<bool>(fail(std::move(*refused))));
  Slot* const slot = find(generation, key);
  const bool is_held = slot != nullptr && slot->token && slot->token->bits == token.bits;
  Record absent;
  absent.tombstone = true;
  return Answer(Result<bool>(is_held && store(*slot, record.value_or(absent), slot->since, slot->since_wall_ms)));
}

Task<Result<void>> MemoryCache::write(CacheGeneration generation, std::span<const CacheWrite> writes,
                                      Deadline deadline) {
  using Answer = Task<Result<void>>;
  const MutexLock lock(mutex_);
  if (auto refused = refusal(generation, deadline)) return Answer(Result<void>(fail(std::move(*refused))));
  for (const CacheWrite& one : writes) write_one(generation, one);
  return Answer(Result<void>());
}

void MemoryCache::write_one(CacheGeneration generation, const CacheWrite& write) {
  Slot* const slot = find(generation, write.key);
  if (slot != nullptr && !slot->token && write.record) {
    if (slot->record.version >= write.record->version) return;
    const MonotonicTime now = time_.now();
    const std::uint64_t wall_ms = time_.wall_ms();
    const auto age_ms = static_cast<std::uint64_t>(write.age(now).count());
    if (store(*slot, *write.record, std::min(now, write.since), wall_ms - std::min(wall_ms, age_ms))) return;
  }
  slots_.erase(write.key);
}

TierHealth MemoryCache::health() const {
  const MutexLock lock(mutex_);
  if (broken_) return {false, broken_->message};
  return {true, "memory"};
}

void MemoryCache::break_down(Error error) {
  const MutexLock lock(mutex_);
  broken_ = std::move(error);
}

void MemoryCache::recover() {
  const MutexLock lock(mutex_);
  broken_.reset();
}

void MemoryCache::evict(const Key& key) {
  const MutexLock lock(mutex_);
  slots_.erase(key);
}

void MemoryCache::fail_over() {
  const MutexLock lock(mutex_);
  ++layout_;
}

}  // namespace armazem
