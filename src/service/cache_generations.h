// Which generation of the cache this process may use (docs/design/tiers.md#the-cache).
//
// One record of the store names the generation: a number, and the nodes that serve it or "off". Each process reads it
// several times a second. It trusts a generation from one lease after it first saw it, until one lease after it last
// began a read that showed it. So no two processes ever trust different generations at the same moment.
//
// A process turns the cache off when a writer could not update it. It starts a new generation when it sees healthy
// nodes other than those of the record. Both are compare-and-set writes, and neither is needed for right answers: a
// writer simply waits until one has happened.
//
// Thread rule: `run` on one executor, the rest on any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <deque>
#include <optional>

#include "core/metrics.h"
#include "core/mutex.h"
#include "service/generation_record.h"
#include "service/op_ids.h"

namespace armazem {

struct GenerationOptions {
  // All processes of a store must use the same lease, so it is no setting.
  std::chrono::milliseconds lease{2'000};
  std::chrono::milliseconds poll_interval{200};
  // Each fault delays writes by a lease. So a cache that fails again soon stays off twice as long each time.
  std::chrono::milliseconds off_time_min{2'000};
  std::chrono::milliseconds off_time_max{32'000};
  std::chrono::milliseconds steady_after{30'000};  // A fault after this time counts as the first again.
};

class CacheGenerations {
 public:
  // All must outlive it. Without a `cache`, this process can still turn off that of the others.
  CacheGenerations(Store& store, const Cache* cache, const TimeSource& time, OpIdSource& ops,
                   GenerationOptions options = {}) noexcept
      : store_(store), cache_(cache), time_(time), ops_(ops), options_(options) {}

  // Reads the record again and again, until `stop`.
  Task<void> run();
  void stop() noexcept { stops_ = true; }
  // Ends when a generation is trusted, or when the store does not answer. It waits a little longer for one that is on.
  Task<void> wait_for_trust() const;

  [[nodiscard]] std::optional<CacheGeneration> trusted() const;
  // Returns the generation that the last successful read has shown, however long ago that was.
  [[nodiscard]] CacheGeneration last_seen() const;
  // Asks for the cache to be turned off, if it still has this generation.
  void report_failure(CacheGeneration generation) noexcept { failed_number_ = generation.number; }

  // Returns true if the last read of the record has failed.
  [[nodiscard]] bool store_is_away() const noexcept { return store_is_away_; }
  // It is ok while reads come from the cache. It needs a `cache`.
  [[nodiscard]] TierHealth health() const;

 private:
  struct Seen {
    GenerationRecord record;
    MonotonicTime first_at;
    MonotonicTime trusted_from;
    MonotonicTime trusted_until;
  };

  Seen note(const GenerationRecord& record, MonotonicTime asked);
  [[nodiscard]] std::optional<GenerationRecord> successor_of(const Seen& seen);
  [[nodiscard]] MonotonicClock::duration age_of(const Seen& seen) const noexcept;
  Task<void> replace(Version replaced, GenerationRecord next);
  [[nodiscard]] bool is_in_use() const { return cache_ != nullptr && trusted().value_or(CacheGeneration()).is_on(); }

  Store& store_;
  const Cache* const cache_;
  const TimeSource& time_;
  OpIdSource& ops_;
  const GenerationOptions options_;
  std::atomic<bool> stops_{false};
  std::atomic<bool> store_is_away_{false};
  std::atomic<std::uint64_t> failed_number_{0};

  mutable Mutex mutex_;
  std::deque<Seen> seen_ GUARDED_BY(mutex_);  // The newest comes last, and stays when its trust has ended.

  Counters<2> changes_{"armazem_cache_generations_total",
                       "Generations of the cache that this process has tried to start.",
                       "state",
                       {"off", "on"}};
  Reading off_{"armazem_cache_off", "1 while this process has a cache, but reads only from the store.",
               [this] { return cache_ != nullptr && !is_in_use() ? 1.0 : 0.0; }};
};

}  // namespace armazem
