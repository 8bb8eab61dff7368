// The rules for a store that syncs its own disk (docs/design/writes.md): when the next batch is decided during the
// sync, and when it waits for more writes.
//
// Thread rule: the executor of the group commit.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

namespace armazem {

enum class CommitPipeline : std::uint8_t { off, automatic, always };

// A disk whose syncs take longer than this counts as slow.
inline constexpr std::chrono::milliseconds slow_sync_time{1};

// What the rules know of a batch.
struct BatchOutline {
  std::size_t callers = 0;
  std::size_t keys = 0;
  bool has_pipeline = false;  // See Transaction::is_pipelined.
  bool has_sent_ahead = false;  // See Transaction::is_sent_ahead.
  bool has_pop = false;  // See Transaction::may_pop.
};

// Handing a batch to another thread only pays while clients send more without waiting for their answers.
// Two weaker signs count only on a slow disk, because the hand-over costs a tenth more CPU time: a large batch of several
// clients, and a pipeline that arrives in pieces, as those of Sidekiq do.
class PipelineRule {
 public:
  explicit PipelineRule(CommitPipeline setting) noexcept : setting_(setting) {}

  // Call it once for each batch. A pop must stay undecided while an earlier sync stalls, because its client may time out.
  [[nodiscard]] bool defers(const BatchOutline& batch, std::chrono::nanoseconds sync_time) noexcept {
    if (batch.has_pop) return false;
    if (setting_ != CommitPipeline::automatic) return setting_ == CommitPipeline::always;
    const bool is_crowded = batch.callers > 1 && batch.keys >= crowded_keys_min;
    const bool pays = batch.has_pipeline || (sync_time > slow_sync_time && (is_crowded || batch.has_sent_ahead));
    batches_left_ = pays ? batches_after_sign : std::max(batches_left_ - 1, 0);
    return batches_left_ > 0;
  }

 private:
  static constexpr std::size_t crowded_keys_min = 128;
  static constexpr int batches_after_sign = 64;

  const CommitPipeline setting_;
  int batches_left_ = 0;
};

// No batch begins behind one that has waited this long for its sync. A write that is decided takes effect even if its
// client gives up, whereas one that waits in line can be withdrawn. Usually a batch waits for two syncs at most.
[[nodiscard]] constexpr std::chrono::nanoseconds stall_time(std::chrono::nanoseconds usual_sync_time) noexcept {
  return std::clamp<std::chrono::nanoseconds>(3 * usual_sync_time, std::chrono::milliseconds(2),
                                              std::chrono::milliseconds(50));
}

// A client that waits for each answer returns just after the next sync has begun, and so gets only every second one. On
// a slow disk, it pays to wait for such clients. Those that arrive at random would only be delayed, so the rule rests
// when its waits are in vain.
class ReturnRule {
 public:
  // `callers` counts those that were just answered, and those that wait already. Returns zero for no wait.
  [[nodiscard]] std::chrono::nanoseconds wait_for(std::size_t callers, std::chrono::nanoseconds sync_time) noexcept {
    if (callers < 2 || callers > callers_max || sync_time <= slow_sync_time) return {};
    if (rest_left_ == 0) return std::min<std::chrono::nanoseconds>(sync_time / 2, wait_max);
    --rest_left_;
    return {};
  }

  // Call it after each wait.
  void note(bool have_all_come) noexcept {
    credit_ = std::min(credit_max, credit_ + (have_all_come ? 1 : -cost_of_vain_wait));
    if (credit_ >= 0) return;
    credit_ = 0;
    rest_left_ = rested_batches;
  }

 private:
  static constexpr std::size_t callers_max = 16;
  static constexpr std::chrono::milliseconds wait_max{2};
  static constexpr int credit_max = 24;
  static constexpr int cost_of_vain_wait = 3;
  static constexpr int rested_batches = 48;

  int credit_ = 0;
  int rest_left_ = 0;
};

}  // namespace armazem
