#include "http/handlers/stream_json.h"

#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "core/limits.h"
#include "core/stream_members.h"
#include "core/text.h"
#include "http/handlers/collection_json.h"

namespace armazem::http {
namespace {

// ---- Writing JSON

class StreamMemberWriter {
 public:
  explicit StreamMemberWriter(std::string& out) noexcept : out_(out) {}

  void operator()(const StreamState& state) {
    begin("state");
    id("last_id", state.last_id);
    id("max_deleted_id", state.max_deleted_id);
    number("entries_added", state.entries_added);
  }
  void operator()(const StreamEntry& entry) {
    begin("entry");
    id("id", entry.id);
    const std::vector<std::string_view> texts = decode_fields(entry.fields);
    named("fields");
    for (std::size_t i = 0; i + 1 < texts.size(); i += 2) {
      append_member_text(out_.append(i == 0 ? "[[" : "],["), texts[i]);
      append_member_text(out_.append(","), texts[i + 1]);
    }
    out_.append("]]");
  }
  void operator()(const StreamGroup& group) {
    begin("group");
    append_member_text(named("group"), group.name);
    id("last_id", group.last_id);
    number("entries_read", group.entries_read);
  }
  void operator()(const StreamConsumer& consumer) {
    begin("consumer");
    append_member_text(named("group"), consumer.group);
    append_member_text(named("consumer"), consumer.name);
    number("seen_ms", consumer.seen_ms);
    number("active_ms", consumer.active_ms);
  }
  void operator()(const PendingEntry& pending) {
    begin("pending");
    append_member_text(named("group"), pending.group);
    id("id", pending.id);
    append_member_text(named("consumer"), pending.consumer);
    number("delivered_ms", pending.delivered_ms);
    number("deliveries", pending.deliveries);
  }

 private:
  void begin(std::string_view kind) { append_json_string(out_.append("{\"kind\":"), kind); }
  std::string& named(std::string_view name) { return out_.append(",\"").append(name).append("\":"); }
  void id(std::string_view name, StreamId value) { append_json_string(named(name), value.text()); }
  void number(std::string_view name, std::optional<std::uint64_t> value) {
    named(name).append(value ? std::to_string(*value) : "null");
  }

  std::string& out_;
};

// ---- Reading JSON

std::optional<std::string> stream_text_in(const boost::json::value& given) {
  if (const boost::json::string* const text = given.if_string()) return std::string(text->data(), text->size());
  if (const std::int64_t* const number = given.if_int64()) return std::to_string(*number);
  const boost::json::object* const wrapper = given.if_object();
  const boost::json::value* const encoded = wrapper != nullptr ? wrapper->if_contains("base64") : nullptr;
  if (encoded == nullptr || wrapper->size() != 1 || !encoded->is_string()) return std::nullopt;
  return decode_base64({encoded->get_string().data(), encoded->get_string().size()});
}

// Reads one object, and keeps the first thing that is wrong with it.
class StreamMemberReader {
 public:
  explicit StreamMemberReader(const boost::json::object& object) noexcept : object_(object) {}

  Result<EncodedMember> run() {
    const std::string kind = object_.contains("kind") ? text("kind") : "entry";
    const StreamMember member = of_kind(kind);
    if (error_.empty() && taken_ != object_.size()) error_ = "it has more than this kind takes";
    if (!error_.empty()) return fail(ErrorCode::invalid_argument, error_);
    return encode_stream_member(member);
  }

 private:
  StreamMember of_kind(std::string_view kind) {
    if (kind == "state") return StreamState{id("last_id"), id("max_deleted_id"), number("entries_added")};
    if (kind == "entry") return StreamEntry{entry_id(), fields()};
    if (kind == "group") return StreamGroup{name("group"), id("last_id"), number_if_known("entries_read")};
    if (kind == "consumer") {
      return StreamConsumer{name("group"), name("consumer"), number("seen_ms"), number_if_known("active_ms")};
    }
    expect(kind == "pending", "kind", R"("state", "entry", "group", "consumer" or "pending")");
    return PendingEntry{name("group"), entry_id(), name("consumer"), number("delivered_ms"), number("deliveries")};
  }

  void expect(bool rule, std::string_view member, std::string_view form) {
    if (!rule && error_.empty()) error_ = json_string(member) + " must be " + std::string(form);
  }

