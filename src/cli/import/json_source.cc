#include "cli/import/json_source.h"

#include <algorithm>
#include <utility>

#include "cli/import/collection_json.h"
#include "cli/import/entry_fields.h"
#include "core/collection.h"
#include "core/text.h"
#include "http/protocol/spellings.h"

namespace armazem::cli {
namespace {

constexpr std::string_view only_a_part = "it is only a part of a collection; import the file with --format armazem";

}  // namespace

JsonRecord::JsonRecord(const JsonItem& item, ImportEntry& entry) : entry_(entry) {
  Result<std::vector<JsonMember>> members = split_members(item.text);
  if (members) members_ = std::move(*members);
  else refuse(is_utf8(item.text) ? members.error().message : std::string(not_utf8));
}

void JsonRecord::refuse(std::string why) { set_error(entry_, std::move(why)); }

std::optional<std::string_view> JsonRecord::take_raw(std::string_view name) {
  const auto is_it = [name](const JsonMember& member) { return http::is_spelling_of(member.name, name); };
  const auto found = std::ranges::find_if(members_, is_it);
  if (found == members_.end()) return std::nullopt;
  const std::string_view value = found->value;
  if (std::erase_if(members_, is_it) > 1) refuse("the member \"" + std::string(name) + "\" appears twice");
  return value;
}

std::optional<std::string_view> JsonRecord::take(std::string_view name) {
  const std::optional<std::string_view> value = take_raw(name);
  return value == "null" ? std::nullopt : value;
}

std::optional<std::string> JsonRecord::take_text(std::string_view name) {
  const std::optional<std::string_view> value = take(name);
  if (!value) return std::nullopt;
  std::optional<std::string> text = string_of(*value);
  if (!text) refuse("\"" + std::string(name) + "\" must be a string of whole characters");
  return text;
}

void JsonRecord::drop(std::initializer_list<std::string_view> names) {
  for (const std::string_view name : names) take_raw(name);
}

void JsonRecord::take_key() {
  const std::optional<std::string_view> key = take("key");
  if (!key) {
    refuse("an entry needs a \"key\"");
  } else if (key->find_first_not_of("-0123456789") == std::string_view::npos) {
    entry_.key = *key;
  } else if (std::optional<std::string> text = string_of(*key)) {
    entry_.key = std::move(*text);
  } else {
    refuse("\"key\" must be a string of whole characters");
  }
}

void JsonRecord::take_part() {
  const std::optional<std::string_view> number = take("part");
  if (!number) return;
  const std::int64_t parsed = http::parse_whole_number(unquoted(*number)).value_or(-1);
  if (parsed < 0) refuse("\"part\" must be a number from 0");
  entry_.part = {static_cast<std::uint64_t>(parsed), take("last") == "true"};
  // An export has its own name for the bytes of a part. The server's list has the usual one.
  for (JsonMember& member : members_) {
    if (http::is_spelling_of(member.name, "part_base64")) member.name = "value_base64";
  }
}

void JsonRecord::take_value_and_expiry() {
  const std::optional<std::string_view> value = take_raw("value");
  if (std::optional<std::string> encoded = take_text("value_base64")) {
    entry_.value = std::move(*encoded);
    entry_.form = ImportEntry::Form::base64;
    // A list has both for text in another charset. The server checks that they agree.
    if (value && value != "null") entry_.more_members.append(",\"value\":").append(*value);
  } else if (value) {
    set_json_value(entry_, *value);
  } else if (take("part_base64")) {
    refuse(std::string(only_a_part));
  } else {
    refuse("an entry needs a \"value\"");
  }
  entry_.content_type = take_text("content_type").value_or("");
  encode_json_collection(entry_);
  if (shape_of(entry_.content_type) != Shape::string) {
    drop({"type", "count"});
    if (take_raw("part")) refuse(std::string(only_a_part));
  }
  if (const std::optional<std::string> time = take_text("expires_at")) set_expiry_time(entry_, *time);
  if (const std::optional<std::string_view> ttl = take("ttl")) set_ttl(entry_, unquoted(*ttl));
}

NextEntry JsonSource::next() {
  while (true) {
    const NextItem item = items_->next();
    if (!item) return fail(item.error());
    if (!*item) break;
    ImportEntry entry;
    entry.line = (*item)->line;
    if (read(**item, entry)) return std::optional(std::move(entry));
    if (refusal_) return fail(*refusal_);
  }
  at_end(items_->ended_early());
  return std::optional<ImportEntry>();
}

void JsonSource::at_end(bool ended_early) {
  if (ended_early) set_cut_off("is cut off: it ends in the middle of the JSON");
}

void JsonSource::lose_rest(const JsonRecord& record, std::uint64_t line) {
  for (const JsonMember& member : record.rest()) {
    const bool is_empty = member.value == "null" || member.value == "{}" || member.value == "\"\"";
    if (!is_empty) lose(line, "the member " + quoted_start(member.name) + " is not imported");
  }
}

std::string unquoted(std::string_view json) { return string_of(json).value_or(std::string(json)); }

void set_json_value(ImportEntry& entry, std::string_view json) {
  if (!json.starts_with('"')) {
    entry.value = json;
    entry.form = ImportEntry::Form::json;
  } else if (std::optional<std::string> text = string_of(json)) {
    entry.value = std::move(*text);
  } else {
    set_error(entry, "the value has half of a character (a lone surrogate)");
  }
}

}  // namespace armazem::cli
