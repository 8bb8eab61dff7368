// Reads, at three levels (docs/cluster/applications.md):
//
//   cached   a cache hit, else the store; no older than the cache's time to live
//   session  never older than a version that the client has seen
//   strong   linearizable: from the store; an older cache entry is replaced before the answer
//
// Without a cache every read is strong. The cache never fails a read: when it cannot answer, the store does; when the
// store cannot, cached keys are still served at the cached level.
//
// Thread rule: any thread.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "async/event.h"
#include "async/semaphore.h"
#include "core/metrics.h"
#include "core/mutex.h"
#include "core/time.h"
#include "ports/cache.h"
#include "ports/store.h"

namespace armazem {

class QueueBarrier;

struct ReadRequest {
  bool strong = false;
  Version at_least;  // session level; nil: any
};

struct ReadAnswer {
  std::optional<Record> record;  // live; nullopt: absent, deleted or expired. From the cache: without its history
  bool from_cache = false;
  std::uint64_t age_ms = 0;  // from the cache: since it was read from, or written to, the store
};

struct ReaderOptions {
  std::chrono::milliseconds cache_timeout{100};
  std::chrono::milliseconds cache_timeout_without_store{1'000};
  // Misses that may be at the store at once; beyond, a read is refused. Protects the store when the whole cache is
  // lost.
  std::size_t store_reads_max = 2'048;
  // A session read of a version that is still on its way through the queue waits for this time at most.
  std::chrono::milliseconds session_wait{2'000};
  std::chrono::milliseconds session_poll{20};
  // False without a queue: whatever was answered is in the store, so nothing has to be waited for.
  bool writes_may_be_pending = false;
  // A key without a record satisfies a token older than this: what it named has been purged, not delayed.
  std::chrono::milliseconds retention = limits::retention_default;
};

// Readers that miss the same key at the same time share one read of the store. Only for reads that may be as old as
// the one they join, because that one may have begun earlier.
//
// Thread rule: any thread.
class SharedReads {
 public:
  using Found = Result<std::optional<Record>>;

  // Runs `load` (a callable that returns Task<Found>), or waits for one of the same key that is in progress.
  template <class Load>
  Task<Found> run(const Key& key, Load load) {
    OneShot<Found> shared;
    if (joins(key, shared)) {
      co_return co_await shared.value();
    }
    Found found = fail(ErrorCode::internal, "the read that was joined ended without an answer");
    try {
      found = co_await load();
    } catch (...) {
      finish(key, found);
      throw;
    }
    finish(key, found);
    co_return found;
  }

 private:
  struct Shard {
    Mutex mutex;
    std::unordered_map<std::string, std::vector<OneShot<Found>*>> reads GUARDED_BY(mutex);  // and who shares them
  };
  Shard& shard_of(const Key& key) noexcept { return shards_[std::hash<std::string>{}(key.text()) % shards_.size()]; }
  [[nodiscard]] bool joins(const Key& key, OneShot<Found>& shared);
  void finish(const Key& key, const Found& found);

  std::array<Shard, 16> shards_;
};

class Reader {
 public:
  // All must outlive the reader; `cache` may be null.
  Reader(Store& store, Cache* cache, const TimeSource& time, ReaderOptions options = {}) noexcept
      : store_(store), cache_(cache), time_(time), options_(options), store_reads_(options.store_reads_max) {}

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

  Task<Result<ReadAnswer>> finish(const Key& key, Task<Found> pending, Deadline deadline);
  Task<Result<ReadAnswer>> strong_answer(const Key& key, Found&& found, Deadline deadline);
  Task<Result<ReadAnswer>> confirm_expiry(const Key& key, Deadline deadline);
  Task<Result<ReadAnswer>> read_cached(const Key& key, ReadRequest request, Deadline deadline);
  // Only if the cache has an entry that is new enough.
  std::optional<ReadAnswer> answer_from(Result<CacheLookup>& looked_up, const Version& at_least);
  Task<Result<ReadAnswer>> read_strong(const Key& key, ReadRequest request, Deadline deadline);
  // Looks at the store until the record is new enough; an older cache entry is replaced.
  Task<Found> read_at_least(const Key& key, Version at_least, Deadline deadline);
  Task<Found> load(const Key& key, std::optional<Lease> lease, Deadline deadline);
  Task<Found> read_store(const Key& key, Deadline deadline);
  Task<void> repair(const Key& key, const std::optional<Record>& record, MonotonicTime since, Deadline deadline);
  [[nodiscard]] Result<ReadAnswer> live_only(Found&& found) const;
  [[nodiscard]] bool new_enough(const std::optional<Record>& record, const Version& at_least) const noexcept;
  [[nodiscard]] bool is_live(const Record& record) const noexcept;
  [[nodiscard]] Deadline cache_deadline(Deadline deadline) const noexcept;

  Store& store_;
  Cache* const cache_;
  const TimeSource& time_;
  const ReaderOptions options_;
  SharedReads shared_;
  Semaphore store_reads_;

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
  Counter refused_{"armazem_reader_refused_total", "Reads refused because too many were at the store."};
  Counter not_yet_visible_{"armazem_reader_not_yet_visible_total", "Reads whose version did not arrive in time."};
};

}  // namespace armazem
