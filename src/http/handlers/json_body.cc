#include "http/handlers/json_body.h"

#include <boost/json/basic_parser_impl.hpp>

#include <algorithm>
#include <array>
#include <utility>

#include "collections/any_shape.h"
#include "core/assert.h"
#include "core/limits.h"
#include "core/text.h"
#include "http/handlers/collection_json.h"
#include "http/handlers/json_events.h"
#include "http/handlers/value_text.h"
#include "http/protocol/charsets.h"
#include "http/protocol/field_values.h"
#include "http/protocol/spellings.h"

namespace armazem::http {
namespace {

namespace json = boost::json;
using OperationKind = StoreOperation::Kind;
using OptionalProblem = std::optional<Problem>;

// ---- One pass over JSON text (Boost.JSON's basic_parser), with no document in memory

// About 0.5 ms of work for an array of small numbers, less for anything else.
constexpr std::size_t json_piece_bytes = std::size_t{16} << 10;

Problem invalid_json(std::string detail) { return {"json-invalid", std::move(detail)}; }

// The parser has failed after `taken` bytes of a piece, and `used` bytes of the whole text.
Problem json_error(const boost::system::error_code& ec, std::string_view piece, std::size_t taken, std::size_t used) {
  const std::string place = "the JSON is wrong near byte " + std::to_string(used) + ": ";
  const std::size_t half = find_half_pair(piece);
  if (half > taken) return invalid_json(place + ec.message());
  return invalid_json(place + std::string(piece.substr(half, 6)) +
                      " is half of a surrogate pair; was a text cut inside an emoji?");
}

// Feeds a whole body to the reader. Other clients go first before each piece of a long one.
template <class Reader>
Task<OptionalProblem> read_json(EncodedText text, int depth_max, json::basic_parser<Reader>& parser, Turn* turn) {
  if (only_blanks(text.bytes)) co_return invalid_json("the body is empty; a JSON object is expected");
  const bool is_long = text.bytes.size() > json_piece_bytes;
  std::string buffer;
  for (std::size_t used = 0; !text.bytes.empty();) {
    if (is_long) co_await others_first(turn);
    const auto piece = take_as_utf8(text, json_piece_bytes, buffer);
    if (!piece) {
      co_return invalid_json("the body is not valid " + std::string(text.charset) +
                             "; if it has another charset, name that in the Content-Type");
    }
    boost::system::error_code ec;
    const bool more = !text.bytes.empty();
    const std::size_t taken = parser.done() ? 0 : parser.write_some(more, piece->data(), piece->size(), ec);
    used += taken;
    if (parser.handler().problem) co_return std::move(parser.handler().problem);
    if (ec == json::error::too_deep) {
      co_return invalid_json("the JSON is nested deeper than " + std::to_string(depth_max) + " levels");
    }
    if (ec) co_return json_error(ec, *piece, taken, used);
    if (auto problem = parser.handler().check_size()) co_return problem;
    if (!only_blanks(piece->substr(taken))) {
      co_return invalid_json("more follows the JSON at byte " + std::to_string(used));
    }
  }
  if (!parser.done()) co_return invalid_json("the JSON ends too early");
  co_return std::nullopt;
}

bool claims_json(std::string_view content_type) {
  const auto media = parse_media_type(content_type);
  return media && is_json_type(*media);
}

ValueForm form_unless_json(std::string_view bytes, std::string_view content_type) {
  return is_utf8(bytes) && !declares_other_text(bytes, content_type) ? ValueForm::text : ValueForm::bytes;
}

Task<bool> is_long_json(std::string_view text, Turn* turn) {
  json::basic_parser<JsonEvents> parser({.max_depth = limits::json_depth_max});
  const auto problem = co_await read_json(EncodedText{text}, limits::json_depth_max, parser, turn);
  co_return !problem;
}

Task<ValueForm> form_of_long(std::string_view bytes, std::string_view content_type, Turn* turn) {
  if (claims_json(content_type)) {
    bool valid = co_await is_long_json(bytes, turn);
    const auto whole = valid ? std::nullopt : without_half_pairs(bytes);
    if (whole) valid = co_await is_long_json(*whole, turn);
    if (valid) co_return ValueForm::json;
  }
  co_return form_unless_json(bytes, content_type);
}

// ---- The members of an operation, and what they mean together

// The JSON form of a collection can be several times its flat form, and it is converted at once.
constexpr std::size_t json_bytes_per_flat_byte = 6;
constexpr std::size_t collection_json_bytes_max = json_bytes_per_flat_byte * converted_value_bytes_max;

// The text of a string; anything else as compact JSON text.
struct Member {
  std::string text;
  bool is_string = true;

