// Scripts by their digest. Each API key has its own.
//
// Those of SCRIPT LOAD are records of the store, so every process knows them, also after a restart. Those of EVAL are only
// in the cache of their process, because an application that writes values into its scripts makes ever new ones.
//
// Thread rule: any thread.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "resp/scripts/script.h"
#include "resp/scripts/script_cache.h"
#include "service/transactor.h"

namespace armazem::resp {

class ScriptStore {
 public:
  using Found = std::shared_ptr<const Script>;  // null: there is none

  // `transactor` must outlive it. `owner` is the id of an API key, or empty.
  explicit ScriptStore(Transactor& transactor) noexcept : transactor_(transactor) {}

  [[nodiscard]] Found remembered(std::string_view owner, std::string_view sha, MonotonicTime now) {
    return cache_.find(owner, sha, now);
  }
  // These ask the store. `add` is for EVAL, and writes nothing.
  Task<Result<Found>> find(std::string owner, std::string sha, Deadline deadline);
  Task<Result<Found>> add(std::string owner, Script script, Deadline deadline);
  Task<Result<Found>> load(std::string owner, Script script, Deadline deadline);

  // ---- SCRIPT FLUSH calls the first until nothing is left, and then the second.

  // Deletes a page of stored scripts. `after` is empty at first. Returns it for the next call, or nullopt at the end.
  Task<Result<std::optional<std::string>>> delete_some(std::string owner, std::string after, Deadline deadline);
  // Empties the owner's part of the cache. If the store is shared, the other processes follow within a second.
  Task<Result<void>> forget(std::string owner, bool is_shared, Deadline deadline);

 private:
  struct Stored {
    Version last_flush;  // It is nil if there was none.
    std::optional<std::string> source;
    bool needs_renewal = false;
  };
  Task<Result<Stored>> read(std::string owner, std::string sha, Deadline deadline);
  Task<Result<void>> write(std::string owner, Found script, Version last_flush, Deadline deadline);
  Found remember(std::string owner, Found script, const Version& last_flush);

  Transactor& transactor_;
  ScriptCache cache_;
};

}  // namespace armazem::resp
