// Cuts the flat form of a collection (core/collection.h) into parts, and makes one of the strings that Redis sends.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/collection.h"
#include "core/result.h"

namespace armazem::cli {

// Returns flat forms that together have the same members in the same order. Each is small enough for one transaction of
// a server with this --value-max. invalid_argument: the bytes are no collection, or a member is too large.
[[nodiscard]] Result<std::vector<std::string>> split_flat(std::string_view flat, Shape shape,
                                                          std::size_t value_bytes_max);

// `strings` has elements, or names that alternate with values or scores. Names may repeat and be in any order. Returns
// nullopt if a score is no number.
[[nodiscard]] std::optional<Value> flat_of_strings(std::span<const std::string> strings, Shape shape);

// Returns whether it is a hash that a JSON object cannot show.
[[nodiscard]] bool has_binary_field_name(std::string_view flat, Shape shape);

}  // namespace armazem::cli
