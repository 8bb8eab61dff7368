// Decides which transactions may use the reserve of a full disk (docs/adr/0038 and 0047).
//
// Workers must be able to drain a queue, and they write, too: Celery copies each job into a hash, and BullMQ takes a lock
// and adds events. So the data may grow into a part of the reserve. The more a transaction looks like a worker's, the
// larger is that part, so producers cannot use up what workers need. The last part is only for putting jobs back, and
// none is handed out while that part is in use.
#pragma once

#include <cstdint>
#include <optional>

#include "core/collection.h"
#include "ports/job_move.h"

namespace armazem::rocks {

// It describes the value of a key, without its pages.
struct ValueOutline {
  Shape shape = Shape::string;
  std::uint64_t members = 0;
  bool expires = false;
  bool is_edit = false;  // It was made from the value before it, as a counter is.
};

// It sums up what one transaction does.
class Footprint {
 public:
  enum class Kind : std::uint8_t {
    push,  // It adds to a list or a stream, or sets a string that never expires.
    cached_string,  // It sets a string that expires, and is larger than a lock.
    bookkeeping,  // It is none of the others.
    removal,  // It removes a key or a member, whatever else it does. Or it stores a script, which may do that.
  };

  // Call it for each changed key that is not internal. nullopt means that the key has no value.
  void add_key(const std::optional<ValueOutline>& before, const std::optional<ValueOutline>& after) noexcept;
  // Call it for each changed key and page.
  void add_bytes(std::uint64_t before, std::uint64_t after) noexcept {
    growth_ += static_cast<std::int64_t>(after - before);
  }

  [[nodiscard]] Kind kind() const noexcept;
  [[nodiscard]] Taken taken() const noexcept;
  [[nodiscard]] std::int64_t growth() const noexcept { return growth_; }

 private:
  std::int64_t growth_ = 0;
  bool has_keys_ = false;
  bool leaves_queue_ = false;
  bool enters_queue_ = false;
  bool shrinks_hash_ = false;
  bool removes_ = false;
  bool pushes_ = false;
  bool sets_string_ = false;
  bool creates_key_ = false;
  bool adds_to_stream_ = false;
  bool changes_hash_ = false;
};

class ReserveRules {
 public:
  explicit ReserveRules(std::uint64_t reserve_bytes) noexcept : reserve_(static_cast<std::int64_t>(reserve_bytes)) {}

  [[nodiscard]] bool admits(const Footprint& footprint, PutsBack puts_back = PutsBack::no) const noexcept;
  [[nodiscard]] bool admits_handing_out() const noexcept { return growth_ <= reserve_ / 8 * 3; }
  // Returns the free space that must be left after jobs of this size are handed out, for them and for those before.
  [[nodiscard]] std::uint64_t room_to_put_back(std::uint64_t job_bytes) const noexcept;
  void charge(const Footprint& footprint) noexcept { growth_ += footprint.growth(); }
  // Call it with what has expired, or short-lived counters would use up the part of the workers.
  void credit(std::uint64_t bytes) noexcept { growth_ -= static_cast<std::int64_t>(bytes); }
  // Data is charged in full, but may be stored and credited in compressed form. So the disk has the last word.
  void limit_growth(std::uint64_t used_reserve_bytes) noexcept;
  // Call it while the disk is not full.
  void reset() noexcept { growth_ = 0; }

 private:
  [[nodiscard]] std::int64_t part_of(Footprint::Kind kind) const noexcept;

  std::int64_t reserve_;
  std::int64_t growth_ = 0;  // The data has grown by this much since the disk became full.
};

}  // namespace armazem::rocks
