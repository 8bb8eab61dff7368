// Asks the store's ledger for its counts. The writer answers that, so a stalled disk would hold up DBSIZE and INFO.
//
// Thread rule: any loop. It is destroyed on another thread.
#pragma once

#include <chrono>

#include "async/scope.h"
#include "ports/key_ledger.h"

namespace armazem::resp {

class LedgerCalls {
 public:
  // Fails as deadline_exceeded after that time, even if the call is still under way.
  Task<Result<KeyCounts>> count_keys(KeyLedger& ledger, std::chrono::milliseconds patience);

 private:
  BackgroundTasks calls_;
};

}  // namespace armazem::resp
