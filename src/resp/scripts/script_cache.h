// The scripts that one process has in memory. When it is full, it drops the one that was used longest ago.
//
// Thread rule: any thread.
#pragma once

#include <cstddef>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "core/mutex.h"
#include "core/time.h"
#include "core/version.h"
#include "resp/scripts/script.h"

namespace armazem::resp {

class ScriptCache {
 public:
  struct Entry {
    std::string owner;
    std::shared_ptr<const Script> script;
    Version last_flush;  // This was the owner's last SCRIPT FLUSH when the script came.
    MonotonicTime trusted_until;
  };

  // Returns null if the script is missing, or if the store must be asked for a later flush.
  [[nodiscard]] std::shared_ptr<const Script> find(std::string_view owner, std::string_view sha, MonotonicTime now);
  // Trusts the script for longer. Returns null if it is missing, or came before this flush.
  [[nodiscard]] std::shared_ptr<const Script> confirm(std::string_view owner, std::string_view sha,
                                                      const Version& last_flush, MonotonicTime until);
  void add(Entry entry);
  void remove_all_of(std::string_view owner);

 private:
  using Entries = std::list<Entry>;
  using Name = std::pair<std::string_view, std::string_view>;  // The digest and the owner point into their entry.

  // Returns null if there is none. Otherwise the entry counts as used.
  [[nodiscard]] Entry* use(std::string_view owner, std::string_view sha) REQUIRES(mutex_);
  void remove(Entries::iterator entry) REQUIRES(mutex_);

  Mutex mutex_;
  Entries entries_ GUARDED_BY(mutex_);  // The one that was used last is first.
  std::map<Name, Entries::iterator> by_name_ GUARDED_BY(mutex_);
  std::size_t bytes_ GUARDED_BY(mutex_) = 0;
};

}  // namespace armazem::resp
