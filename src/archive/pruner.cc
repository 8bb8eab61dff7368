#include "archive/pruner.h"

#include <algorithm>
#include <ranges>

#include "archive/inventory.h"
#include "archive/search.h"
#include "core/calendar.h"
#include "io/log.h"

namespace armazem::archive {
namespace {

// A server that was replaced may not know it yet.
Result<bool> ends_with_own_object(Bucket& bucket, const Outbox& outbox, std::uint64_t oldest, const ObjectHead& sent) {
  const FoundHead own = find_head(bucket, sent.number);
  if (!own) return fail(own.error());
  if (!*own) {
    if (outbox.state().lost != sent.number) return false;  // The sender has not examined the loss yet.
    const FoundHead end = last_head(bucket, oldest, object_number_max);
    if (!end) return fail(end.error());
    return *end && (*end)->number < sent.number && (*end)->site == sent.site && (*end)->writer == sent.writer;
  }
  if ((*own)->hash != sent.hash) return false;
  const FoundHead next = find_head(bucket, sent.number + 1);
  if (!next) return fail(next.error());
  return !*next || outbox.holds(**next).value_or(false) || outbox.state().sent.number > sent.number;
}

// Returns the last state up to the object `last` that has all its objects. After a loss, only lists can tell.
FoundHead last_intact_state(Bucket& bucket, std::uint64_t oldest, std::uint64_t last) {
  Inventory inventory(sealed_bytes_min);
  if (Result<void> listed = inventory.refresh(bucket, oldest, last); !listed) return fail(listed.error());
  const std::vector<ObjectRun> runs = inventory.runs();
  for (const ObjectRun& run : std::views::reverse(runs)) {
    const auto spans = spans_of(bucket, {run.first, std::min(run.last, last)});
    if (!spans) return fail(spans.error());
    if (spans->empty()) continue;
    FoundHead base = find_head(bucket, spans->back().last.restore_from);
    if (!base) return base;
    if (*base) return spans->back().last;
  }
  return std::nullopt;
}

// Returns the last state from before this age that can be restored.
FoundHead state_at_age(Bucket& bucket, std::uint64_t oldest, std::uint64_t last, std::uint64_t age_ms) {
  FoundHead head = last_head_where(bucket, oldest, last, [&](const ObjectHead& one) { return one.age_ms <= age_ms; });
  if (!head || !*head || (*head)->restore_from != 0) return head;
  return (*head)->last_restorable != 0 ? find_head(bucket, (*head)->last_restorable) : std::nullopt;
}

// An object that is empty or cannot be read is not foreign. Otherwise it would stay for ever.
bool is_foreign(Bucket& bucket, std::uint64_t number, std::uint64_t chain) {
  const std::optional<std::string> bytes = bucket.read(number, head_bytes_max).value_or(std::nullopt);
  if (!bytes || bytes->empty()) return false;
  const Result<ObjectHead> head = parse_head(number, *bytes);
  return !head || head->chain != chain;
}

Result<std::uint64_t> remove_range(Bucket& bucket, std::uint64_t first, std::uint64_t end, std::uint64_t chain,
                                   const std::stop_token& stop) {
  std::uint64_t count = 0;
  while (first < end) {
    const auto page = bucket.list(first - 1, std::min<std::size_t>(end - first, Bucket::page_objects_max));
    if (!page) return fail(page.error());
    for (const Bucket::Listed& object : *page) {
      if (stop.stop_requested()) return fail(ErrorCode::unavailable, "the server stops");
      if (object.number >= end || is_foreign(bucket, object.number, chain)) continue;
      if (Result<void> removed = bucket.remove(object.number); !removed) return fail(removed.error());
      ++count;
    }
    first = page->empty() ? end : page->back().number + 1;
  }
  return count;
}

}  // namespace

Result<std::uint64_t> prune(Bucket& bucket, const Outbox& outbox, const Retention& retention,
                            const std::stop_token& stop) {
  const Outbox::State state = outbox.state();
  const ObjectHead& sent = state.sent;
  const auto keep_ms =
      std::max(static_cast<std::uint64_t>(retention.keep.count()), retention.is_owner ? 0 : sent.keep_ms);
  if (retention.age_ms < keep_ms || (!retention.is_owner && sent.keep_ms == 0)) return 0U;
  Result<std::uint64_t> oldest = oldest_number(bucket);
  if (!oldest || *oldest == 0) return oldest;
  const Result<bool> is_own = ends_with_own_object(bucket, outbox, *oldest, sent);
  if (!is_own) return fail(is_own.error());
  if (!*is_own) return 0U;

  // The repair of a hole needs room, so pruning must not wait for it.
  const bool is_broken = sent.needs(state.lost) || sent.last_restorable == 0 || state.newest.last_restorable == 0;
  const std::uint64_t before_loss = sent.needs(state.lost) ? state.lost - 1 : sent.number;
  const FoundHead last = is_broken ? last_intact_state(bucket, *oldest, before_loss) : FoundHead(sent);
  if (!last) return fail(last.error());
  if (!*last) return 0U;
  const FoundHead oldest_state = state_at_age(bucket, *oldest, (*last)->number, retention.age_ms - keep_ms);
  if (!oldest_state) return fail(oldest_state.error());
  if (!*oldest_state || (*oldest_state)->chain != sent.chain) return 0U;
  const std::uint64_t first_kept = (*oldest_state)->restore_from;
  Result<std::uint64_t> count = remove_range(bucket, *oldest, first_kept, sent.chain, stop);
  if (!count || *count == 0) return count;
  log::info("removed old objects from the archive",
            {{"objects", *count}, {"keep_seconds", keep_ms / 1000}, {"kept_since", rfc3339((*oldest_state)->time_ms)}});
  if (Result<void> noted = note_oldest_number(bucket, first_kept); !noted) return fail(noted.error());
  return count;
}

}  // namespace armazem::archive
