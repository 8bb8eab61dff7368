// JSON in requests and answers: operations on the store as bodies name them, and keys with their values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "async/task.h"
#include "async/turns.h"
#include "core/key.h"
#include "core/limits.h"
#include "core/mutation.h"
#include "core/record.h"
#include "http/protocol/problem.h"
#include "service/store_operation.h"

namespace armazem::http {

// Both bodies are read in one pass, which ends early when a value is larger than allowed. A string value becomes text;
// any other value is kept as compact JSON text with every digit of its numbers as it came. Unknown, doubled, missing or
// mistyped members are problems that name the member.
//
// Names, numbers and times may have the spellings of http/protocol/spellings.h. A member that is null is absent, except
// for the only value of a put or a restore. `content_type` is that of the request, for its charset.

// The body of PUT /store: {"key": string, "value": any JSON, "ttl"?: seconds}. With "type", here and in a put or
// restore of a batch, the value is a collection (http/handlers/collection_json.h).
[[nodiscard]] Task<std::optional<Problem>> parse_put_body(std::string_view text, std::size_t value_bytes_max,
                                                          Turn* turn, StoreOperation& into,
                                                          std::string_view content_type = {});

// The body of POST /batch:
//
//   {"atomic"?:true,
//    "operations":[{"op":"put","key","value" or "value_base64","content_type"?,"ttl" or "expires_at"?,"keep_ttl"?,
//                   "if_match"?,"if_none_match"?},
//                  {"op":"get","key"},
//                  {"op":"delete","key","if_match"?},
//                  {"op":"restore","key","value" or "value_base64","content_type"?,"form"?,"version","expires_at"?},
//                  {"op":"touch","key","ttl" or "expires_at"?,"if_match"?},
//                  {"op":"add","key","amount"?,"min"?,"max"?,"ttl" or "expires_at"?,"if_match"?},
//                  {"op":"check","key","if_match" or "if_none_match"}]}
//
// A batch is accepted as a whole or not at all: the problem names the operation by its place, from 0.
struct BatchBody {
  std::vector<StoreOperation> operations;
  bool atomic = false;
};
[[nodiscard]] Task<std::optional<Problem>> parse_batch_body(std::string_view text, std::size_t value_bytes_max,
                                                            Turn* turn, BatchBody& into,
                                                            std::string_view content_type = {});

// True when `text` is one complete JSON text within the depth limit. Its strings may have halves of surrogate pairs.
[[nodiscard]] bool is_json(std::string_view text, std::size_t depth_max = limits::json_depth_max);

// How bytes with that Content-Type may be shown inside JSON.
[[nodiscard]] ValueForm form_of(std::string_view bytes, std::string_view content_type);
// Other clients go first between pieces of a long value.
[[nodiscard]] Task<ValueForm> form_of(std::string_view bytes, std::string_view content_type, Turn* turn);

enum class EntryValue {
  readable,  // as append_value_members shows it
  base64,  // always in base64: the client gets back the very same bytes
  left_out,
};

// An entry of a list, a line of a stream, an event of a watch, without its braces:
//
//   "key":…,"version":"…","written_at":"…","size":…,"content_type":"…","expires_at":"…",
//   "type":"…","count":…,"value":… or "value_base64":"…"
//
// Only a collection has `type`, and `count` if its head or its value is at hand. Neither is there beside a value in
// base64, because older servers could not import that. A head has the size 0, and never a value.
//
// `written_at` is the time in the version. `size` is that of the value in bytes. `expires_at` is only there for a value
// that expires. There is never a line break in it: those between the tokens of a JSON value become blanks.
void append_entry_members(std::string& out, std::string_view key, const Record& record, std::size_t value_bytes,
                          EntryValue form);
// `"key":…,"version":"…"`
void append_key_and_version(std::string& out, std::string_view key, const Version& version);
// `"value":…` or `"value_base64":"…"`. A JSON value keeps its line breaks.
void append_value_member(std::string& out, std::string_view bytes, ValueForm form);
// The same, but text in another charset has both members (http/handlers/value_text.h). Returns the form of the first.
// A flat collection has both, too, after its type and count. The value must not be a head.
ValueForm append_value_members(std::string& out, const Value& value);

}  // namespace armazem::http