  [[nodiscard]] bool is_null() const noexcept { return !is_string && text == "null"; }
};
struct Members {
  std::optional<Member> op, key, value, value_base64, content_type, ttl, if_match, if_none_match, form, version,
      written_at, expires_at, amount, min, max, keep_ttl, type, count;
};
struct MemberRule {
  std::string_view name;
  std::optional<Member> Members::* member;
  std::string_view operations;  // that may have it
  bool is_string = true;
};
constexpr std::array<MemberRule, 18> member_rules{{
    {"op", &Members::op, "put get delete restore touch add check"},
    {"key", &Members::key, "put get delete restore touch add check"},
    {"value", &Members::value, "put restore", false},
    {"value_base64", &Members::value_base64, "put restore"},
    {"content_type", &Members::content_type, "put restore"},
    {"ttl", &Members::ttl, "put touch add", false},
    {"if_match", &Members::if_match, "put delete touch add check"},
    {"if_none_match", &Members::if_none_match, "put check"},
    {"form", &Members::form, "restore"},
    {"version", &Members::version, "restore"},
    // Ignored, because it follows from the version. Older importers pass on every member of an entry but "size".
    {"written_at", &Members::written_at, "restore"},
    {"expires_at", &Members::expires_at, "put restore touch add"},
    {"amount", &Members::amount, "add", false},
    {"min", &Members::min, "add", false},
    {"max", &Members::max, "add", false},
    {"keep_ttl", &Members::keep_ttl, "put", false},
    {"type", &Members::type, "put restore"},
    // Ignored, so that an answer can be written back as it came.
    {"count", &Members::count, "put restore", false},
}};

Problem wrong(std::string_view member, std::string detail, ProblemType type = "body-invalid") {
  return Problem{type, std::move(detail)}.with_field(member);
}

Problem unknown_in_put(std::string_view member) {
  return wrong(member, R"(unknown member; only "key", "value", "type" and "ttl" are understood)");
}

// Serializers write every field of a record, also those that were not set. A value that is null may be meant.
void drop_unset(Members& given) {
  for (const MemberRule& rule : member_rules) {
    std::optional<Member>& member = given.*rule.member;
    if (member && member->is_null() && rule.member != &Members::value) member.reset();
  }
  if (given.expires_at && is_unset_time(given.expires_at->text)) given.expires_at.reset();
}

// The body of PUT /store is a put with fewer members.
OptionalProblem complete_put(Members& given) {
  for (const MemberRule& rule : member_rules) {
    const std::string_view name = rule.name;
    const bool is_of_collection = given.type && (name == "type" || name == "count" || name == "value_base64");
    if (given.*rule.member && name != "key" && name != "value" && name != "ttl" && !is_of_collection) {
      return unknown_in_put(name);
    }
  }
  if (given.key && !given.value && !given.value_base64) return wrong("value", "the member \"value\" is missing");
  given.op = Member{"put"};
  return std::nullopt;
}

OptionalProblem take_kind(Members& given, StoreOperation& made) {
  // As StoreOperation::Kind.
  constexpr std::array<std::string_view, 7> names{"put", "get", "delete", "restore", "touch", "add", "check"};
  const auto* const found = std::ranges::find_if(
      names, [&given](std::string_view name) { return given.op && is_spelling_of(given.op->text, name); });
  if (found == names.end()) {
    return wrong("op", R"("op" must be "put", "get", "delete", "restore", "touch", "add" or "check")");
  }
  made.kind = static_cast<OperationKind>(found - names.begin());
  const std::string op(*found);
  const bool needs_value = !given.value_base64 && (op == "put" || op == "restore");
  if (given.value && given.value->is_null() && !needs_value) given.value.reset();
  for (const MemberRule& rule : member_rules) {
    const std::optional<Member>& member = given.*rule.member;
    if (!member) continue;
    const auto wrong_here = [&rule](const std::string& why) {
      return wrong(rule.name, "\"" + std::string(rule.name) + "\" " + why);
    };
    if (rule.is_string && !member->is_string) return wrong_here("must be a string");
    if (rule.operations.find(op) == op.npos) return wrong_here("means nothing to \"" + op + "\"; leave it out");
  }
  return std::nullopt;
}

OptionalProblem take_key(Members& given, StoreOperation& made) {
  if (!given.key) return wrong("key", "the member \"key\" is missing");
  OptionalProblem problem = parse_key(std::move(given.key->text), made.key);
  if (problem) problem->field = "key";
  return problem;
}

// An answer has a collection in both forms. If they differ, its client has changed one and may not know of the other.
OptionalProblem take_collection(Members& given, Shape shape, StoreOperation& made) {
  const auto bytes = given.value_base64 ? decode_base64(given.value_base64->text) : std::nullopt;
  if (given.value_base64 && (!bytes || !decode_collection(*bytes, shape))) {
    return wrong("value_base64", "this is not a " + std::string(row_of(shape).name) + " in base64");
  }
  if (!given.value) {
    made.value = {*bytes, std::string(row_of(shape).content_type)};
    return std::nullopt;
  }
  if (given.value->text.size() > collection_json_bytes_max) {
    return body_too_large(collection_json_bytes_max, given.value->text.size()).with_field("value");
  }
  Result<Value> value = collection_from_json(given.value->is_string ? "" : given.value->text, shape);
  if (!value) return wrong("value", value.error().message);
  if (bytes && *bytes != value->bytes) return wrong("value", R"("value" and "value_base64" differ; send only one)");
  made.value = std::move(*value);
  return std::nullopt;
}

OptionalProblem take_value(Members& given, StoreOperation& made) {
  if (made.kind != OperationKind::put && made.kind != OperationKind::restore) return std::nullopt;
  const auto not_one = [] { return wrong("value", R"(exactly one of "value" and "value_base64" is needed)"); };
  if (!given.value && !given.value_base64) return not_one();
  auto& type = given.content_type;
  if (type && !parse_media_type(type->text)) return wrong("content_type", "expected something like text/plain");
  const Shape declared = type ? shape_of(type->text) : Shape::string;
  if (given.type) {
    const std::optional<Shape> shape = shape_named(given.type->text);
    if (!shape) return wrong("type", R"("type" is "hash", "set", "list", "zset" or "stream"; leave it out for other values)");
    if (type && declared != *shape) return wrong("content_type", R"("content_type" is not that of this "type")");
    return take_collection(given, *shape, made);
  }
  if (given.count) return wrong("count", R"("count" means nothing without "type"; leave it out)");
  if (declared != Shape::string && given.value && !given.value->is_string) {
    return take_collection(given, declared, made);
  }
  if (given.value_base64) {
    auto bytes = decode_base64(given.value_base64->text);
    if (!bytes) return wrong("value_base64", "this is not base64 (RFC 4648, section 4, with padding)");
    made.value = {std::move(*bytes), "application/octet-stream"};
  } else if (given.value->is_string) {
    made.value = {std::move(given.value->text), "text/plain; charset=utf-8", ValueForm::text};
  } else {
    made.value = {std::move(given.value->text), "application/json", ValueForm::json};
  }
  if (type) made.value.content_type = std::move(type->text);
  Value& value = made.value;
  if (given.value_base64) {
    value.form = form_of(value.bytes, value.content_type);
    // An entry has both members for text in another charset.
    if (given.value && !is_converted_from(given.value->text, value)) return not_one();
  } else if (type) {  // it came as UTF-8, whatever charset the type names
    value.form = claims_json(value.content_type) && is_json(value.bytes) ? ValueForm::json : ValueForm::text;
  }
  return std::nullopt;
}

// Only a form that the bytes really have: every read relies on it.
OptionalProblem take_form(Members& given, StoreOperation& made) {
  if (!given.form) return std::nullopt;
  const std::string& form = given.form->text;
  if (form == "bytes") {
    made.value.form = ValueForm::bytes;
  } else if (form == "text" && is_utf8(made.value.bytes)) {
    made.value.form = ValueForm::text;
  } else if (form == "json" && is_json(made.value.bytes)) {
    made.value.form = ValueForm::json;
  } else {
    return wrong("form", R"("form" is "bytes", or "text" or "json" when the value is that)");
  }
  return std::nullopt;
}

OptionalProblem take_condition(Members& given, StoreOperation& made) {
  Condition& condition = made.condition;
  if (given.if_none_match) {
    condition.kind = Condition::Kind::if_absent;
    if (!given.if_match && given.if_none_match->text == "*") return std::nullopt;
    return wrong("if_none_match", R"("if_none_match" is "*", and stands alone)", "etag-invalid");
  }
  if (!given.if_match) {
    if (made.kind != OperationKind::check) return std::nullopt;
    return wrong("if_match", R"(a check needs "if_match" or "if_none_match")");
  }
  std::string_view tag = given.if_match->text;
  condition.kind = tag == "*" ? Condition::Kind::if_present : Condition::Kind::if_version;
  if (tag == "*") return std::nullopt;
  const Result<Version> version = Version::parse(version_in_tag(tag));
  if (!version) {
    return wrong("if_match", R"("if_match" is a version, an ETag or "*"; for no condition, leave it out)",
                 "etag-invalid");
  }
  condition.version = *version;
  return std::nullopt;
}

OptionalProblem take_expiry(Members& given, StoreOperation& made) {
  if (given.keep_ttl) {
    const auto keeps = given.keep_ttl->text.empty() ? std::nullopt : parse_flag(given.keep_ttl->text);
    if (!keeps) return wrong("keep_ttl", "\"keep_ttl\" is true or false");
    made.keeps_expiry = *keeps;
  }
  if (given.ttl) {
    // Not 0: some mean "never" by it, but it is also what is left of a time that has run out.
    const auto seconds = parse_ttl(given.ttl->text);
    if (!seconds) {
      return wrong("ttl",
                   "\"ttl\" must be " + ttl_rule() + "; for no expiry, send null or leave it out (Go: omitempty)",
                   "ttl-invalid");
    }
    made.ttl_seconds = *seconds;
  }
  if (!given.expires_at) return std::nullopt;
  if (given.ttl) return wrong("expires_at", R"(use either "ttl" or "expires_at")");
  made.expires_at_ms = parse_time(given.expires_at->text);
  if (made.expires_at_ms) return std::nullopt;
  return wrong("expires_at", parse_time(given.expires_at->text + "Z")
                                 ? "the time has no zone; add Z for UTC, or an offset like +01:00"
                                 : "expected a time like 2026-11-23T21:00:00.123Z");
}

// What only a restore or an add has.
OptionalProblem take_version_and_amount(Members& given, StoreOperation& made) {
  if (made.kind == OperationKind::restore) {
    if (!given.version) return wrong("version", R"(a restore needs the "version" that it brings back)");
    const Result<Version> version = Version::parse(given.version->text);
    if (!version) return wrong("version", version.error().message, "version-invalid");
    made.version = *version;
  }
  const auto take_number = [](std::string_view name, const std::optional<Member>& member, std::int64_t& into) {
    const auto number = member ? parse_whole_number(member->text) : into;
    if (!number) return OptionalProblem(wrong(name, "\"" + std::string(name) + "\" must be a whole number of 64 bits"));
    into = *number;
    return OptionalProblem();
  };
  if (made.kind != OperationKind::add) return std::nullopt;
  if (auto problem = take_number("amount", given.amount, made.amount)) return problem;
  if (auto problem = take_number("min", given.min, made.min)) return problem;
  if (auto problem = take_number("max", given.max, made.max)) return problem;
  if (made.min > made.max) return wrong("min", R"("min" is greater than "max")");
  return std::nullopt;
}

// What an operation means depends on the batch.
OptionalProblem check_atomicity(const BatchBody& body) {
  for (std::size_t i = 0; i < body.operations.size(); ++i) {
    const OperationKind kind = body.operations[i].kind;
    if (kind != (body.atomic ? OperationKind::restore : OperationKind::check)) continue;
    const std::string place = "operations[" + std::to_string(i) + "]";
    return wrong(place + ".op", place + (body.atomic ? ": a restore cannot be part of an atomic batch"
                                                     : R"(: a check protects nothing without "atomic": true)"));
  }
  return std::nullopt;
}

// ---- Both bodies

// The operation of PUT /store is the body itself. Those of a batch are inside {"operations":[…]}.
//
// Values are written back as compact JSON text. Numbers are copied as they came, so none loses a digit.
class OperationReader : public JsonEvents {
 public:
  OperationReader(bool batch, std::size_t value_bytes_max)
      : frame_(batch ? "{[{" : "{"), value_bytes_max_(value_bytes_max) {}

