// Decides, without I/O or a clock, which transactions may use the reserve of a full disk (docs/design/full-disk.md).
//
// Shares. Workers must be able to drain a queue, and they write, too. So each kind of write may make the data grow by its
// share of the reserve. Pushes have none.
//
// Overdraft. A job that was popped returns with a write that looks like any producer's. So while jobs may be out, what the
// shares refuse may use the overdraft: the present room, and the size of those jobs.
//
// Takings. A *taking* is a pop that leaves no trace of its job in the store. Each one gives the writers a new room: half
// of what is left of the overdraft, and at most a full room. Takings pause only when less than three quarters of a full
// room are left, and that would not last five minutes at the writers' pace. Refused writes count for the pace.
//
// Old versions. What a write replaces or deletes stays on the disk until a compaction. If that takes more than an eighth
// of the reserve, the excess counts as added data, and a write counts with all that it writes. Only a DEL writes nothing.
// It must then also leave a margin in proportion to what it replaces, so large rewrites stop before small ones.
//
// A full room is three sixteenths of the reserve, or a fifth of what the disk can really take. The overdraft is 8/3 of it.
#pragma once

#include <cstdint>

#include "adapters/rocksdb/write/footprint.h"
#include "core/reserve_claim.h"
#include "core/time.h"

namespace armazem::rocks {

class ReserveRules {
 public:
  static constexpr std::chrono::minutes job_time_max{5};
  static constexpr std::chrono::seconds pause{5};

  // These count what has been written, so a pass that is dropped must put the old ones back.
  struct Sums {
    std::int64_t shares = 0;  // The data has grown by this much since the disk became full, without the overdraft.
    std::int64_t overdraft = 0;
    // The excess of old versions is divided in the same way. Without an excess, the first is zero or negative.
    std::int64_t old_in_shares = 0;
    std::int64_t old_in_overdraft = 0;
  };
  enum class Admission : std::uint8_t { refused, admitted, overdrawn };

  explicit ReserveRules(std::uint64_t reserve_bytes) noexcept : reserve_(static_cast<std::int64_t>(reserve_bytes)) {}

  [[nodiscard]] static bool is_taking(const Footprint& footprint, const ReserveClaim& claim) noexcept;
  // Returns what a taking must leave free on the disk for all jobs that may be out.
  [[nodiscard]] std::uint64_t room_for_jobs_out(const ReserveClaim& claim) const noexcept;
  // `writable_bytes` is what the disk can really take. Call `charge` if the transaction is then written.
  [[nodiscard]] Admission judge(const Footprint& footprint, const ReserveClaim& claim, std::uint64_t writable_bytes,
                                MonotonicTime now) noexcept;
  void charge(const Footprint& footprint, Admission admission) noexcept;
  // Freed bytes repay the shares first, because workers need those.
  void charge(std::int64_t growth, Admission admission = Admission::admitted) noexcept;
  [[nodiscard]] bool is_paused(MonotonicTime now) const noexcept { return now < paused_until_ || is_used_up(); }
  // Takings then pause even without producers.
  [[nodiscard]] bool is_used_up() const noexcept { return next_room() < full_room_ / 6; }

  // Call it also while the disk is not full.
  void note_pop(MonotonicTime now) noexcept { open_until_ = now + job_time_max; }
  // Data is charged in full, but may be stored and credited in compressed form. So the disk has the last word.
  // `grown_bytes` is what the store has really gained since the disk became full.
  void note_disk(std::uint64_t used_reserve_bytes, std::uint64_t grown_bytes) noexcept;
  // Call it while the disk is not full.
  void reset() noexcept;

  Sums sums;

 private:
  [[nodiscard]] std::int64_t share_of(Footprint::Kind kind, ReserveClaim::Sender sender) const noexcept;
  [[nodiscard]] bool counts_old_versions() const noexcept { return sums.old_in_shares + sums.old_in_overdraft > 0; }
  // Returns how much more has been freed than added, if that can be spent.
  [[nodiscard]] std::int64_t credit() const noexcept {
    return sums.shares < 0 && !counts_old_versions() ? -sums.shares : 0;
  }
  [[nodiscard]] std::int64_t used_shares() const noexcept;
  [[nodiscard]] std::int64_t used_overdraft() const noexcept { return sums.overdraft + sums.old_in_overdraft; }
  [[nodiscard]] std::int64_t room_above(std::int64_t overdraft) const noexcept;
  [[nodiscard]] std::int64_t next_room() const noexcept { return room_above(used_overdraft()); }
  [[nodiscard]] bool admits_overdraft(std::int64_t growth, std::int64_t extra_room, bool is_open,
                                      MonotonicTime now) noexcept;

  std::int64_t reserve_;
  std::int64_t full_room_ = 0;  // It only grows, because compactions make the free space swing.
  std::int64_t room_base_ = 0;  // The overdraft was this high at the last taking.
  MonotonicTime open_until_ = MonotonicTime::min();
  MonotonicTime paused_until_ = MonotonicTime::min();
  // The pace of the writers is measured in periods as long as a pause.
  MonotonicTime period_end_ = MonotonicTime::min();
  std::int64_t period_base_ = 0;  // The overdraft was this high before the period, less what has been refused in it.
};

}  // namespace armazem::rocks
