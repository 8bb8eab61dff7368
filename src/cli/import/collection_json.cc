#include "cli/import/collection_json.h"

#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>
#include <deque>
#include <utility>

#include "cli/import/entry_fields.h"
#include "core/collection.h"
#include "core/text.h"

namespace armazem::cli {
namespace {

std::optional<std::string> member_bytes(const boost::json::value& member) {
  if (member.is_string()) return std::string(member.get_string());
  const boost::json::object* const object = member.if_object();
  const boost::json::value* const encoded =
      object != nullptr && object->size() == 1 ? object->if_contains("base64") : nullptr;
  if (encoded == nullptr || !encoded->is_string()) return std::nullopt;
  return decode_base64(encoded->get_string());
}

std::optional<Value> collection_of(const boost::json::value& json, Shape shape) {
  std::deque<std::string> kept;  // the members point into it
  Collection unsorted;
  if (shape == Shape::hash && json.is_object()) {
    for (const auto& field : json.get_object()) {
      std::optional<std::string> bytes = member_bytes(field.value());
      if (!bytes) return std::nullopt;
      unsorted.push_back({field.key(), kept.emplace_back(std::move(*bytes))});
    }
  } else if (shape == Shape::set && json.is_array()) {
    for (const boost::json::value& member : json.get_array()) {
      std::optional<std::string> bytes = member_bytes(member);
      if (!bytes) return std::nullopt;
      unsorted.push_back({kept.emplace_back(std::move(*bytes))});
    }
  }
  if (unsorted.empty()) return std::nullopt;
  Collection members;
  merge_members(members, std::move(unsorted));
  return encode_collection(members, shape);
}

}  // namespace

void encode_json_collection(ImportEntry& entry) {
  const Shape shape = shape_of(entry.content_type);
  if (shape == Shape::string || entry.form != ImportEntry::Form::json) return;
  boost::system::error_code ec;
  const std::optional<Value> value = collection_of(boost::json::parse(entry.value, ec), shape);
  if (!value) {
    set_error(entry, std::string(shape == Shape::hash ? "a hash is an object" : "a set is an array") +
                         R"( with at least one member, each a string or {"base64":"…"})");
    return;
  }
  entry.value.clear();
  append_base64(entry.value, value->bytes);
  entry.form = ImportEntry::Form::base64;
}

}  // namespace armazem::cli