  std::vector<StoreOperation> operations;
  bool has_operations = false;  // a batch
  std::optional<bool> atomic;

  // Nothing is gathered that could not be stored, in base64 or not.
  [[nodiscard]] OptionalProblem check_size() const {
    const std::size_t json_bytes = members_.type ? json_.size() / json_bytes_per_flat_byte : json_.size();
    if (std::max(text_.size() / 4 * 3, json_bytes) <= value_bytes_max_) return std::nullopt;
    return here(body_too_large(value_bytes_max_, std::nullopt));
  }

  bool on_object_begin(Code& ec) { return begin('{', ec); }
  bool on_object_end(std::size_t, Code& ec) {
    end('}');
    if (depth_ + 1 != frame_.size()) return true;
    if (operations.size() == limits::batch_operations_max) {
      constexpr std::size_t most = limits::batch_operations_max;
      Problem too_large{"batch-too-large", "a batch has at most " + std::to_string(most) + " operations"};
      return refuse(ec, std::move(too_large).with_limit(most));
    }
    drop_unset(members_);
    if (!is_batch()) {
      problem = complete_put(members_);
      if (problem) return refuse(ec, std::move(*problem));
    }
    StoreOperation made;
    for (const auto take :
         {take_kind, take_key, take_value, take_form, take_condition, take_expiry, take_version_and_amount}) {
      problem = take(members_, made);  // not a local variable, which hardening would clear each time
      if (problem) return refuse(ec, here(std::move(*problem)));
    }
    for (const MemberRule& rule : member_rules) (members_.*rule.member).reset();
    const std::size_t size = made.value.bytes.size();
    if (size > value_bytes_max_) return refuse(ec, here(value_too_large(value_bytes_max_, size).with_field("value")));
    operations.push_back(std::move(made));
    return true;
  }
  bool on_array_begin(Code& ec) { return begin('[', ec); }
  bool on_array_end(std::size_t, Code&) {
    end(']');
    return true;
  }

