// The base of a process: clocks, threads, its store and, in a cluster, cache and queue. tiers.cc is the only file
// that creates concrete adapters.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "app/settings.h"
#include "archive/second_copy.h"
#include "core/agreed_time.h"
#include "core/hybrid_clock.h"
#include "core/mutex.h"
#include "core/time.h"
#include "core/time_bounds.h"
#include "io/io_loop.h"
#include "monitoring/health.h"
#include "ports/bucket.h"
#include "ports/cache.h"
#include "ports/changes.h"
#include "ports/feed.h"
#include "ports/queue.h"
#include "ports/store.h"
#include "ports/store_maker.h"
#include "service/cache_generations.h"

namespace armazem {

// Passes the workers' replies on to the enqueuer, which is created after the publisher that receives them.
//
// Thread rule: any thread. When `set_target` returns, the former target is not called any more.
class ReplyRelay final : public ReplySink {
 public:
  void set_target(ReplySink* target) {
    const MutexLock lock(mutex_);
    target_ = target;
  }
  void on_replies(std::span<const Reply> replies) override {
    const MutexLock lock(mutex_);
    if (target_ != nullptr) target_->on_replies(replies);
  }
  void on_replies_lost() override {
    const MutexLock lock(mutex_);
    if (target_ != nullptr) target_->on_replies_lost();
  }

 private:
  Mutex mutex_;
  ReplySink* target_ GUARDED_BY(mutex_) = nullptr;
};

// Needed to open the tiers, and outlives them.
struct Runtime {
  Runtime(const Settings& settings, const std::string& thread_name)
      : time(machine, settings.test_clock_offset),
        bounds(machine, settings.test_clock_offset),
        clock(time, settings.store == StoreKind::sql ? &bounds : nullptr),
        loops(thread_name, settings.server.threads) {}
  const SystemTime machine;
  AgreedTime time;
  TimeBounds bounds;
  HybridClock clock;
  io::LoopGroup loops;
  ReplyRelay replies;
};

// Closed from the last member to the first.
struct Tiers {
  std::unique_ptr<Store> store;
  ChangeLog* changes = nullptr;  // of the store
  Feed* feed = nullptr;  // It belongs to the store, too.
  Executor* write_executor = nullptr;  // where group commit runs best
  std::function<std::uint64_t()> kept_free_bytes;  // Only the embedded store has these two.
  KeyLedger* ledger = nullptr;
  std::unique_ptr<archive::SecondCopy> archiver;  // It is null if the data directory has no archive.
  std::unique_ptr<Cache> cache;  // may be null
  std::unique_ptr<QueuePublisher> publisher;  // may be null
  std::unique_ptr<QueueConsumer> consumer;  // only of a worker
};

// For `armazem serve`. An unavailable tier of a cluster is not an error: readiness reports it, and it is tried again.
[[nodiscard]] Result<Tiers> open_for_server(const Settings& settings, Runtime& runtime);
// For `armazem worker`: needs a shared store and a queue.
[[nodiscard]] Result<Tiers> open_for_worker(const Settings& settings, Runtime& runtime);
// The checks behind /health/ready. Tiers with a cache need its `generations`.
[[nodiscard]] std::vector<HealthCheck> health_checks(const Tiers& tiers, const CacheGenerations* generations);

// For `armazem redis-server`, before it serves. `settings` must outlive the result.
[[nodiscard]] StoreMaker embedded_store_maker(const Settings& settings);

// Opens --archive. With `retries`, its calls wait through a short outage, so that a long restore survives one.
[[nodiscard]] Result<std::unique_ptr<Bucket>> open_archive(const Settings& settings, bool retries);
// Returns a name for where the URL leads, with its endpoint or machine. It does not touch the archive.
[[nodiscard]] std::string place_of_archive(const Settings& settings);
// Opens the outbox of a data directory, and creates it if necessary.
[[nodiscard]] Result<std::unique_ptr<Bucket>> open_outbox(const std::string& data);
[[nodiscard]] bool has_outbox(const std::string& data);

// For `armazem migrate` and `armazem backup`. Both print their results.
[[nodiscard]] Result<void> migrate(const Settings& settings);
[[nodiscard]] Result<void> back_up_data(const Settings& settings, const std::string& to);
// For `armazem deadletters`.
[[nodiscard]] Result<std::unique_ptr<DeadLetterBox>> open_dead_letters(const Settings& settings);

}  // namespace armazem
