// What happened in runs, counted: a simulation that never gets to where it is dangerous shows nothing.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace armazem::sim {

enum class Seen : std::uint8_t {
  // operations of clients, by their end
  operations, writes_acknowledged, writes_accepted, writes_failed, writes_unknown, conditions_failed, replays_answered,
  reads_strong, reads_session, reads_cached, reads_stale, cache_hits, retries,
  // faults
  crash_api, crash_worker, pause_api, pause_worker, clock_step, clock_far,
  store_outage, store_hang, store_slow, store_conflicts, store_fails, store_refused, store_answer_lost, store_request_lost, store_late_commit,
  cache_outage, cache_pause, cache_failover, cache_old_primary, cache_restart, cache_eviction, cache_slow, cache_answer_lost,
  queue_blocked, queue_connection_lost, queue_failover, queue_nack, queue_unroutable, queue_confirm_lost,
  queue_publish_lost, queue_reply_lost, queue_duplicate, queue_reordered, queue_slow, client_answer_lost,
  // paths of ours
  restamped, superseded, indeterminate, already_applied, too_old, set_aside, redelivered, released, overtaken,
  turned_away, batched, token_granted, token_refused, token_lost, filled,
  cache_updated, other_generation, cache_turned_off, history_dropped, purged, not_yet_visible, too_far_ahead,
  // of errands
  transfers, snapshots, adds, locks_held, pairs_won, receipts_answered, commit_found, commit_repeated, applied_after_edit,
  elements_moved, elements_audited, collections_rebuilt, void_passes, postponed_after_misses, pages_swept,
  // of the order of accepted writes
  order_judged, store_clock_step, future_token, started_without_store,
  // of jobs
  jobs_added, jobs_delivered, jobs_repeated, jobs_given_back, pops_unanswered, waiters_served, messages_received, feed_losses,
  count
};

inline constexpr std::size_t seen_count = static_cast<std::size_t>(Seen::count);

inline constexpr std::array<std::string_view, seen_count> seen_names{
    "operations", "writes acknowledged", "writes accepted (202)", "writes failed (503, 400)", "writes unknown", "conditions failed (412)", "answered as replayed",
    "strong reads", "session reads", "cached reads", "reads with max-stale", "cache hits", "retries with an idempotency key",
    "crash: api", "crash: worker", "pause: api", "pause: worker", "clock: step", "clock: far future or past",
    "store: outage", "store: hangs", "store: slow", "store: conflicts", "store: fails with unlisted errors", "store: refuses a value", "store: committed, answer lost", "store: request lost", "store: commits after the deadline",
    "cache: outage", "cache: pause", "cache: failover", "cache: old primary still served", "cache: restart empty", "cache: eviction", "cache: slow", "cache: answer lost",
    "queue: blocked", "queue: connection lost", "queue: failover", "queue: nack", "queue: unroutable", "queue: confirm lost",
    "queue: publish lost", "queue: reply lost", "queue: delivered twice", "queue: reordered", "queue: slow", "client: answer lost",
    "stamped again", "superseded", "indeterminate", "already applied", "too old", "set aside", "redelivered", "all given back", "overtaken by later messages",
    "turned away from the queue", "batches of several", "fill token granted", "fill token held by another", "token lost before the fill", "filled",
    "cache entry updated", "entry of another generation", "cache turned off", "history dropped entries", "purged", "not yet visible", "token too far ahead",
    "transfers", "snapshots of all accounts", "adds", "locks held", "pairs won", "answered by a receipt",
    "lost commit: found", "lost commit: run again", "queued write applied after an edit",
    "elements moved", "elements audited", "collections rebuilt", "void passes", "batches cut short after misses", "dropped pages swept",
    "runs whose order of 202s is judged", "the store's clock steps", "tokens from the future", "API started without the store",
    "jobs added", "jobs delivered", "jobs delivered again after a crash", "jobs whose worker was gone", "pops with an unknown outcome",
    "jobs for workers that waited", "messages received", "feed: position lost"};
static_assert(!seen_names.back().empty(), "one name each");

class Coverage {
 public:
  void add(Seen what, std::uint64_t times = 1) noexcept { counts_[static_cast<std::size_t>(what)] += times; }
  void add(const Coverage& other) noexcept {
    for (std::size_t i = 0; i < seen_count; ++i) counts_[i] += other.counts_[i];
  }
  [[nodiscard]] std::uint64_t operator[](Seen what) const noexcept { return counts_[static_cast<std::size_t>(what)]; }

 private:
  std::array<std::uint64_t, seen_count> counts_{};
};

}  // namespace armazem::sim