  bool on_key_part(Text part, std::size_t, Code&) { return add(part); }
  bool on_key(Text part, std::size_t, Code& ec) {
    const std::string name = finish(part);
    if (depth_ < frame_.size()) return begin_operations(name, ec);
    if (depth_ == frame_.size()) return begin_member(name, ec);
    append_json_string(json_, name);
    json_.push_back(':');
    return true;
  }

  bool on_string_part(Text part, std::size_t, Code&) { return add(part); }
  bool on_string(Text part, std::size_t, Code& ec) {
    std::string text = finish(part);
    if (depth_ < frame_.size()) return refuse_place(ec);
    if (depth_ == frame_.size()) {
      members_.*member_ = Member{std::move(text)};
    } else {
      append_json_string(json_, text);
      end_element();
    }
    return true;
  }

  bool on_number_part(Text part, Code&) { return add(part); }
  bool on_int64(std::int64_t, Text part, Code& ec) { return literal(finish(part), ec); }
  bool on_uint64(std::uint64_t, Text part, Code& ec) { return literal(finish(part), ec); }
  bool on_double(double, Text part, Code& ec) { return literal(finish(part), ec); }
  bool on_bool(bool value, Code& ec) { return literal(value ? "true" : "false", ec); }
  bool on_null(Code& ec) { return literal("null", ec); }

