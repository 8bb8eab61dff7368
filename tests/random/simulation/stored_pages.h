// The pages of collections in the simulated database, and the rule that each of them has exactly one owner.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>

#include "core/head.h"
#include "core/slot.h"

namespace armazem::sim {

class StoredPages {
 public:
  void load(PageSlot& page) const;
  // Stores what a step has done to the page.
  void write(const PageSlot& page, std::uint64_t now_ms);
  // Makes one step of the sweep. Returns false if no page waits for it.
  bool sweep_one(std::uint64_t now_ms);

  // An owner is a head, an inner page or the sweep. Returns what is wrong, if a page has none or several, or is missing.
  [[nodiscard]] std::optional<std::string> fault_of_owners(std::span<const Head> heads) const;

 private:
  std::map<Key, Record> records_;
  std::set<Key> dropped_;
};

}  // namespace armazem::sim
