// Checks by lists that the archive has every object that the newest state needs. After a hole, the packer makes a new copy.
//
// Each step lists the new objects. Every half hour it lists all that the newest state needs, and once a day everything.
//
// Thread rule: one thread at a time; `note_pruning` on any.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>

#include "archive/inventory.h"
#include "archive/outbox.h"
#include "core/metrics.h"
#include "core/time.h"

namespace armazem::archive {

class Auditor {
 public:
  static constexpr std::chrono::milliseconds step_interval = std::chrono::minutes(1);

  // All must outlive it.
  Auditor(Bucket& bucket, Outbox& outbox, const TimeSource& time) : bucket_(bucket), outbox_(outbox), time_(time) {}

  // Only the archive's owner may call it.
  [[nodiscard]] Result<void> step();
  // It checks only the objects that were sent since the last step, so it is quick.
  [[nodiscard]] Result<void> check_new_objects();
  [[nodiscard]] Result<void> check_newest_state();
  void note_pruning() noexcept { ++prunings_; }

 private:
  [[nodiscard]] Result<void> check_from(std::uint64_t first);
  [[nodiscard]] Result<void> update_inventory();
  [[nodiscard]] Result<void> find_oldest_time();

  Bucket& bucket_;
  Outbox& outbox_;
  const TimeSource& time_;
  Inventory inventory_{sealed_bytes_min};
  std::uint64_t listed_until_ = outbox_.state().sent.number;
  MonotonicTime next_list_of_state_ = MonotonicTime::min();
  MonotonicTime next_list_of_all_ = MonotonicTime::min();
  std::atomic<std::uint64_t> prunings_{0};
  std::uint64_t known_prunings_ = 0;
  std::uint64_t known_lost_ = 0;
  bool knows_oldest_time_ = false;

  std::atomic<std::uint64_t> bytes_{0};
  std::atomic<std::uint64_t> oldest_ms_{0};
  Reading size_{"armazem_archive_size_bytes", "Size of the archive's objects, without versions that the bucket hides.",
                [this] { return static_cast<double>(bytes_); }};
  Reading oldest_{"armazem_archive_oldest_timestamp_seconds",
                  "Unix time of the oldest state that can be restored, or 0 while none is known.",
                  [this] { return static_cast<double>(oldest_ms_) / 1000; }};
};

}  // namespace armazem::archive