 private:
  [[nodiscard]] bool is_batch() const noexcept { return frame_.size() > 1; }
  bool add(Text part) {
    text_.append(part);
    return true;
  }
  std::string finish(Text part) {
    if (text_.empty()) return std::string(part);
    text_.append(part);
    return std::exchange(text_, {});
  }

  bool refuse(Code& ec, Problem why) {
    problem = std::move(why);
    ec = json::error::exception;
    return false;
  }
  // In a batch, the place of the operation goes in front of the detail and into the field.
  [[nodiscard]] Problem here(Problem why) const {
    if (!is_batch()) return why;
    const std::string place = "operations[" + std::to_string(operations.size()) + "]";
    why.detail = place + ": " + why.detail;
    why.field = why.field ? place + "." + *why.field : place;
    return why;
  }
  // Not an operation, or not what must be around it.
  bool refuse_place(Code& ec) {
    if (depth_ == 2) return refuse(ec, here({"body-invalid", "an operation must be an object"}));
    if (at_atomic_) return refuse(ec, wrong("atomic", "\"atomic\" is true or false"));
    if (depth_ == 1) return refuse(ec, wrong("operations", "\"operations\" must be an array"));
    return refuse(ec, {"body-invalid", is_batch() ? "the body must be an object with \"operations\""
                                                  : "the body must be a JSON object with \"key\" and \"value\""});
  }

