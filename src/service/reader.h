// Reads, at four levels (docs/cluster/applications.md):
//
//   cached   from the trusted generation of the cache, else from the store; never older than an acknowledged write
//   stale    also from a cache that cannot be trusted now; no older than the cache's time to live
//   session  never older than a version that the client has seen
//   strong   linearizable: from the store; an older cache entry is replaced before the answer
//
// Without a cache every read is strong. The cache never fails a read: when it cannot answer, the store does. A read
// never joins another one that is under way, because that one may have begun before an acknowledged write.
//
// Thread rule: any thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "core/metrics.h"
#include "core/time.h"
#include "ports/store.h"
#include "service/trusted_cache.h"

namespace armazem {

class QueueBarrier;

struct ReadRequest {
  bool strong = false;
  Version at_least = {};  // session level; nil: any
  std::optional<std::chrono::seconds> max_stale = {};  // The stale level accepts an entry of this age.
};

struct ReadAnswer {
  std::optional<Record> record;  // live; nullopt: absent, deleted or expired. From the cache: without its history
  bool from_cache = false;
  std::uint64_t age_ms = 0;  // from the cache: since it was read from, or written to, the store
};

struct ReaderOptions {
  std::chrono::milliseconds cache_timeout{100};
  // A session read of a version that is still on its way through the queue waits for this time at most.
  std::chrono::milliseconds session_wait{2'000};
  std::chrono::milliseconds session_poll{20};
  // False without a queue: whatever was answered is in the store, so nothing has to be waited for.
  bool writes_may_be_pending = false;
  // A key without a record satisfies a token older than this: what it named has been purged, not delayed.
  std::chrono::milliseconds retention = limits::retention_default;
  std::chrono::milliseconds failover_wait{0};  // A read waits this long for a store that is unavailable.
};

class Reader {
 public:
  // All must outlive the reader; `cache` may be null.
  Reader(Store& store, TrustedCache* cache, const TimeSource& time, ReaderOptions options = {}) noexcept
      : store_(store),
        cache_(cache != nullptr && cache->cache() != nullptr ? cache : nullptr),
        time_(time),
        options_(options) {}

  // The task is ready, without a coroutine frame, when there is no cache and the store has the record in memory. `key`
  // must stay alive until the task has ended. Errors are the store's; not_yet_visible: session level, the version has
  // not arrived in time.
  Task<Result<ReadAnswer>> read(const Key& key, ReadRequest request, Deadline deadline);

  // For a write that depends on what is stored: waits until the write that was answered with `token` has left the
  // queue. It was a write of one of `keys`, which are without values and stay alive until the task has ended. Where
  // the records of several keys cannot tell, `barrier` does.
  Task<Result<void>> wait_for(std::span<const DeclaredKey> keys, Version token, Deadline deadline,
                              QueueBarrier* barrier = nullptr);

 private:
  using Found = Result<std::optional<Record>>;

  Task<Result<ReadAnswer>> read_through_failover(const Key& key, ReadRequest request, Deadline deadline);
  Task<Result<ReadAnswer>> read_once(const Key& key, const ReadRequest& request, Deadline deadline);
  Task<Result<ReadAnswer>> finish(const Key& key, Task<Found> pending, Deadline deadline);
  Task<Result<ReadAnswer>> strong_answer(const Key& key, Found&& found, Deadline deadline);
  Task<Result<ReadAnswer>> confirm_expiry(const Key& key, Deadline deadline);
  Task<Result<ReadAnswer>> read_cached(const Key& key, ReadRequest request, Deadline deadline);
  // Only if the cache has an entry that is new enough.
  std::optional<ReadAnswer> answer_from(Result<CacheLookup>& looked_up, const Version& at_least);
  Task<Result<ReadAnswer>> read_strong(const Key& key, ReadRequest request, Deadline deadline);
  // Looks at the store until the record is new enough; an older cache entry is replaced.
  Task<Found> read_at_least(const Key& key, Version at_least, Deadline deadline);
  Task<void> fill(CacheGeneration generation, const Key& key, const std::optional<Record>& record, FillToken token,
                  Deadline deadline);
  Task<void> repair(const Key& key, const std::optional<Record>& record, MonotonicTime since, Deadline deadline);
  [[nodiscard]] Result<ReadAnswer> live_only(Found&& found) const;
  [[nodiscard]] bool new_enough(const std::optional<Record>& record, const Version& at_least) const noexcept;
  [[nodiscard]] bool is_live(const Record& record) const noexcept;
  [[nodiscard]] Deadline cache_deadline(Deadline deadline) const noexcept;

  Store& store_;
  TrustedCache* const cache_;  // It is null unless this process has a cache.
  const TimeSource& time_;
  const ReaderOptions options_;

  enum Lookup : std::uint8_t { hit, negative_hit, miss, stale, error };
  Counters<5> lookups_{"armazem_cache_lookups_total",
                       "Reads that asked the cache, by its answer; failed fills count as errors.",
                       "result",
                       {"hit", "negative-hit", "miss", "too-old-for-session", "error"}};
  Counters<2> fills_{"armazem_cache_fills_total",
                     "Entries offered to the cache after a read of the store.",
                     "result",
                     {"refused", "stored"}};
  Counter reads_{"armazem_reader_store_reads_total", "Reads of the store after a miss of the cache."};
  Counter not_yet_visible_{"armazem_reader_not_yet_visible_total", "Reads whose version did not arrive in time."};
};

}  // namespace armazem
