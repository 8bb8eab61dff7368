// Scripts by their digest. They are records of the store, so every process knows them, also after a restart. Each API key
// has its own. A process remembers those that it uses for a moment.
//
// Thread rule: any thread.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "core/mutex.h"
#include "resp/scripts/script.h"
#include "service/transactor.h"

namespace armazem::resp {

class ScriptStore {
 public:
  using Found = std::shared_ptr<const Script>;  // null: there is none

  // `transactor` must outlive it. `owner` is the id of an API key, or empty.
  explicit ScriptStore(Transactor& transactor) noexcept : transactor_(transactor) {}

  [[nodiscard]] Found remembered(std::string_view owner, std::string_view sha, MonotonicTime now) const;
  // These ask the store.
  Task<Result<Found>> find(std::string owner, std::string sha, Deadline deadline);
  Task<Result<Found>> add(std::string owner, Script script, Deadline deadline);
  Task<Result<void>> flush(std::string owner, Deadline deadline);

 private:
  struct Remembered {
    Found script;
    MonotonicTime until;
  };
  // `source`: to be stored if the script is missing.
  Task<Result<Found>> load(std::string owner, std::string sha, std::optional<std::string> source, Deadline deadline);
  void remember(const std::string& owner, const Found& script);

  Transactor& transactor_;
  mutable Mutex mutex_;
  std::map<std::string, std::map<std::string, Remembered, std::less<>>, std::less<>> known_ GUARDED_BY(mutex_);
  std::size_t known_bytes_ GUARDED_BY(mutex_) = 0;
};

}  // namespace armazem::resp
