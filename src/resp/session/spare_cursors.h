// The cursors of SCAN that the store could not take, for example because its disk is full. Only this process has them.
//
// Thread rule: any thread.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>

#include "core/key.h"
#include "core/mutex.h"

namespace armazem::resp {

class SpareCursors {
 public:
  // At the limit, the oldest cursor is forgotten.
  void keep(const Key& cursor, std::string position);
  // Returns the key after which the scan continues.
  [[nodiscard]] std::optional<std::string> find(const Key& cursor) const;

 private:
  using Positions = std::map<std::string, std::string>;

  mutable Mutex mutex_;
  Positions positions_ GUARDED_BY(mutex_);
  std::deque<Positions::iterator> oldest_first_ GUARDED_BY(mutex_);
};

}  // namespace armazem::resp
