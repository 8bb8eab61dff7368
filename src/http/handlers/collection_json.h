// The JSON form of collections (docs/reference/http.md). A text is a string, or {"base64":"…"} if it is not UTF-8.
//
//   hash         {"name":text,…}, or [[text,text],…] if a name is not UTF-8
//   set, list    [text,…]
//   sorted set   [[text,score],…], where a score is a number, "inf" or "-inf"
//   stream       see stream_json.h
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "core/collection.h"
#include "core/result.h"

namespace armazem::http {

// Returns the shape of a collection whose row has this name.
[[nodiscard]] std::optional<Shape> shape_named(std::string_view name) noexcept;

void append_member_text(std::string& out, std::string_view bytes);
void append_collection(std::string& out, std::span<const CollectionMember> members, Shape shape);
// Appends an array, also for a hash.
void append_members(std::string& out, std::span<const CollectionMember> members, Shape shape);
// Returns nullopt if the bytes are not the flat form of that shape.
[[nodiscard]] std::optional<std::string> json_of_collection(std::string_view flat, Shape shape);

// Returns the flat form. A hash and a sorted set may each be an object or pairs. A number in place of a text stands for
// its digits. Of equal names, the last one counts. The error says which form is expected.
[[nodiscard]] Result<Value> collection_from_json(std::string_view json, Shape shape);

}  // namespace armazem::http
