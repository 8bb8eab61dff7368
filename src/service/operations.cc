#include "service/operations.h"

#include <utility>

#include "core/mutation_receipt.h"
#include "core/stamps.h"

namespace armazem {

std::string_view to_string(OperationState::Status status) noexcept {
  switch (status) {
    case OperationState::Status::applied: return "applied";
    case OperationState::Status::superseded: return "superseded";
    case OperationState::Status::pending: return "pending";
    case OperationState::Status::unknown: return "unknown";
  }
  return "unknown";
}

Task<Result<OperationState>> Operations::look_up(const Key& key, Version operation, Deadline deadline) {
  const MonotonicTime asked = time_.now();
  Result<std::optional<Record>> found = co_await store_.get(key, deadline);
  if (!found) co_return fail(found.error());
  OperationState state = judge(*found, operation);
  // A repeated request changes nothing, so only the receipt of its first attempt may know of it.
  if (state.status != OperationState::Status::applied && *found) {
    const Key receipt_key = receipt_key_of(key, operation.op());
    const Result<std::optional<Record>> receipt = co_await store_.get(receipt_key, deadline);
    if (!receipt) co_return fail(receipt.error());
    const std::optional<Outcome> first = outcome_in(*receipt, (*found)->version, time_.wall_ms());
    // A write that was applied between the two reads is left to the next look, which has its record for the cache.
    if (first && first->version <= first->current) state = {OperationState::Status::applied, first->version, first->effect};
  }
  if (cache_ == nullptr || state.status != OperationState::Status::applied) co_return state;
  const CacheWrite write{key, std::move(*found), asked};
  const Result<void> updated = co_await cache_->update({&write, 1});
  if (!updated) co_return fail(ErrorCode::unavailable, updated.error().message);
  co_return state;
}

OperationState Operations::judge(const std::optional<Record>& record, const Version& operation) const {
  using Status = OperationState::Status;
  const bool of_transaction = stamps::by_store(operation.op());
  if (record) {
    const HistoryEntry* entry = record->history.find_write(operation);
    if (entry == nullptr && of_transaction) entry = record->history.find_transaction(operation.op());
    if (entry != nullptr) return {Status::applied, entry->version, entry->effect};
    if (of_transaction && record->version >= operation) return {};  // the history keeps only the last few
  }
  const std::uint64_t now_ms = time_.wall_ms();
  const auto pending_ms = static_cast<std::uint64_t>(options_.pending_max.count());
  if (!record || !record->includes(operation)) {
    const auto ahead_ms = static_cast<std::uint64_t>(options_.ahead_max.count());
    const bool young = operation.ms() + pending_ms >= now_ms && operation.ms() <= now_ms + ahead_ms;
    return {young ? Status::pending : Status::unknown, {}, {}};
  }
  // The same proof as in `apply`: applied versions strictly increase, and nothing older than the retention is purged
  // away unseen.
  const auto history = record->history.entries();
  const auto retention_ms = static_cast<std::uint64_t>(options_.retention.count());
  const bool proved =
      record->history.has_dropped() ? history.front().version <= operation : operation.ms() + retention_ms >= now_ms;
  return {proved ? Status::superseded : Status::unknown, {}, {}};
}

}  // namespace armazem
