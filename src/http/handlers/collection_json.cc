#include "http/handlers/collection_json.h"

#include <boost/json/basic_parser_impl.hpp>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "core/text.h"
#include "http/handlers/json_events.h"
#include "http/handlers/stream_json.h"

namespace armazem::http {
namespace {

// ---- Writing JSON

// A finite score has the fewest digits that give the same number again.
void append_member_score(std::string& out, double score) {
  std::array<char, 32> digits{};
  const std::string_view quote = std::isinf(score) ? "\"" : "";
  out.append(quote).append(digits.data(), std::to_chars(digits.begin(), digits.end(), score).ptr).append(quote);
}

// ---- Reading JSON

enum class JsonToken : std::uint8_t { array, object, end, string, number, other };

// Keeps numbers as they were written, because Boost.JSON rounds some doubles wrongly.
class JsonTokens : public JsonEvents {
 public:
  // Moves past the next token if it is of this kind, and returns its text.
  std::optional<std::string_view> take(JsonToken kind) noexcept {
    if (next_ == kinds_.size() || kinds_[next_] != kind) return std::nullopt;
    const std::size_t begin = next_ == 0 ? 0 : ends_[next_ - 1];
    return std::string_view(texts_).substr(begin, ends_[next_++] - begin);
  }

  bool on_object_begin(Code& /*unused*/) { return add(JsonToken::object); }
  bool on_array_begin(Code& /*unused*/) { return add(JsonToken::array); }
  bool on_object_end(std::size_t /*unused*/, Code& /*unused*/) { return add(JsonToken::end); }
  bool on_array_end(std::size_t /*unused*/, Code& /*unused*/) { return add(JsonToken::end); }
  bool on_key_part(Text part, std::size_t /*unused*/, Code& /*unused*/) { return add_part(part); }
  bool on_key(Text part, std::size_t /*unused*/, Code& /*unused*/) { return add(JsonToken::string, part); }
  bool on_string_part(Text part, std::size_t /*unused*/, Code& /*unused*/) { return add_part(part); }
  bool on_string(Text part, std::size_t /*unused*/, Code& /*unused*/) { return add(JsonToken::string, part); }
  bool on_number_part(Text part, Code& /*unused*/) { return add_part(part); }
  bool on_int64(std::int64_t /*unused*/, Text part, Code& /*unused*/) { return add(JsonToken::number, part); }
  bool on_uint64(std::uint64_t /*unused*/, Text part, Code& /*unused*/) { return add(JsonToken::number, part); }
  bool on_double(double /*unused*/, Text part, Code& /*unused*/) { return add(JsonToken::number, part); }
  bool on_bool(bool /*unused*/, Code& /*unused*/) { return add(JsonToken::other); }
  bool on_null(Code& /*unused*/) { return add(JsonToken::other); }

 private:
  bool add_part(Text part) {
    texts_.append(part);
    return true;
  }
  bool add(JsonToken kind, Text last_part = {}) {
    kinds_.push_back(kind);
    ends_.push_back(texts_.append(last_part).size());
    return true;
  }

  std::vector<JsonToken> kinds_;
  std::vector<std::size_t> ends_;  // Each token's text ends here in `texts_`.
  std::string texts_;
  std::size_t next_ = 0;
};

// Each function returns nullopt if the tokens are not what it expects. The members point into the reader and its tokens.
class MemberReader {
 public:
  MemberReader(JsonTokens& tokens, Shape shape) noexcept : tokens_(tokens), shape_(shape) {}

  std::optional<Collection> all() {
    const bool is_object = has_pairs() && tokens_.take(JsonToken::object);
    if (!is_object && !tokens_.take(JsonToken::array)) return std::nullopt;
    Collection members;
    do {
      const bool in_brackets = has_pairs() && !is_object;
      if (in_brackets && !tokens_.take(JsonToken::array)) return std::nullopt;
      const std::optional<std::string_view> name = text();
      const std::optional<std::string_view> value = name ? value_after_name() : std::nullopt;
      if (!name || !value || (in_brackets && !tokens_.take(JsonToken::end))) return std::nullopt;
      members.push_back({*name, *value});
    } while (!tokens_.take(JsonToken::end));
    return members;
  }

 private:
  [[nodiscard]] bool has_pairs() const noexcept { return shape_ == Shape::hash || shape_ == Shape::sorted_set; }

  std::optional<std::string_view> value_after_name() {
    if (!has_pairs()) return std::string_view();
    return shape_ == Shape::hash ? text() : score();
  }

