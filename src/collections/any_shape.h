// What can be done with a collection of any shape. See collections/container.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "collections/container.h"

namespace armazem {

// Returns the number of members or of a stream's entries, or nullopt if the value is no collection. It reads no page.
[[nodiscard]] std::optional<std::uint64_t> count_of_members(std::string_view bytes, std::string_view content_type,
                                                            ValueForm form);

// Returns the entries of all trees of a head, or nullopt if it is malformed.
[[nodiscard]] std::optional<std::uint64_t> count_of_page_entries(std::string_view head_bytes);

// Returns all members in the order of the flat form. The key must hold a collection.
[[nodiscard]] Collection all_members(TransactionView& view, std::size_t key);

// Appends to a list, and adds to the others. Returns false, and changes nothing, if the key holds something else.
// It also returns false if a member of a stream lacks its group or its consumer. Then the transaction must not commit.
[[nodiscard]] bool add_members(TransactionView& view, std::size_t key, Shape shape, Collection members,
                               Container::Start start = Container::Start::stored);

}  // namespace armazem
