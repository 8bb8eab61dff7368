// The JSON form of a stream (docs/reference/http.md): an array with an object for each member of core/stream_members.h.
//
//   {"kind":"state","last_id":"5-0","max_deleted_id":"0-0","entries_added":1}
//   {"kind":"entry","id":"5-0","fields":[[text,text],…]}
//   {"kind":"group","group":text,"last_id":"5-0","entries_read":1}
//   {"kind":"consumer","group":text,"consumer":text,"seen_ms":1700000000000,"active_ms":null}
//   {"kind":"pending","group":text,"id":"5-0","consumer":text,"delivered_ms":1700000000000,"deliveries":1}
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "core/collection.h"
#include "core/result.h"

namespace armazem::http {

// The members must have passed their checks.
void append_stream_members(std::string& out, std::span<const CollectionMember> members);

// Returns the flat form. The members may be in any order. The error names the first one that is wrong.
[[nodiscard]] Result<Value> stream_from_json(std::string_view json);

}  // namespace armazem::http
