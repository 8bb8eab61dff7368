#include "resp/scripts/script_cache.h"

#include <iterator>

namespace armazem::resp {
namespace {

// All of BullMQ's scripts take 400 KiB.
constexpr std::size_t cached_bytes_max = std::size_t{8} << 20;
constexpr std::size_t cached_entry_bytes = 384;

std::size_t cached_bytes_of(const ScriptCache::Entry& entry) noexcept {
  return entry.script->source.size() + cached_entry_bytes;
}

}  // namespace

std::shared_ptr<const Script> ScriptCache::find(std::string_view owner, std::string_view sha, MonotonicTime now) {
  const MutexLock lock(mutex_);
  const Entry* const entry = use(owner, sha);
  return entry != nullptr && now < entry->trusted_until ? entry->script : nullptr;
}

std::shared_ptr<const Script> ScriptCache::confirm(std::string_view owner, std::string_view sha,
                                                   const Version& last_flush, MonotonicTime until) {
  const MutexLock lock(mutex_);
  Entry* const entry = use(owner, sha);
  if (entry == nullptr) return nullptr;
  if (!last_flush.is_nil() && entry->last_flush != last_flush) {
    remove(entries_.begin());
    return nullptr;
  }
  entry->trusted_until = until;
  return entry->script;
}

void ScriptCache::add(Entry entry) {
  const MutexLock lock(mutex_);
  if (use(entry.owner, entry.script->sha) != nullptr) remove(entries_.begin());
  const Entry& added = entries_.emplace_front(std::move(entry));
  by_name_.emplace(Name(added.script->sha, added.owner), entries_.begin());
  bytes_ += cached_bytes_of(added);
  while (bytes_ > cached_bytes_max) remove(std::prev(entries_.end()));
}

void ScriptCache::remove_all_of(std::string_view owner) {
  const MutexLock lock(mutex_);
  for (auto next = entries_.begin(); next != entries_.end();) {
    const auto entry = next++;
    if (entry->owner == owner) remove(entry);
  }
}

ScriptCache::Entry* ScriptCache::use(std::string_view owner, std::string_view sha) {
  const auto found = by_name_.find(Name(sha, owner));
  if (found == by_name_.end()) return nullptr;
  entries_.splice(entries_.begin(), entries_, found->second);
  return &entries_.front();
}

void ScriptCache::remove(Entries::iterator entry) {
  bytes_ -= cached_bytes_of(*entry);
  by_name_.erase(Name(entry->script->sha, entry->owner));
  entries_.erase(entry);
}

}  // namespace armazem::resp
