// Small transactions for commands that make their own calls to the store.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "service/transactor.h"

namespace armazem::resp {

struct Observation {
  Version version;  // A deleted or expired record has one, too. It is nil if the key has no record.
  bool live = false;
  std::string bytes;  // They are empty unless the declared key wants its value.
  std::optional<std::chrono::milliseconds> time_left;
};

// Reads the keys from one snapshot.
Task<Result<std::vector<Observation>>> observe(Transactor& transactor, std::vector<DeclaredKey> keys,
                                               Deadline deadline);
// Stores one of the server's own records.
Task<Result<void>> keep_record(Transactor& transactor, Key key, std::string bytes, std::chrono::milliseconds life,
                               Deadline deadline);
// Runs a transaction that reads too little to meet a limit.
Task<Result<void>> write_transaction(Transactor& transactor, std::shared_ptr<Transaction> transaction,
                                     Deadline deadline);

}  // namespace armazem::resp
