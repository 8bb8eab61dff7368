// Cache: a fast copy of records for reads. Adapters: Redis Cluster, memory (tests, simulation).
//
// Every call names a generation (service/cache_generations.h). It reaches only the nodes of that generation, and treats
// the entries of other generations as absent.
//
// Only a reader creates an entry, with the fill token that it got at its miss. Every write of the key destroys that
// token, so a slow reader cannot bring an old record back (Nishtala et al., 'Scaling Memcache at Facebook', NSDI 2013).
// An entry is only ever replaced by a newer one, and has a hard time to live.
//
// Thread rule: every method may be called from any executor; a returned task resumes its awaiter on the awaiter's own
// executor. References and spans must stay alive until the task has ended.
// Errors: unavailable (down, or not the nodes of the generation), overloaded, deadline_exceeded.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "async/task.h"
#include "core/key.h"
#include "core/record.h"
#include "core/result.h"
#include "core/time.h"
#include "ports/health.h"

namespace armazem {

struct CacheGeneration {
  std::uint64_t number = 0;  // No two generations have the same one.
  std::uint64_t layout = 0;  // It is the Cache::layout of the nodes that serve it, or 0 if the cache is off.

  [[nodiscard]] bool is_on() const noexcept { return layout != 0; }
  friend bool operator==(const CacheGeneration&, const CacheGeneration&) = default;
};

// The right to fill one key after a miss. Opaque to callers.
struct FillToken {
  std::uint64_t bits = 0;
};

enum class OnMiss : std::uint8_t { take_token, change_nothing };

struct CacheLookup {
  // A hit: the record with an empty history. A tombstone says that the key is known to be absent; its version is the
  // delete's, or nil when there was no record at all. The record may have expired: the caller checks.
  std::optional<Record> record;
  // With a hit: since before the record was written to the store, or since the token of its fill, which is before it
  // was read.
  std::uint64_t age_ms = 0;
  // A miss with the right to fill. A reader gets none while another one is loading this key.
  std::optional<FillToken> token;
};

// Afterwards the cache holds neither a fill token of the key nor an entry that is older than the record.
struct CacheWrite {
  Key key;
  // It replaces an older entry of the generation, and creates none. Its history is ignored. Without a record, any
  // entry is removed.
  std::optional<Record> record = {};
  // A moment at which nothing newer than this record had been acknowledged: before it was written to the store, or
  // before it was read there. The entry's time to live begins then, even if the cache learns of it late; the default
  // is now.
  MonotonicTime since = MonotonicTime::max();

  [[nodiscard]] std::chrono::milliseconds age(MonotonicTime now) const noexcept {
    return since >= now ? std::chrono::milliseconds(0) : std::chrono::ceil<std::chrono::milliseconds>(now - since);
  }
};

class Cache {
 public:
  virtual ~Cache() = default;

  // Returns a digest of the nodes that serve the keys now, or 0 unless all of them are healthy. It changes whenever a
  // key could meet an older state, as after a failover. It is cheap, and never waits.
  [[nodiscard]] virtual std::uint64_t layout() const = 0;

  // A hit costs one round trip.
  virtual Task<Result<CacheLookup>> get(CacheGeneration generation, const Key& key, OnMiss on_miss,
                                        Deadline deadline) = 0;

  // Stores what was read from the store after `token` was granted; nullopt: there is no record. False: the token had
  // been destroyed or had run out, or the record may not be cached (too large); nothing was changed.
  virtual Task<Result<bool>> fill(CacheGeneration generation, const Key& key, const std::optional<Record>& record,
                                  FillToken token, Deadline deadline) = 0;

  // Writes of one key may repeat. After an error any of them may have happened, or may still happen.
  virtual Task<Result<void>> write(CacheGeneration generation, std::span<const CacheWrite> writes,
                                   Deadline deadline) = 0;

  // Ok when all shards can be reached. Cheap; never waits.
  [[nodiscard]] virtual TierHealth health() const = 0;
};

}  // namespace armazem
