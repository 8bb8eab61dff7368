// Cache in a std::map, for tests: the port's contract in its plainest form, and the ways in which a real one fails, on
// command.
//
// Every task is ready when it is returned. Thread rule: any thread, one mutex.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>

#include "core/mutex.h"
#include "core/time.h"
#include "ports/cache.h"

namespace armazem {

struct MemoryCacheOptions {
  std::chrono::milliseconds ttl{60'000};
  std::chrono::milliseconds token_ttl{2'000};
  std::size_t entry_bytes_max = std::size_t{1} << 20;  // larger records are not cached
};

class MemoryCache final : public Cache {
 public:
  // `time` serves deadlines, times to live and expiry; it must outlive the cache.
  explicit MemoryCache(const TimeSource& time, MemoryCacheOptions options = {}) : time_(time), options_(options) {}

  [[nodiscard]] std::uint64_t layout() const override;
  Task<Result<CacheLookup>> get(CacheGeneration generation, const Key& key, OnMiss on_miss, Deadline deadline) override;
  Task<Result<bool>> fill(CacheGeneration generation, const Key& key, const std::optional<Record>& record,
                          FillToken token, Deadline deadline) override;
  Task<Result<void>> write(CacheGeneration generation, std::span<const CacheWrite> writes, Deadline deadline) override;
  [[nodiscard]] TierHealth health() const override;

  // From now on every call ends with `error` and does nothing, until `recover`. The entries stay.
  void break_down(Error error);
  void recover();
  // Takes away whatever stands there, token or entry, as a full cache does.
  void evict(const Key& key);
  // A replica with the same entries takes over, so the layout changes.
  void fail_over();

 private:
  struct Slot {
    std::optional<FillToken> token;  // else an entry
    Record record;
    std::uint64_t generation = 0;
    std::uint64_t since_wall_ms = 0;
    MonotonicTime since{};
    MonotonicTime ends{};
  };

  [[nodiscard]] std::optional<Error> refusal(CacheGeneration generation, Deadline deadline) const REQUIRES(mutex_);
  // Returns what belongs to this generation and has not run out.
  Slot* find(CacheGeneration generation, const Key& key) REQUIRES(mutex_);
  // Makes the slot an entry. Returns false, and changes nothing, if that would be too large or have ended already.
  [[nodiscard]] bool store(Slot& slot, const Record& record, MonotonicTime since, std::uint64_t since_wall_ms) const;
  void write_one(CacheGeneration generation, const CacheWrite& write) REQUIRES(mutex_);

  const TimeSource& time_;
  const MemoryCacheOptions options_;
  mutable Mutex mutex_;
  std::map<Key, Slot> slots_ GUARDED_BY(mutex_);
  std::uint64_t layout_ GUARDED_BY(mutex_) = 1;
  std::uint64_t last_token_ GUARDED_BY(mutex_) = 0;
  std::optional<Error> broken_ GUARDED_BY(mutex_);
};

}  // namespace armazem
