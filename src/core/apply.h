// The pure function that decides every write. The rest of the system only carries data to it and from it.
//
// Redelivery, reordering and duplicates are harmless because of the order of its checks. The simulation behind
// docs/adr/0002 shows that each simpler order loses acknowledged writes. Its specification as tests:
// tests/store/contract/store_contract_apply.cc.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <vector>

#include "core/mutation.h"
#include "core/record.h"

namespace armazem {

enum class Verdict : std::uint8_t {
  applied,  // `effect` says how
  condition_failed,  // nothing changed; `current` is the record's version, nil when there is no live record
  superseded,  // nothing changed, and proved never to have been applied: may be sent again with `may_restamp`
  indeterminate,  // not newer and no proof: must never be stamped again
  too_old,  // older than the retention and no record left to compare with: must be set aside
  // These are not by `apply` but by the store, and nothing changed.
  refused,  // it always refuses this mutation
  damaged,  // the record of this key fails its checks
  locked,  // another program has locked the key in the database; the mutation may pass later
};
inline constexpr std::size_t verdict_count = 8;

struct Outcome {
  Verdict verdict = Verdict::indeterminate;
  Effect effect = Effect::created;  // only with `applied`
  Version version;  // only with `applied`: the version that the operation got
  Version current;  // the record's version after this call; nil when there is no record, and with
      // `condition_failed` also when it is deleted or expired
  bool replayed = false;  // it had been applied before: a redelivery or a client's retry

  friend bool operator==(const Outcome&, const Outcome&) = default;
};

// A worker's answer to the server whose client waits: one per mutation of a message.
struct Reply {
  Version sent;     // of the mutation as it stood in the message
  Outcome outcome;  // how the store decided it, durable

  friend bool operator==(const Reply&, const Reply&) = default;
};

// Wall-clock times of the batch, in Unix milliseconds.
struct ApplyGuard {
  // Absence proves nothing about mutations stamped before this time, because purge may have removed their record. 0
  // switches the guard off.
  std::uint64_t purge_horizon_ms = 0;
  // Decides whether the record has expired. 0: the time of the mutation's own stamp. That can be hours ahead of the
  // wall clock when a clock was set back.
  std::uint64_t now_ms = 0;
  // For stores. If not 0, the store's own clock is the one that counts, and the horizon lies this long before its time:
  // a process whose clock is wrong must neither refuse new keys nor replace what has not expired.
  std::uint64_t retention_ms = 0;
  static constexpr std::uint64_t for_ever = std::numeric_limits<std::uint64_t>::max();  // no horizon

  [[nodiscard]] ApplyGuard at(std::uint64_t store_time_ms) const noexcept {
    if (retention_ms == 0) return *this;
    return {store_time_ms > retention_ms ? store_time_ms - retention_ms : 0, now_ms != 0 ? now_ms : store_time_ms, 0};
  }
};

struct Applied {
  Outcome outcome;
  bool changed = false;  // `record` was replaced by its new state
};

// Decides one mutation and, when it is applied, moves its value into `record`. In this order:
//   1. op id in the history -> applied, replayed: nothing changes, answered as the first time
//   2. not newer than the record, but only edits came since -> it goes on, and gets a version above the record's
//   3. otherwise not newer -> superseded if the history proves that it was never applied, else indeterminate.
//      With this proof and `may_restamp`, it gets a version above the record's instead and goes on
//   4. no record of an earlier replacement, and older than the purge horizon -> too_old
//   5. condition not met -> condition_failed
//   6. otherwise -> applied
Applied apply(std::optional<Record>& record, Mutation mutation, ApplyGuard guard);
// The same, but the bytes of the value stay in the mutation, and those of the record are empty.
Applied apply_without_bytes(std::optional<Record>& record, const Mutation& mutation, ApplyGuard guard);

// `live`: the version of the key's value; nullopt: there is none.
[[nodiscard]] bool holds(const Condition& condition, const std::optional<Version>& live) noexcept;
[[nodiscard]] Effect effect_of(Mutation::Kind kind, bool was_live) noexcept;

// Indexes of `mutations` in (key, version) order: the order in which every store applies a batch.
[[nodiscard]] std::vector<std::uint32_t> batch_order(std::span<const Mutation> mutations);

}  // namespace armazem
