// Decides which transactions may use the reserve of a full disk (docs/adr/0038 and 0047). It does no I/O and reads no clock.
//
// Shares. Workers must be able to drain a queue, and they write, too. So each kind of write may make the data grow by its
// share of the reserve. Pushes have none.
//
// Overdraft. A job that was popped returns with a write that looks like any producer's. So for five minutes after a pop,
// even a refused one, and while a connection that has popped is open, what the shares refuse may use the overdraft.
//
// Pause. A *taking* is a pop that leaves no trace of its job in the store. Takings pause for five seconds after each write
// that finds or leaves more than a quarter of the overdraft's room in use. The other three quarters are for the jobs that
// are out. Slow producers pause nothing until they have filled the first room, because the workers may overtake them.
// When takings resume, half of what is left becomes the new room. If that is little, they wait for a longer quiet.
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
  static constexpr std::chrono::seconds long_pause{30};

  // These count what has been written, so a pass that is dropped must put the old ones back.
  struct Sums {
    std::int64_t shares = 0;  // The data has grown by this much since the disk became full, without the overdraft.
    std::int64_t overdraft = 0;
    std::int64_t base = 0;  // The overdraft was this high when takings last resumed.
  };
  enum class Admission : std::uint8_t { refused, admitted, overdrawn };

  explicit ReserveRules(std::uint64_t reserve_bytes) noexcept : reserve_(static_cast<std::int64_t>(reserve_bytes)) {}

  [[nodiscard]] static bool is_taking(const Footprint& footprint, const ReserveClaim& claim) noexcept;
  // `writable_bytes` is what the disk can really take. Call `charge` if the transaction is then written.
  [[nodiscard]] Admission judge(const Footprint& footprint, const ReserveClaim& claim, std::uint64_t writable_bytes,
                                MonotonicTime now) noexcept;
  // Freed bytes repay the shares first, because workers need those.
  void charge(std::int64_t growth, Admission admission = Admission::admitted) noexcept;
  [[nodiscard]] bool is_paused(MonotonicTime now) const noexcept { return now < paused_until_; }

  // Call it also while the disk is not full.
  void note_pop(MonotonicTime now) noexcept { open_until_ = now + job_time_max; }
  // Data is charged in full, but may be stored and credited in compressed form. So the disk has the last word.
  void limit_growth(std::uint64_t used_reserve_bytes) noexcept;
  // Call it while the disk is not full.
  void reset() noexcept;

  Sums sums;

 private:
  [[nodiscard]] std::int64_t share_of(Footprint::Kind kind, ReserveClaim::Sender sender) const noexcept;
  [[nodiscard]] std::int64_t room_above(std::int64_t base) const noexcept { return (reserve_ / 8 * 3 - base) / 2; }
  [[nodiscard]] bool resume_takings(MonotonicTime now) noexcept;
  [[nodiscard]] bool is_fast(std::int64_t growth, std::int64_t quarter_bytes, MonotonicTime now) noexcept;
  [[nodiscard]] bool admits_overdraft(std::int64_t growth, std::int64_t jobs_out_bytes, std::int64_t writable_bytes,
                                      MonotonicTime now) noexcept;

  std::int64_t reserve_;
  MonotonicTime open_until_ = MonotonicTime::min();
  MonotonicTime paused_until_ = MonotonicTime::min();
  MonotonicTime asked_at_;  // A write has last asked for the overdraft at this time.
  double bucket_ = 0;
};

}  // namespace armazem::rocks
