// The store's record that names the cache's generation (docs/internals/formats.md).
//
// The op id of its version is the generation's number, so every write of the record starts a new generation.
#pragma once

#include <chrono>
#include <cstdint>

#include "ports/cache.h"
#include "ports/store.h"

namespace armazem {

struct GenerationRecord {
  Version version;  // It is nil if the store has never had a cache.
  std::uint64_t layout = 0;
  // The cache stays off for this long. While it is on, this is how long it was off before.
  std::chrono::milliseconds off_time{0};

  [[nodiscard]] CacheGeneration generation() const noexcept { return {version.op().bits(), layout}; }
};

Task<Result<GenerationRecord>> read_generation(Store& store, Deadline deadline);

// Writes `next` if the record still has the version `replaced`. It is no error if another process came first.
Task<Result<void>> replace_generation(Store& store, Version replaced, GenerationRecord next, Deadline deadline);

// Makes all cached entries invalid, and leaves the cache on or off. `stamp` must have a new op id.
Task<Result<void>> renew_generation(Store& store, Version stamp, Deadline deadline);

}  // namespace armazem
