// Objects with "key" and "value", in an array or in lines. Beside our own members they may have those of wrangler's bulk
// file: "base64", "expiration" (seconds since 1970) and "expiration_ttl".
#include <algorithm>
#include <utility>

#include "cli/import/entry_fields.h"
#include "cli/import/formats.h"
#include "cli/import/json_source.h"
#include "cli/import/redis_dumps.h"
#include "core/version.h"
#include "http/protocol/spellings.h"

namespace armazem::cli {
namespace {

void take_wrangler_members(JsonRecord& record, ImportEntry& entry) {
  const std::optional<bool> encoded = http::parse_flag(unquoted(record.take("base64").value_or("false")));
  if (!encoded) record.refuse("\"base64\" must be true or false");
  if (encoded == true) set_base64_value(entry, std::move(entry.value));
  const std::optional<std::string_view> time = record.take("expiration");
  if (const std::optional<std::string_view> ttl = record.take("expiration_ttl")) {
    set_ttl(entry, unquoted(*ttl));  // it wins over the time, as with Cloudflare
  } else if (time) {
    constexpr std::int64_t seconds_max = 253'402'300'799;  // the end of the year 9999; milliseconds are more
    const std::int64_t seconds = http::parse_whole_number(unquoted(*time)).value_or(0);
    if (seconds > 0 && seconds <= seconds_max) entry.expires_at_ms = static_cast<std::uint64_t>(seconds) * 1000;
    else record.refuse("\"expiration\" must be seconds since 1970");
  }
}

std::optional<std::string> text_of_member(const JsonRecord& record, std::string_view name) {
  for (const JsonMember& member : record.rest()) {
    if (http::is_spelling_of(member.name, name)) return unquoted(member.value);
  }
  return std::nullopt;
}

class RecordSource final : public JsonSource {
 public:
  using JsonSource::JsonSource;

 private:
  // Our own records name the type of a collection by "content_type".
  static Result<void> check_for_dump(const JsonRecord& record, std::uint64_t line) {
    const auto is_usual = [](const JsonMember& member) { return member.name == "key" || member.name == "value"; };
    if (std::ranges::all_of(record.rest(), is_usual)) return {};
    const auto text = [&record](std::string_view name) { return text_of_member(record, name).value_or(""); };
    const std::string type = text("type");
    const std::string database = text("db") + text("database");
    if ((type.empty() && database.empty()) || !text("content_type").empty()) return {};
    const std::string ttl = text("ttl");
    return refuse_entry_of_dump({type, database, ttl}, line);
  }

  bool read(const JsonItem& item, ImportEntry& entry) override {
    JsonRecord record(item, entry);
    if (const Result<void> plain = check_for_dump(record, entry.line); !plain) {
      refuse_input(plain.error());
      return false;
    }
    record.take_key();
    record.take_value_and_expiry();
    if (const std::optional<std::string_view> ttl = record.take("ttl_seconds")) set_ttl(entry, unquoted(*ttl));
    take_wrangler_members(record, entry);
    if (record.take("flags")) {
      lose(entry.line, "the member 'flags' is not imported; if the value is Consul's base64, use --format consul");
    }
    // A list of ours also says how each value was stored there. The copy has a version of its own.
    if (Version::parse(text_of_member(record, "version").value_or(""))) {
      record.drop({"version", "written_at", "size", "source"});
    }
    lose_rest(record, entry.line);
    return true;
  }
};

}  // namespace

OpenedSource open_records(TextInput& input) { return std::make_unique<RecordSource>(json_records(input)); }

}  // namespace armazem::cli