  bool begin_operations(const std::string& name, Code& ec) {
    if (is_spelling_of(name, "operations") && !std::exchange(has_operations, true)) return true;
    at_atomic_ = is_spelling_of(name, "atomic") && !atomic;
    return at_atomic_ || refuse(ec, wrong(name, R"(only "operations" and "atomic" are understood here, once)"));
  }
  bool begin_member(const std::string& name, Code& ec) {
    const auto* rule = std::ranges::find(member_rules, name, &MemberRule::name);
    if (rule == member_rules.end()) {
      rule = std::ranges::find_if(member_rules, [&name](const auto& one) { return is_spelling_of(name, one.name); });
    }
    if (rule == member_rules.end()) {
      return refuse(ec, is_batch() ? here(wrong(name, "unknown member")) : unknown_in_put(name));
    }
    member_ = rule->member;
    return !(members_.*member_) || refuse(ec, here(wrong(name, "the member \"" + name + "\" appears twice")));
  }

  // Each element is followed by a comma, which the end of its structure replaces.
  bool begin(char bracket, Code& ec) {
    if (at_atomic_ || (depth_ < frame_.size() && frame_[depth_] != bracket)) return refuse_place(ec);
    if (depth_ >= frame_.size()) json_.push_back(bracket);
    ++depth_;
    return true;
  }
  void end(char bracket) {
    if (--depth_ < frame_.size()) return;
    if (json_.ends_with(',')) json_.pop_back();
    json_.push_back(bracket);
    end_element();
  }
  bool literal(std::string_view text, Code& ec) {
    if (at_atomic_ && (text == "true" || text == "false" || text == "null")) {
      atomic = text == "true";
      at_atomic_ = false;
      return true;
    }
    if (depth_ < frame_.size()) return refuse_place(ec);
    json_.append(text);
    end_element();
    return true;
  }
  void end_element() {
    if (depth_ > frame_.size()) json_.push_back(',');
    else members_.*member_ = Member{std::exchange(json_, {}), false};
  }

