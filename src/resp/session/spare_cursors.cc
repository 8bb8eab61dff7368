#include "resp/session/spare_cursors.h"

#include <utility>

#include "resp/limits.h"

namespace armazem::resp {

void SpareCursors::keep(const Key& cursor, std::string position) {
  const MutexLock lock(mutex_);
  const auto [entry, is_new] = positions_.try_emplace(cursor.text());
  entry->second = std::move(position);
  // A second scan gets the same cursors as the first, and must not lose them sooner.
  if (!is_new) std::erase(oldest_first_, entry);
  oldest_first_.push_back(entry);
  if (oldest_first_.size() <= spare_cursors_max) return;
  positions_.erase(oldest_first_.front());
  oldest_first_.pop_front();
}

std::optional<std::string> SpareCursors::find(const Key& cursor) const {
  const MutexLock lock(mutex_);
  const auto found = positions_.find(cursor.text());
  return found != positions_.end() ? std::optional(found->second) : std::nullopt;
}

}  // namespace armazem::resp
