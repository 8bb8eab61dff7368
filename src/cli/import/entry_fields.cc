#include "cli/import/entry_fields.h"

#include <utility>

#include "core/key.h"
#include "core/limits.h"
#include "core/text.h"
#include "http/protocol/field_values.h"
#include "http/protocol/spellings.h"

namespace armazem::cli {

void set_error(ImportEntry& entry, std::string why) {
  if (entry.error.empty()) entry.error = std::move(why);
}

void set_expiry_time(ImportEntry& entry, std::string_view time) {
  if (time.empty() || http::is_unset_time(time)) return;
  entry.expires_at_ms = http::parse_time(time);
  if (entry.expires_at_ms) return;
  set_error(entry, "the expiry " + quoted_start(time) + " is not a time with a zone, like 2026-11-23T21:00:00Z");
}

void set_ttl(ImportEntry& entry, std::string_view amount, std::int64_t unit_ms) {
  if (amount.empty()) return;
  // In many countries 3.600 is 3600, and so 1.000 must not pass for 1.
  const std::size_t point = amount.find('.');
  const bool may_be_grouped = point <= 3 && amount.size() == point + 4;
  const std::int64_t number = may_be_grouped ? 0 : http::parse_whole_number(amount).value_or(0);
  const std::int64_t number_max = std::int64_t{limits::ttl_seconds_max} * 1000 / unit_ms;
  if (number >= 1 && number <= number_max) {
    entry.ttl_seconds = (number * unit_ms + 999) / 1000;
    return;
  }
  const std::string rule =
      unit_ms == 1000 ? http::ttl_rule() : "a whole number from 1 to " + std::to_string(number_max);
  set_error(entry, "the time to live " + quoted_start(amount) + " is not " + rule);
}

void set_base64_value(ImportEntry& entry, std::string encoded) {
  const std::optional<std::string> bytes = decode_base64(encoded);
  if (!bytes) set_error(entry, "the value is not base64");
  if (bytes && entry.content_type.empty() && is_utf8(*bytes)) entry.content_type = "text/plain; charset=utf-8";
  entry.value = std::move(encoded);
  entry.form = ImportEntry::Form::base64;
}

std::string quoted_start(std::string_view text) {
  constexpr std::size_t shown_bytes = 60;
  const std::string_view start = utf8_prefix(text, shown_bytes);
  return "'" + std::string(start) + (start.size() < text.size() ? "…'" : "'");
}

Result<std::string> operation_of(const ImportEntry& entry) {
  if (!entry.error.empty()) return fail(ErrorCode::invalid_argument, entry.error);
  if (!is_utf8(entry.key) || !is_utf8(entry.value) || !is_utf8(entry.content_type)) {
    return fail(ErrorCode::invalid_argument, std::string(not_utf8));
  }
  if (const Result<Key> key = Key::parse(entry.key); !key) return fail(key.error());
  std::string operation = entry.version.empty() ? R"({"op":"put")" : R"({"op":"restore")";
  operation.reserve(entry.key.size() + entry.value.size() + 200);
  append_json_member(operation, "key", entry.key);
  if (!entry.version.empty()) append_json_member(operation, "version", entry.version);
  if (!entry.content_type.empty()) append_json_member(operation, "content_type", entry.content_type);
  if (entry.expires_at_ms) append_json_member(operation, "expires_at", http::rfc3339(*entry.expires_at_ms));
  if (entry.ttl_seconds) operation.append(",\"ttl\":").append(std::to_string(*entry.ttl_seconds));
  if (entry.form == ImportEntry::Form::json) {
    operation.append(",\"value\":").append(entry.value);
  } else {
    append_json_member(operation, entry.form == ImportEntry::Form::text ? "value" : "value_base64", entry.value);
  }
  operation.append(entry.more_members).push_back('}');
  return operation;
}

}  // namespace armazem::cli
