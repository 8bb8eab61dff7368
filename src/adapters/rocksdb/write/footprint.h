// Sums up what one transaction does to the data, for the rules of a full disk (reserve_rules.h).
#pragma once

#include <cstdint>
#include <optional>

#include "core/collection.h"

namespace armazem::rocks {

// It describes the value of a key, without its pages.
struct ValueOutline {
  Shape shape = Shape::string;
  std::uint64_t members = 0;
  bool expires = false;
  bool is_edit = false;  // It was made from the value before it, as a counter is.
};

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
    written_bytes_ += static_cast<std::int64_t>(after);
  }

  [[nodiscard]] Kind kind() const noexcept;
  [[nodiscard]] std::int64_t growth() const noexcept { return growth_; }
  // Returns the footprint of the same change if what it replaces keeps its space.
  [[nodiscard]] Footprint with_old_versions() const noexcept;
  // Returns true if it adds to a list or a sorted set, or changes a hash. So it accounts for what it pops.
  [[nodiscard]] bool keeps_track() const noexcept { return enters_queue_ || changes_hash_ || deletes_hash_; }
  [[nodiscard]] bool has_keys() const noexcept { return has_keys_; }
  [[nodiscard]] bool shrinks_sorted_set() const noexcept { return shrinks_sorted_set_; }

 private:
  std::int64_t growth_ = 0;
  std::int64_t written_bytes_ = 0;
  bool has_keys_ = false;
  bool removes_ = false;
  bool shrinks_sorted_set_ = false;
  bool enters_queue_ = false;
  bool pushes_ = false;
  bool sets_string_ = false;
  bool creates_key_ = false;
  bool adds_to_stream_ = false;
  bool changes_hash_ = false;
  bool deletes_hash_ = false;
};

}  // namespace armazem::rocks
