#include "service/applier.h"

#include <utility>

namespace armazem {
namespace {

// A restore has no record here, because its client has chosen the version, and can give it any value.
CacheWrite cache_write_of(const Mutation& mutation, bool with_record, MonotonicTime since) {
  CacheWrite write{mutation.key, std::nullopt, since};
  if (!with_record || mutation.restores) return write;
  Record& record = write.record.emplace();
  record.version = mutation.version;
  record.tombstone = mutation.kind == Mutation::Kind::remove;
  if (!record.tombstone) {
    record.value = mutation.value;
    record.expires_at_ms = mutation.expires_at_ms;
  }
  return write;
}

// Keeps the writes of the mutations whose answers rest on the record. One that is not its state only removes the entry.
std::vector<CacheWrite> of_decided(std::vector<CacheWrite> planned, const std::vector<Outcome>& outcomes) {
  std::vector<CacheWrite> writes;
  writes.reserve(planned.size());
  for (std::size_t i = 0; i < outcomes.size(); ++i) {
    const Outcome& outcome = outcomes[i];
    if (outcome.verdict == Verdict::condition_failed) writes.push_back({std::move(planned[i].key)});
    if (outcome.verdict != Verdict::applied) continue;
    std::optional<Record>& record = writes.emplace_back(std::move(planned[i])).record;
    if (record && !outcome.replayed) record->version = outcome.version;  // The store may have given it a newer one.
    if (record && record->version != outcome.current) record.reset();
  }
  return writes;
}

}  // namespace

Task<Result<BatchResult>> Applier::write(Batch batch, ApplyGuard guard, Deadline deadline) {
  if (cache_ == nullptr) return store_.write(std::move(batch), guard, deadline);
  return write_and_cache(std::move(batch), guard, deadline);
}

// An entry's age counts from before the commit, because this process may be paused after it.
Task<Result<BatchResult>> Applier::write_and_cache(Batch batch, ApplyGuard guard, Deadline deadline) {
  std::vector<CacheWrite> planned;
  planned.reserve(batch.mutations.size());
  const MonotonicTime since = time_.now();
  for (const Mutation& mutation : batch.mutations) {
    planned.push_back(cache_write_of(mutation, cache_->cache() != nullptr, since));
  }
  batch.names_used_keys = true;
  batch.takes_ticket = false;  // The cache must not show a write before its sync.
  Result<BatchResult> result = co_await store_.write(std::move(batch), guard, deadline);
  if (!result) co_return result;
  std::vector<CacheWrite> writes = of_decided(std::move(planned), result->outcomes);
  for (Key& key : std::exchange(result->used_keys, {})) writes.push_back({std::move(key)});
  Result<void> updated = co_await cache_->update(writes);
  if (!updated) co_return fail(std::move(updated.error()));
  co_return result;
}

}  // namespace armazem
