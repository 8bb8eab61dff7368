// The answers of blocking pops that one connection has sent, and whose elements are still kept (service/hand_over.h).
//
// An answer has arrived when the client's system has acknowledged its last byte. It is confirmed when the client then
// sends more, and presumed when it closes or after `hand_over_grace`. One that has not arrived when the connection ends
// is given back. Behind a proxy the grace is longer, so that the proxy can report a failure (resp/limits.h).
//
// A position counts the bytes of the connection's output from its beginning.
//
// Thread rule: the connection's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "core/time.h"
#include "service/hand_over.h"

namespace armazem::resp {

class Deliveries {
 public:
  // `hand_over` must outlive them. If it is null, nothing may be added.
  explicit Deliveries(HandOver* hand_over) noexcept : hand_over_(hand_over) {}

  [[nodiscard]] bool empty() const noexcept { return open_.empty(); }
  // Returns true if an answer that was added at or before that time is still open.
  [[nodiscard]] bool has_any_since(MonotonicTime time) const noexcept {
    return !open_.empty() && open_.front().added <= time;
  }
  [[nodiscard]] bool have_arrived(std::uint64_t arrived) const noexcept {
    return open_.empty() || open_.back().end <= arrived;
  }
  // The answer has `bytes`, and ends at the position `end`.
  void add(HandOver::EntryId entry, std::size_t bytes, std::uint64_t end, MonotonicTime now) {
    open_.push_back({entry, bytes, end, now});
  }

  // Confirms the answers that end at or before the position `arrived`.
  void confirm(std::uint64_t arrived) {
    std::erase_if(open_, [&](const Delivery& one) {
      if (one.end > arrived) return false;
      hand_over_->confirm(one.entry, one.bytes);
      return true;
    });
  }
  // Presumes those of them that were added at or before that time.
  void presume(std::uint64_t arrived, MonotonicTime added_until = MonotonicTime::max()) {
    std::erase_if(open_, [&](const Delivery& one) {
      if (one.end > arrived || one.added > added_until) return false;
      hand_over_->presume(one.entry, one.bytes, one.added);
      return true;
    });
  }
  void give_back_all() {
    for (const Delivery& one : open_) hand_over_->give_back(one.entry);
    open_.clear();
  }

 private:
  struct Delivery {
    HandOver::EntryId entry;
    std::size_t bytes;
    std::uint64_t end;
    MonotonicTime added;
  };

  HandOver* const hand_over_;
  std::vector<Delivery> open_;
};

}  // namespace armazem::resp
