// The answers of blocking pops that one connection has sent, and whose elements are still kept (service/hand_over.h).
//
// An answer has arrived when the client's system has acknowledged its last byte. It is confirmed when the client then
// sends more, and presumed when it closes or after `hand_over_grace`. One that has not arrived when the connection ends
// is given back. Behind a proxy the grace is longer, so that the proxy can report a failure (resp/limits.h).
//
// A job of Celery is not presumed while its copy has begun but is not stored (session/job_copies.h). Before that it has a
// longer grace, unless the connection's last job had no copy: the worker may be waiting for another command, and not have
// read the answer. A server that stops reads no further copy, so it returns the job if the last one had a copy.
//
// A position counts the bytes of the connection's output from its beginning.
//
// Thread rule: the connection's loop.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "core/time.h"
#include "resp/limits.h"
#include "resp/session/job_copies.h"
#include "service/hand_over.h"

namespace armazem::resp {

inline constexpr std::chrono::seconds job_copy_grace{35};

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
  [[nodiscard]] bool await_copies() const noexcept {
    return std::ranges::any_of(open_, [this](const Delivery& one) { return awaits_copy(one); });
  }
  // The answer has `bytes`, and ends at the position `end`. `copy` may be null.
  void add(HandOver::EntryId entry, std::size_t bytes, std::uint64_t end, MonotonicTime now,
           std::unique_ptr<JobCopies::Watch> copy) {
    open_.push_back({entry, bytes, end, now, std::move(copy)});
  }
  void note_stop() noexcept { server_stops_ = true; }

  // Confirms the answers that end at or before the position `arrived`. A client that goes on without its copy has
  // forgotten the job, so that returns if it was added at or before this time.
  void confirm(std::uint64_t arrived, MonotonicTime returns_until) {
    std::erase_if(open_, [&](const Delivery& one) {
      if (one.end > arrived) return false;
      if (one.copy && one.copy->state() == JobCopies::State::begun) {
        if (one.added > returns_until) return false;
        hand_over_->give_back(one.entry);
        return true;
      }
      hand_over_->confirm(one.entry, one.bytes);
      remember_copy(one);
      return true;
    });
  }
  // Presumes those of them that were added at or before that time.
  void presume(std::uint64_t arrived, MonotonicTime added_until = MonotonicTime::max()) {
    std::erase_if(open_, [&](const Delivery& one) {
      if (one.end > arrived || one.added + added_grace(one) > added_until || awaits_copy(one)) return false;
      hand_over_->presume(one.entry);
      remember_copy(one);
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
    std::unique_ptr<JobCopies::Watch> copy;
  };

  [[nodiscard]] bool awaits_copy(const Delivery& one) const noexcept {
    if (!one.copy) return false;
    const JobCopies::State state = one.copy->state();
    return state == JobCopies::State::begun ||
           (state == JobCopies::State::unseen && server_stops_ && last_was_copied_.value_or(false));
  }
  [[nodiscard]] std::chrono::seconds added_grace(const Delivery& one) const noexcept {
    const bool may_come = one.copy && one.copy->state() == JobCopies::State::unseen && last_was_copied_.value_or(true);
    return may_come ? job_copy_grace - hand_over_grace : std::chrono::seconds(0);
  }
  void remember_copy(const Delivery& one) noexcept {
    last_was_copied_ = one.copy && one.copy->state() != JobCopies::State::unseen;
  }

  HandOver* const hand_over_;
  std::vector<Delivery> open_;
  std::optional<bool> last_was_copied_;
  bool server_stops_ = false;
};

}  // namespace armazem::resp
