// Judges what clients of transactions saw, by rules that span keys (docs/internals/histories.md, 'Ledgers').
//
// Times are microseconds of one monotonic clock. Every key is absent at the begin, and none is purged. Several attempts
// with one Idempotency-Key are one entry, as in history.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "checker/history.h"

namespace armazem::checker {

struct Ledger {
  struct Span {
    std::uint64_t invoked_us = 0;
    std::uint64_t returned_us = 0;
  };

  // Of 1.
  struct Add {
    Span span;
    Outcome outcome = Outcome::unknown;
    std::optional<std::int64_t> sum;  // as it was answered
  };
  struct Counter {
    std::vector<Add> adds;
    std::int64_t final_value = 0;
  };

  // A client got the lock.
  struct Hold {
    Span span;  // of that request
    Version token;
    Version released;  // of its delete with If-Match: token; nil: it did not succeed
  };
  struct Lock {
    std::vector<Hold> holds;
  };

  // Two keys, each of which is created only if neither exists.
  struct Pair {
    std::uint32_t winners = 0;  // clients that were told that they had created theirs
    std::uint32_t final_keys = 0;
  };

  // Without a condition and without a retry.
  struct Put {
    std::int64_t number = 0;  // unique for its key, and not 0
    Outcome outcome = Outcome::unknown;
    Version answered;  // with ok and accepted
    Version applied;  // nil: not known
  };
  // A key that gets PUTs and edits. An edit keeps the number of the PUT.
  struct EditedKey {
    std::vector<Put> puts;
    std::int64_t final_number = 0;  // 0: edits made the value
  };

  // The balances of all accounts at one moment. Transfers move amounts between them.
  std::vector<std::vector<std::int64_t>> snapshots;
  std::vector<Counter> counters;
  std::vector<Lock> locks;
  std::vector<Pair> pairs;
  std::vector<EditedKey> edited_keys;
};

struct Breach {
  std::string rule;  // "total", "counter", "lock", "pair" or "undone-write"
  std::string why;
};

// At most one for each snapshot, counter, lock, pair and key.
[[nodiscard]] std::vector<Breach> check_ledger(const Ledger& ledger);

}  // namespace armazem::checker
