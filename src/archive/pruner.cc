#include "archive/pruner.h"

#include "archive/search.h"

namespace armazem::archive {

Result<void> prune(Bucket& bucket, const Outbox& outbox, std::chrono::milliseconds keep, const std::stop_token& stop) {
  const Outbox::State state = outbox.state();
  const ObjectHead& sent = state.sent;
  const auto keep_ms = static_cast<std::uint64_t>(keep.count());
  if (!state.can_restore() || sent.age_ms < keep_ms) return {};
  // A server that was replaced may not know it yet.
  const FoundHead own = find_head(bucket, sent.number);
  if (!own) return fail(own.error());
  if (!*own || (*own)->hash != sent.hash) return {};

  const auto is_old = [&](const ObjectHead& head) { return head.age_ms <= sent.age_ms - keep_ms; };
  const FoundHead oldest_state = last_head_where(bucket, 1, sent.number, is_old);
  if (!oldest_state) return fail(oldest_state.error());
  if (!*oldest_state || (*oldest_state)->chain != sent.chain) return {};
  const std::uint64_t first_kept = (*oldest_state)->restore_from;  // In a gap, it is 0.

  for (std::uint64_t number = 1; number < first_kept && !stop.stop_requested(); ++number) {
    const FoundHead head = first_head(bucket, number, first_kept - 1);
    if (!head) return fail(head.error());
    if (!*head) break;
    number = (*head)->number;
    if ((*head)->chain != sent.chain) continue;
    if (Result<void> removed = bucket.remove(number); !removed) return removed;
  }
  return {};
}

}  // namespace armazem::archive