  std::optional<std::string_view> string_or_number() noexcept {
    const std::optional<std::string_view> string = tokens_.take(JsonToken::string);
    return string ? string : tokens_.take(JsonToken::number);
  }

  std::optional<std::string_view> text() {
    if (!tokens_.take(JsonToken::object)) return string_or_number();
    if (tokens_.take(JsonToken::string) != "base64") return std::nullopt;
    const std::optional<std::string_view> encoded = tokens_.take(JsonToken::string);
    std::optional<std::string> bytes = encoded ? decode_base64(*encoded) : std::nullopt;
    if (!bytes || !tokens_.take(JsonToken::end)) return std::nullopt;
    return kept_.emplace_back(std::move(*bytes));
  }

  std::optional<std::string_view> score() {
    std::string_view digits = string_or_number().value_or("");
    if (digits == "+inf") digits.remove_prefix(1);
    double number = 0;
    const auto [end, error] = std::from_chars(digits.begin(), digits.end(), number);
    if (error != std::errc() || end != digits.end() || std::isnan(number)) return std::nullopt;
    const ScoreBytes bytes = score_bytes(number);
    return kept_.emplace_back(bytes.data(), bytes.size());
  }

  JsonTokens& tokens_;
  Shape shape_;
  std::deque<std::string> kept_;
};

std::string expected_form(Shape shape) {
  const std::string_view form = shape == Shape::hash ? "an object, or an array of [name, value]"
                                : shape == Shape::sorted_set
                                    ? R"(an array of [member, score], like [["a",1.5],["b","inf"]])"
                                    : "an array";
  return "a " + std::string(row_of(shape).name) + " is " + std::string(form) +
         R"(, with at least one member; each text is a string or {"base64":"…"})";
}

}  // namespace

std::optional<Shape> shape_named(std::string_view name) noexcept {
  const auto* const found = std::ranges::find(shape_rows, name, &ShapeRow::name);
  return found == shape_rows.end() || found->shape == Shape::string ? std::nullopt : std::optional(found->shape);
}

void append_member_text(std::string& out, std::string_view bytes) {
  if (is_utf8(bytes)) return append_json_string(out, bytes);
  out.append(R"({"base64":")");
  append_base64(out, bytes);
  out.append("\"}");
}

void append_members(std::string& out, std::span<const CollectionMember> members, Shape shape) {
  if (shape == Shape::stream) return append_stream_members(out, members);
  out.push_back('[');
  for (const CollectionMember& member : members) {
    if (&member != members.data()) out.push_back(',');
    if (shape == Shape::set || shape == Shape::list) {
      append_member_text(out, member.name);
      continue;
    }
    append_member_text(out.append("["), member.name);
    out.push_back(',');
    if (shape == Shape::hash) {
      append_member_text(out, member.value);
    } else {
      append_member_score(out, score_in(member.value));
    }
    out.push_back(']');
  }
  out.push_back(']');
}

void append_collection(std::string& out, std::span<const CollectionMember> members, Shape shape) {
  const auto has_text_name = [](const CollectionMember& member) { return is_utf8(member.name); };
  if (shape != Shape::hash || !std::ranges::all_of(members, has_text_name)) return append_members(out, members, shape);
  out.push_back('{');
  for (const CollectionMember& member : members) {
    if (&member != members.data()) out.push_back(',');
    append_json_string(out, member.name);
    append_member_text(out.append(":"), member.value);
  }
  out.push_back('}');
}

std::optional<std::string> json_of_collection(std::string_view flat, Shape shape) {
  const std::optional<Collection> members = decode_collection(flat, shape);
  if (!members) return std::nullopt;
  std::string out;
  append_collection(out, *members, shape);
  return out;
}

Result<Value> collection_from_json(std::string_view json, Shape shape) {
  if (shape == Shape::stream) return stream_from_json(json);
  boost::json::basic_parser<JsonTokens> parser(boost::json::parse_options{});
  boost::system::error_code error;
  const std::size_t used = parser.write_some(false, json.data(), json.size(), error);
  MemberReader reader(parser.handler(), shape);
  std::optional<Collection> given = !error && only_blanks(json.substr(used)) ? reader.all() : std::nullopt;
  if (!given) return fail(ErrorCode::invalid_argument, expected_form(shape));
  if (shape == Shape::list) return encode_collection(*given, shape);
  Collection members;
  merge_members(members, std::move(*given));
  if (shape == Shape::sorted_set) std::ranges::sort(members, is_before_by_score);
  return encode_collection(members, shape);
}

}  // namespace armazem::http
