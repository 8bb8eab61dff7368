#include "cli/answer_formats.h"

#include <algorithm>
#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>
#include <utility>

#include "core/limits.h"
#include "http/handlers/json_body.h"
#include "http/protocol/field_values.h"

namespace armazem::cli {

UseText by_line(UseText use, std::size_t line_bytes_max) {
  return [use = std::move(use), line_bytes_max, begun = std::string()](std::string_view piece) mutable -> Result<void> {
    for (auto end = piece.find('\n'); end != piece.npos; end = piece.find('\n')) {
      const Result<void> used = use(begun.empty() ? piece.substr(0, end) : begun.append(piece.substr(0, end)));
      if (!used) return used;
      begun.clear();
      piece.remove_prefix(end + 1);
    }
    begun.append(piece);
    if (begun.size() > line_bytes_max) return fail(ErrorCode::internal, "a line of the answer is too long");
    return {};
  };
}

namespace {

// Where the string that begins at `i` ends: at the next quote after an even number of backslashes.
std::size_t end_of_string(std::string_view text, std::size_t i) {
  do {
    i = text.find('"', i + 1);
  } while ((i - 1 - text.find_last_not_of('\\', i - 1)) % 2 == 1);
  return i;
}

}  // namespace

Result<std::vector<JsonMember>> split_members(std::string_view text) {
  constexpr std::size_t depth_max = limits::json_depth_max + 1;  // an entry contains a value
  constexpr std::size_t members_max = 10'000;
  if (!http::is_json(text, depth_max) || text[text.find_first_not_of(" \t\r\n")] != '{') {
    return fail(ErrorCode::invalid_argument, "it is not a JSON object, or cut off");
  }
  std::vector<JsonMember> members;
  members.reserve(8);  // an entry has up to 7
  int depth = 0;
  std::size_t begin = 0;  // of the name or value that is being read
  std::string_view name;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '"') {
      i = end_of_string(text, i);
    } else if (c == '{' || c == '[') {
      if (++depth == 1) begin = i + 1;
    } else if (c == ':' && depth == 1) {
      name = http::trim(text.substr(begin, i - begin));
      begin = i + 1;
    } else if (c == ',' || c == '}' || c == ']') {
      if (depth == 1 && !name.empty()) {
        members.push_back({name.substr(1, name.size() - 2), http::trim(text.substr(begin, i - begin))});
        if (members.size() > members_max) return fail(ErrorCode::invalid_argument, "it has too many members");
        name = {};
        begin = i + 1;
      }
      if (c != ',') --depth;
    }
  }
  return members;
}

std::optional<std::string_view> find_member(const std::vector<JsonMember>& members, std::string_view name) {
  const auto found = std::ranges::find(members, name, &JsonMember::name);
  return found == members.end() ? std::nullopt : std::optional(found->value);
}

std::optional<std::string> string_of(std::string_view value) {
  if (!value.starts_with('"')) return std::nullopt;
  boost::system::error_code ec;
  const boost::json::value parsed = boost::json::parse(value, ec);
  const boost::json::string* const text = ec ? nullptr : parsed.if_string();
  if (text == nullptr) return std::nullopt;
  return std::string(*text);
}

std::string text_of(const std::vector<JsonMember>& members, std::string_view name) {
  const auto found = find_member(members, name);
  return found ? string_of(*found).value_or(std::string(*found)) : std::string();
}

Result<std::optional<StreamEvent>> EventStreamParser::take(std::string_view line) {
  if (line.empty()) {
    last_id_ = id_;
    std::string type = std::exchange(type_, {});
    const std::optional<std::string> data = std::exchange(data_, {});
    if (!data) return std::optional<StreamEvent>();  // only an id, or a comment
    return std::optional(StreamEvent{type.empty() ? "message" : std::move(type), *data});
  }
  const std::string_view name = line.substr(0, line.find(':'));
  std::string_view value = line.substr(std::min(line.size(), name.size() + 1));
  if (value.starts_with(' ')) value.remove_prefix(1);
  if (name == "event") type_ = value;
  if (name == "id" && value.find('\0') == value.npos) id_ = value;
  if (name == "data") data_ = data_ ? *data_ + "\n" + std::string(value) : std::string(value);
  if (data_ && data_->size() > event_bytes_max) return fail(ErrorCode::internal, "an event is larger than 1 MiB");
  return std::optional<StreamEvent>();
}

void EventStreamParser::restart() {
  type_.clear();
  data_.reset();
  id_ = last_id_;
}

}  // namespace armazem::cli