  // A member that is missing reads as null.
  const boost::json::value& take(std::string_view member) {
    const boost::json::value* const found = object_.if_contains({member.data(), member.size()});
    taken_ += found != nullptr ? 1 : 0;
    return found != nullptr ? *found : null_;
  }

  std::string text(std::string_view member) {
    const std::optional<std::string> found = stream_text_in(take(member));
    expect(found.has_value(), member, "a text");
    return found.value_or("");
  }

  std::string name(std::string_view member) {
    std::string found = text(member);
    expect(found.size() <= limits::stream_name_bytes_max, member,
           "at most " + std::to_string(limits::stream_name_bytes_max) + " bytes");
    return found;
  }

  StreamId id(std::string_view member) {
    const std::optional<StreamId> found = StreamId::of_text(stream_text_in(take(member)).value_or(""));
    expect(found.has_value(), member, R"(an id like "1700000000000-0")");
    return found.value_or(StreamId());
  }

  StreamId entry_id() {
    const StreamId found = id("id");
    expect(found != StreamId(), "id", R"(above "0-0")");
    return found;
  }

  std::optional<std::uint64_t> number_if_known(std::string_view member) {
    const boost::json::value& given = take(member);
    const bool is_number = given.is_int64() && given.get_int64() >= 0;
    expect(is_number || given.is_null(), member, "a whole number that is not negative");
    return is_number ? std::optional<std::uint64_t>(given.get_int64()) : std::nullopt;
  }

  std::uint64_t number(std::string_view member) {
    const std::optional<std::uint64_t> found = number_if_known(member);
    expect(found.has_value(), member, "a whole number that is not negative");
    return found.value_or(0);
  }

  std::string_view fields() {
    const boost::json::value& given = take("fields");
    std::vector<std::optional<std::string>> texts;
    if (const boost::json::object* const by_name = given.if_object()) {
      for (const auto& field : *by_name) {
        texts.emplace_back(std::string(field.key().data(), field.key().size()));
        texts.push_back(stream_text_in(field.value()));
      }
    } else if (const boost::json::array* const pairs = given.if_array()) {
      for (const boost::json::value& pair : *pairs) {
        const bool is_pair = pair.is_array() && pair.get_array().size() == 2;
        for (std::size_t i = 0; i < 2; ++i)
          texts.push_back(is_pair ? stream_text_in(pair.get_array()[i]) : std::nullopt);
      }
    }
    std::vector<std::string_view> views;
    for (const std::optional<std::string>& one : texts) {
      if (one) views.emplace_back(*one);
    }
    expect(!views.empty() && views.size() == texts.size(), "fields",
           "an object or an array of [name, value], not empty");
    fields_ = encode_fields(views);
    return fields_;
  }

  const boost::json::object& object_;
  const boost::json::value null_;
  std::size_t taken_ = 0;
  std::string fields_;
  std::string error_;
};

}  // namespace

void append_stream_members(std::string& out, std::span<const CollectionMember> members) {
  out.push_back('[');
  for (const CollectionMember& member : members) {
    if (&member != members.data()) out.push_back(',');
    std::visit(StreamMemberWriter(out), decode_stream_member(member).value_or(StreamMember()));
    out.push_back('}');
  }
  out.push_back(']');
}

Result<Value> stream_from_json(std::string_view json) {
  constexpr std::string_view form = R"(a stream is an array of objects like {"id":"1-0","fields":{"name":"value"}})";
  boost::system::error_code error;
  const boost::json::value parsed = boost::json::parse({json.data(), json.size()}, error);
  const boost::json::array* const objects = parsed.if_array();
  if (objects == nullptr || objects->empty()) return fail(ErrorCode::invalid_argument, std::string(form));
  std::deque<EncodedMember> kept;
  Collection given;
  for (const boost::json::value& object : *objects) {
    if (!object.is_object()) return fail(ErrorCode::invalid_argument, std::string(form));
    Result<EncodedMember> member = StreamMemberReader(object.get_object()).run();
    if (!member) {
      return fail(ErrorCode::invalid_argument,
                  "member " + std::to_string(given.size()) + " of the stream: " + member.error().message);
    }
    kept.push_back(std::move(*member));
    given.push_back({kept.back().name, kept.back().value});
  }
  Collection members;
  merge_members(members, std::move(given));
  if (!is_whole_stream(members)) {
    return fail(ErrorCode::invalid_argument,
                "the stream lacks the group of a consumer, or the consumer of a pending entry");
  }
  return encode_collection(members, Shape::stream);
}

}  // namespace armazem::http
