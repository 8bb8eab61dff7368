// The types and lengths of some keys, from the store. It loads neither the pages of a collection nor a string.
//
// Thread rule: any executor.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "async/turns.h"
#include "core/collection.h"
#include "service/transactor.h"

namespace armazem {

inline constexpr std::size_t lengths_at_once_max = 200;

struct ValueLength {
  std::optional<Shape> shape;  // It is empty if the key does not exist.
  std::optional<std::uint64_t> count = 0;  // It is empty for a string, and for a collection with malformed bytes.
};

struct LengthReader {
  Transactor& transactor;
  Deadline deadline;
  ClientTag client = ClientTag::none;
  Turn* turn = nullptr;

  // Returns one length for each key, not all from the same moment. The reader and the keys must outlive the task.
  [[nodiscard]] Task<Result<std::vector<ValueLength>>> read(std::span<const Key> keys) const;
};

}  // namespace armazem
