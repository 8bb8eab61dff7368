// Sizes the slices of the sweep, which take turns with batches.
//
// A value that expires is swept twice, once for the value and once for its tombstone. So a sweep that takes three entries
// for each one that batches have added gains on any writer.
#pragma once

#include <algorithm>
#include <cstddef>

namespace armazem::rocks {

class SweepDebt {
 public:
  void add_batch(std::size_t entries_added) noexcept {
    owed_ += swept_per_added_entry * entries_added;
    owed_for_largest_batch_ = std::max(owed_for_largest_batch_, swept_per_added_entry * entries_added);
  }

  // Returns the entries of the next slice, at most `allowed`. Writes wait for a slice, so it is small unless they are many.
  [[nodiscard]] std::size_t take_slice(std::size_t allowed) noexcept {
    const std::size_t most = std::max(slice_entries_usual_max, owed_for_largest_batch_);
    const std::size_t entries = std::min(allowed, std::clamp(owed_, slice_entries_min, most));
    owed_ -= std::min(owed_, entries);
    owed_for_largest_batch_ = 0;
    return entries;
  }

  // To be called when nothing more is due.
  void settle() noexcept { owed_ = 0; }

 private:
  static constexpr std::size_t swept_per_added_entry = 3;
  static constexpr std::size_t slice_entries_min = 500;
  static constexpr std::size_t slice_entries_usual_max = 4'096;

  std::size_t owed_ = 0;
  std::size_t owed_for_largest_batch_ = 0;  // It counts the batches since the last slice.
};

}  // namespace armazem::rocks
