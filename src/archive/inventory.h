// Which objects an archive has, from its lists. One request names a thousand, so a week takes about 600.
//
// Thread rule: one thread at a time.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "archive/object.h"
#include "ports/bucket.h"

namespace armazem::archive {

// Objects with consecutive numbers.
struct ObjectRun {
  std::uint64_t first = 0;
  std::uint64_t last = 0;
  std::uint64_t bytes = 0;
};

class Inventory {
 public:
  // An object that is listed with less than `bytes_min` counts as missing.
  explicit Inventory(std::uint64_t bytes_min = 0) noexcept : bytes_min_(bytes_min) {}

  // Lists at least the objects from `first` to `last` again. After a failure, it knows what it knew before.
  [[nodiscard]] Result<void> refresh(Bucket& bucket, std::uint64_t first, std::uint64_t last);
  // Forgets the objects that pruning has removed.
  [[nodiscard]] Result<void> begin_at(Bucket& bucket, std::uint64_t oldest);
  // They are in order, with a hole between each two.
  [[nodiscard]] std::vector<ObjectRun> runs() const;

 private:
  const std::uint64_t bytes_min_;
  // The runs are cut into blocks of numbers, so that a refresh can replace some without knowing each object's size.
  std::map<std::uint64_t, std::vector<ObjectRun>> blocks_;
};

// Each object from `first` to `last` ends a state that can be restored.
struct RestorableSpan {
  ObjectHead first;
  ObjectHead last;
};
// Returns the states that need only objects of this run, in order. It reads about one head for each full copy.
[[nodiscard]] Result<std::vector<RestorableSpan>> spans_of(Bucket& bucket, const ObjectRun& run);

}  // namespace armazem::archive
