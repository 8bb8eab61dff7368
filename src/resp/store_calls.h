// Small transactions for commands that ask the store by themselves.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "service/transactor.h"

namespace armazem::resp {

struct Sighting {
  Version version;  // of the key's record, also if that is deleted or expired; nil: there is none
  bool live = false;
  std::string bytes;  // if they were asked for
  std::optional<std::chrono::milliseconds> time_left;
};

// From one moment.
Task<Result<std::vector<Sighting>>> look_at(Transactor& transactor, std::vector<DeclaredKey> keys, Deadline deadline);
// Stores one of the server's own records.
Task<Result<void>> keep_note(Transactor& transactor, Key key, std::string bytes, std::chrono::milliseconds life,
                             Deadline deadline);
Task<Result<void>> delete_keys(Transactor& transactor, std::vector<DeclaredKey> keys, ClientTag client,
                               Deadline deadline);

// TRYAGAIN if the command has certainly had no effect and may pass later. Never a reason to close the connection:
// clients would send the command again, and an INCR would count twice.
[[nodiscard]] std::string store_error(const Error& error);

}  // namespace armazem::resp