  const std::string_view frame_;  // what opens before the members of an operation
  const std::size_t value_bytes_max_;
  Members members_;  // of the operation that is being read
  std::size_t depth_ = 0;  // beyond the frame: inside a value
  bool at_atomic_ = false;  // the value of that member comes next
  std::optional<Member> Members::* member_ = nullptr;
  std::string text_;  // of the name, string or number that is being read
  std::string json_;  // of the value
};

// ---- Answers

void append_type_and_count(std::string& out, Shape shape, std::optional<std::uint64_t> count) {
  out.append("\"type\":").append(json_string(row_of(shape).name));
  if (count) out.append(",\"count\":").append(std::to_string(*count));
}

// Returns false, and appends nothing, if the value is not a flat collection.
bool append_collection_members(std::string& out, const Value& value) {
  const Shape shape = shape_of(value.content_type);
  const auto members = shape == Shape::string ? std::nullopt : decode_collection(value.bytes, shape);
  if (!members) return false;
  append_type_and_count(out, shape, count_of(*members, shape));
  if (value.bytes.size() <= converted_value_bytes_max) append_collection(out.append(",\"value\":"), *members, shape);
  append_value_member(out.append(","), value.bytes, ValueForm::bytes);
  return true;
}

}  // namespace

Task<OptionalProblem> parse_put_body(std::string_view text, std::size_t value_bytes_max, Turn* turn,
                                     StoreOperation& into, std::string_view content_type) {
  json::basic_parser<OperationReader> parser({.max_depth = limits::json_depth_max}, false, value_bytes_max);
  const EncodedText body = json_text(text, content_type);
  if (auto problem = co_await read_json(body, limits::json_depth_max, parser, turn)) co_return problem;
  into = std::move(parser.handler().operations.front());
  co_return std::nullopt;
}

Task<OptionalProblem> parse_batch_body(std::string_view text, std::size_t value_bytes_max, Turn* turn, BatchBody& into,
                                       std::string_view content_type) {
  // A value may be as deep as anywhere else, inside the object, the array and the operation.
  constexpr int depth_max = limits::json_depth_max + 3;
  json::basic_parser<OperationReader> parser({.max_depth = depth_max}, true, value_bytes_max);
  if (auto problem = co_await read_json(json_text(text, content_type), depth_max, parser, turn)) co_return problem;
  if (!parser.handler().has_operations) co_return wrong("operations", "the member \"operations\" is missing");
  into.operations = std::move(parser.handler().operations);
  into.atomic = parser.handler().atomic.value_or(false);
  co_return check_atomicity(into);
}

bool is_json(std::string_view text, std::size_t depth_max) {
  if (!is_utf8(text)) return false;
  json::basic_parser<JsonEvents> parser({.max_depth = depth_max});
  boost::system::error_code ec;
  const std::size_t used = parser.write_some(false, text.data(), text.size(), ec);
  if (!ec) return parser.done() && only_blanks(text.substr(used));
  const auto whole = without_half_pairs(text);
  return whole && is_json(*whole, depth_max);
}

ValueForm form_of(std::string_view bytes, std::string_view content_type) {
  if (claims_json(content_type) && is_json(bytes)) return ValueForm::json;
  return form_unless_json(bytes, content_type);
}

Task<ValueForm> form_of(std::string_view bytes, std::string_view content_type, Turn* turn) {
  if (bytes.size() <= json_piece_bytes) return Task<ValueForm>(form_of(bytes, content_type));
  return form_of_long(bytes, content_type, turn);
}

void append_key_and_version(std::string& out, std::string_view key, const Version& version) {
  out.append("\"key\":");
  append_json_string(out, key);
  out.append(",\"version\":\"");
  const std::size_t at = out.size();
  out.resize(at + Version::text_size);
  version.write_text(&out[at]);
  out.push_back('"');
}

void append_value_member(std::string& out, std::string_view bytes, ValueForm form) {
  if (form == ValueForm::bytes) {
    out.append("\"value_base64\":\"");
    append_base64(out, bytes);
    out.push_back('"');
  } else {
    out.append("\"value\":");
    if (form == ValueForm::json) out.append(bytes);
    else append_json_string(out, bytes);
  }
}

ValueForm append_value_members(std::string& out, const Value& value) {
  ARMAZEM_ASSERT(value.form != ValueForm::paged);
  if (append_collection_members(out, value)) return ValueForm::json;
  const std::optional<Value> readable = converted(value);
  const Value& shown = readable ? *readable : value;
  append_value_member(out, shown.bytes, shown.form);
  if (readable && value.form == ValueForm::bytes) {
    out.push_back(',');
    append_value_member(out, value.bytes, ValueForm::bytes);
  }
  return shown.form;
}

void append_entry_members(std::string& out, std::string_view key, const Record& record, std::size_t value_bytes,
                          EntryValue form) {
  append_key_and_version(out, key, record.version);
  append_json_member(out, "written_at", rfc3339(record.version.ms()));
  const Value& value = record.value;
  const bool is_head = value.form == ValueForm::paged;
  out.append(",\"size\":").append(std::to_string(is_head ? flat_size_in_head(value.bytes) : value_bytes));
  const auto relabelled = value.form == ValueForm::bytes ? std::nullopt : relabelled_as_utf8(value.bytes, value.content_type);
  append_json_member(out, "content_type", relabelled ? *relabelled : value.content_type);
  if (record.expires_at_ms) append_json_member(out, "expires_at", rfc3339(*record.expires_at_ms));
  if (form == EntryValue::left_out || is_head) {
    const Shape shape = shape_of(value.content_type);
    if (shape == Shape::string) return;
    return append_type_and_count(out.append(","), shape, count_of_members(value.bytes, value.content_type, value.form));
  }
  out.push_back(',');
  if (form == EntryValue::base64) return append_value_member(out, record.value.bytes, ValueForm::bytes);
  const auto begin = static_cast<std::ptrdiff_t>(out.size());
  // Line breaks inside JSON strings are escaped, so the raw ones only separate tokens.
  if (append_value_members(out, record.value) == ValueForm::json) {
    std::replace_if(out.begin() + begin, out.end(), [](char c) { return c == '\n' || c == '\r'; }, ' ');
  }
}

}  // namespace armazem::http
