// What can be done with a collection of any shape. See collections/container.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "collections/container.h"

namespace armazem {

// Returns the number of members, or nullopt if the value is no collection. It reads no page.
[[nodiscard]] std::optional<std::uint64_t> count_of_members(std::string_view bytes, std::string_view content_type,
                                                            ValueForm form);

// Returns all members in the order of the flat form. The key must hold a collection.
[[nodiscard]] Collection all_members(TransactionView& view, std::size_t key);

// Appends to a list, and adds to the others. Returns false, and changes nothing, if the key holds something else.
[[nodiscard]] bool add_members(TransactionView& view, std::size_t key, Shape shape, Collection members,
                               Container::Start start = Container::Start::stored);

}  // namespace armazem
