#include "core/apply.h"

#include <algorithm>
#include <numeric>

#include "core/assert.h"
#include "core/hybrid_clock.h"
#include "core/stamps.h"

namespace armazem {
namespace {

// Sound because applied versions of a key strictly increase and a purged record is older than the horizon.
bool proved_never_applied(const Record& record, const Mutation& mutation, ApplyGuard guard) noexcept {
  const auto history = record.history.entries();
  if (record.history.has_dropped()) return history.front().version <= mutation.version;
  return mutation.version.ms() >= guard.purge_horizon_ms;
}

// Then it was never applied: it would be the last replacement itself, or older than that.
bool only_edits_since(const Record& record, const Mutation& mutation) noexcept {
  return !mutation.restores && !record.includes(mutation.version);
}

// `version` differs from the mutation's if it was stamped again.
void replace(std::optional<Record>& record, const Mutation& mutation, const Version& version, Effect effect) {
  if (!record) record.emplace();
  if (stamps::is_edit(version.op()) && version != mutation.version) {
    // Other queued writes are compared with its own stamp, so that they keep their order.
    record->history.insert_before_edits({mutation.version, effect});
  }
  record->history.push({version, effect});
  record->version = version;
  record->tombstone = mutation.kind == Mutation::Kind::remove;
  record->value = record->tombstone ? Value() : Value{{}, mutation.value.content_type, mutation.value.form};
  record->expires_at_ms = record->tombstone ? std::nullopt : mutation.expires_at_ms;
  ARMAZEM_ASSERT(record->check());
}

}  // namespace

bool holds(const Condition& condition, const std::optional<Version>& live) noexcept {
  switch (condition.kind) {
    case Condition::Kind::none: return true;
    case Condition::Kind::if_absent: return !live;
    case Condition::Kind::if_present: return live.has_value();
    case Condition::Kind::if_version: return !condition.version.is_nil() && live == condition.version;
  }
  return false;
}

Effect effect_of(Mutation::Kind kind, bool was_live) noexcept {
  if (kind == Mutation::Kind::put) return was_live ? Effect::replaced : Effect::created;
  return was_live ? Effect::deleted : Effect::nothing_to_delete;
}

Applied apply(std::optional<Record>& record, Mutation mutation, ApplyGuard guard) {
  const Applied applied = apply_without_bytes(record, mutation, guard);
  if (applied.changed && !record->tombstone) record->value.bytes = std::move(mutation.value.bytes);
  return applied;
}

Applied apply_without_bytes(std::optional<Record>& record, const Mutation& mutation, ApplyGuard guard) {
  const Version current = record ? record->version : Version();
  if (record) {
    // The operation may have been applied under another stamp.
    if (const HistoryEntry* seen = record->history.find_write(mutation.version)) {
      return {{Verdict::applied, seen->effect, seen->version, current, true}, false};
    }
  }
  Version version = mutation.version;
  bool may_be_purged = !record;  // a record that it would have to yield to
  if (record && version <= current) {
    const bool after_edits = only_edits_since(*record, mutation);
    const bool proved = after_edits || proved_never_applied(*record, mutation, guard);
    const bool may_restamp = mutation.may_restamp && !(mutation.abandoned && mutation.abandoned->load());
    if (after_edits && !mutation.may_restamp) {
      version = HybridClock::stamp_above(current, stamps::op_for(version.op(), false));
      may_be_purged = record->history.last_replacement() == nullptr;
    } else if (proved && may_restamp) {
      version = HybridClock::stamp_above(current, version.op());
    } else {
      return {{proved ? Verdict::superseded : Verdict::indeterminate, {}, {}, current, false}, false};
    }
  }
  if (may_be_purged && mutation.version.ms() < guard.purge_horizon_ms) {
    return {{Verdict::too_old, {}, {}, current, false}, false};
  }
  const bool was_live = record && record->live_at(guard.now_ms != 0 ? guard.now_ms : version.ms());
  if (!holds(mutation.condition, was_live ? std::optional(current) : std::nullopt)) {
    return {{Verdict::condition_failed, {}, {}, was_live ? current : Version(), false}, false};
  }
  const Effect effect = effect_of(mutation.kind, was_live);
  replace(record, mutation, version, effect);
  return {{Verdict::applied, effect, version, version, false}, true};
}

std::vector<std::uint32_t> batch_order(std::span<const Mutation> mutations) {
  std::vector<std::uint32_t> order(mutations.size());
  std::iota(order.begin(), order.end(), 0U);
  const auto before = [&](std::uint32_t a, std::uint32_t b) {
    const auto by_key = mutations[a].key <=> mutations[b].key;
    if (by_key != 0) return by_key < 0;
    const auto by_version = mutations[a].version <=> mutations[b].version;
    return by_version != 0 ? by_version < 0 : a < b;
  };
  if (!std::ranges::is_sorted(order, before)) std::ranges::sort(order, before);  // imports are sorted
  return order;
}

}  // namespace armazem
