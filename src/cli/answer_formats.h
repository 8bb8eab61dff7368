// Parsers for the contents of answers: lines, JSON objects, event streams.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/result.h"

namespace armazem::cli {

using UseText = std::function<Result<void>(std::string_view)>;

// Makes of a function that takes lines, without their line feeds, one that takes pieces of text. internal: a line is
// longer than `line_bytes_max`.
[[nodiscard]] UseText by_line(UseText use, std::size_t line_bytes_max = std::size_t{512} << 20);

// With Prefer: progress, a list has such lines while the server finds only deleted keys, so that it is never silent.
[[nodiscard]] inline bool is_progress_line(std::string_view line) noexcept {
  return line.starts_with("{\"progress\":");
}

// A list that the server cannot continue ends with such a line.
[[nodiscard]] inline bool is_problem_line(std::string_view line) noexcept { return line.starts_with("{\"problem\":"); }

// A member of a JSON object as text, so that it can be copied exactly, with every digit of a number.
struct JsonMember {
  std::string_view name;  // without its quotes; escapes are not decoded
  std::string_view value;  // a complete JSON text
};

// Views into `text`. invalid_argument: it is not a JSON object.
[[nodiscard]] Result<std::vector<JsonMember>> split_members(std::string_view text);
[[nodiscard]] std::optional<std::string_view> find_member(const std::vector<JsonMember>& members,
                                                          std::string_view name);
// The content of a JSON string; nullopt when `value` is not one.
[[nodiscard]] std::optional<std::string> string_of(std::string_view value);
// A string's content, another value's JSON text, or nothing when there is no such member.
[[nodiscard]] std::string text_of(const std::vector<JsonMember>& members, std::string_view name);

struct StreamEvent {
  std::string type;  // "message" when the stream names none
  std::string data;  // lines joined by line feeds
};

// Parses the lines of text/event-stream (WHATWG HTML, section 9.2.6) as the server sends them: with line feeds and
// without a byte order mark.
class EventStreamParser {
 public:
  static constexpr std::size_t event_bytes_max = std::size_t{1} << 20;

  // The event that this line completes. internal: the event is larger than event_bytes_max.
  [[nodiscard]] Result<std::optional<StreamEvent>> take(std::string_view line);
  // After a lost connection: drops an incomplete event, as the standard demands, and keeps the last id.
  void restart();

  // A reconnect sends this as Last-Event-ID, unless it is empty.
  [[nodiscard]] const std::string& last_id() const noexcept { return last_id_; }

 private:
  std::string type_;
  std::optional<std::string> data_;
  std::string id_;  // of the event that is being read
  std::string last_id_;
};

}  // namespace armazem::cli
