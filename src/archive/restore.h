// Chooses a past state of an archive, and reads the entries that make it. Neither changes the archive.
#pragma once

#include <cstdint>
#include <functional>
#include <future>
#include <optional>

#include "archive/object.h"
#include "ports/bucket.h"

namespace armazem::archive {

// Without either, it is the newest state.
struct RestorePoint {
  std::optional<std::uint64_t> time_ms = std::nullopt;
  std::optional<std::uint64_t> number = std::nullopt;
};

// Returns the last object of that state. It never falls back to an earlier one, but its errors name one.
[[nodiscard]] Result<ObjectHead> choose_state(Bucket& bucket, const RestorePoint& point);

// Gives `apply` each object of the state, in order. After an error, what was applied is no state at all.
[[nodiscard]] Result<void> read_state(Bucket& bucket, const ObjectHead& last,
                                      const std::function<Result<void>(const OpenedObject&)>& apply,
                                      std::launch launch = std::launch::async);

}  // namespace armazem::archive
