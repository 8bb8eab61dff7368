#include "service/applier.h"

#include <algorithm>
#include <utility>

namespace armazem {
namespace {

Record record_of(const Mutation& mutation, Version version) {
  Record record;
  record.version = version;
  record.tombstone = mutation.kind == Mutation::Kind::remove;
  if (!record.tombstone) {
    record.value = mutation.value;
    record.expires_at_ms = mutation.expires_at_ms;
  }
  return record;
}

// The new cache entries: for each mutation that is now the record's state, that state. If a newer write overtook it,
// that write updates the cache. If it had been applied earlier (a redelivery: perhaps its worker died before it
// updated the cache), and the record has another stamp than this copy, it only removes older entries. So does a
// restore, whose client has chosen the version and can give it any value.
std::vector<CacheWrite> cache_writes(std::vector<CacheWrite> states, const std::vector<Outcome>& outcomes,
                                     bool has_restores) {
  std::size_t kept = 0;
  for (std::size_t i = 0; i < outcomes.size(); ++i) {
    const Outcome& outcome = outcomes[i];
    if (outcome.verdict != Verdict::applied) continue;
    if (outcome.replayed && (has_restores || states[i].record.version != outcome.current)) {
      states[i].mode = CacheWrite::Mode::remove_older;
      states[i].record.version = outcome.current;
    } else if (outcome.version != outcome.current) {
      continue;
    } else {
      states[i].record.version = outcome.version;  // the store may have given it a newer one (`may_restamp`)
    }
    if (kept != i) states[kept] = std::move(states[i]);
    ++kept;
  }
  states.erase(states.begin() + static_cast<std::ptrdiff_t>(kept), states.end());
  return states;
}

}  // namespace

Task<Result<BatchResult>> Applier::write(Batch batch, ApplyGuard guard, Deadline deadline) {
  if (cache_ == nullptr) return store_.write(std::move(batch), guard, deadline);
  return write_and_cache(std::move(batch), guard, deadline);
}

Task<Result<BatchResult>> Applier::write_and_cache(Batch batch, ApplyGuard guard, Deadline deadline) {
  std::vector<CacheWrite> states;
  states.reserve(batch.mutations.size());
  const MonotonicTime since = time_.now();
  for (const Mutation& mutation : batch.mutations) {
    states.push_back({mutation.key, record_of(mutation, mutation.version), CacheWrite::Mode::put, since});
  }
  const bool has_restores = std::ranges::any_of(batch.mutations, &Mutation::restores);
  batch.returns_records = true;
  batch.takes_ticket = false;  // The cache must not show a write before its sync.
  Result<BatchResult> result = co_await store_.write(std::move(batch), guard, deadline);
  if (!result) co_return result;
  std::vector<CacheWrite> writes = cache_writes(std::move(states), result->outcomes, has_restores);
  for (auto& [key, record] : result->changed) {
    writes.push_back({std::move(key), std::move(record), CacheWrite::Mode::put, since});
  }
  result->changed.clear();
  if (!writes.empty()) co_await update_cache(std::move(writes));
  co_return result;
}

Task<void> Applier::update_cache(std::vector<CacheWrite> writes) {
  const Deadline deadline = Deadline::after(time_.now(), options_.cache_timeout);
  for (int tries = 0; tries < 2; ++tries) {
    const Result<void> done = co_await cache_->write(writes, deadline);
    if (done) co_return;
  }
  cache_failures_.add();
}

}  // namespace armazem
