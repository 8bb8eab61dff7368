// Answers KeyLedger::count_keys.
//
// Thread rule: the store's strand.
#pragma once

#include "adapters/rocksdb/write/stager.h"
#include "ports/key_ledger.h"

namespace armazem::rocks {

// Returns the tally without the values that have expired, but that the sweep has not released yet.
[[nodiscard]] Result<KeyCounts> count_live_keys(Committer& committer, Stager& stager, const TimeSource& time);

}  // namespace armazem::rocks
