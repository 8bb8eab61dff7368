// Decides what becomes of the hand-over's entries whose clients have only closed or stayed silent (docs/adr/0047).
//
// Celery copies each job that it pops to another key, on another connection, and forgets the job if that fails. Its
// silence may thus mean that the copy still waits. So an entry stays until the copies have ended that began between its
// pop and its presumption, and it returns if a copy after its pop has failed.
//
// Pops and copies take their ids from one rising sequence.
//
// Thread rule: its owner's lock.
#pragma once

#include <algorithm>
#include <cstdint>
#include <set>
#include <vector>

namespace armazem {

class PresumedEntries {
 public:
  using Id = std::uint64_t;

  [[nodiscard]] bool empty() const noexcept { return entries_.empty(); }
  void add(Id entry, Id last_id) { entries_.push_back({entry, last_id}); }

  void begin_copy(Id copy) { open_copies_.insert(copy); }
  void end_copy(Id copy, bool has_failed) {
    open_copies_.erase(copy);
    if (has_failed) last_failed_copy_ = std::max(last_failed_copy_, copy);
  }

  // Moves each entry that waits for no copy to one of the lists.
  void take_decided(std::vector<Id>& to_erase, std::vector<Id>& to_give_back) {
    std::erase_if(entries_, [&](const Entry& entry) {
      const auto next_copy = open_copies_.upper_bound(entry.id);
      if (next_copy != open_copies_.end() && *next_copy <= entry.presumed_after) return false;
      (entry.id < last_failed_copy_ ? to_give_back : to_erase).push_back(entry.id);
      return true;
    });
  }

 private:
  struct Entry {
    Id id;
    Id presumed_after;
  };

  std::vector<Entry> entries_;
  std::set<Id> open_copies_;
  Id last_failed_copy_ = 0;
};

}  // namespace armazem
