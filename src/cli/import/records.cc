// Objects with "key" and "value", in an array or in lines. Beside our own members they may have those of wrangler's bulk
// file: "base64", "expiration" (seconds since 1970) and "expiration_ttl".
#include <utility>

#include "cli/import/entry_fields.h"
#include "cli/import/formats.h"
#include "cli/import/json_source.h"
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

class RecordSource final : public JsonSource {
 public:
  using JsonSource::JsonSource;

 private:
  bool read(const JsonItem& item, ImportEntry& entry) override {
    JsonRecord record(item, entry);
    record.take_key();
    record.take_value_and_expiry();
    take_wrangler_members(record, entry);
    if (record.take("flags")) {
      note(entry.line, "the member 'flags' is not imported; if the value is Consul's base64, use --format consul");
    }
    note_rest(record, entry.line);
    return true;
  }
};

}  // namespace

OpenedSource open_records(TextInput& input) { return std::make_unique<RecordSource>(json_records(input)); }

}  // namespace armazem::cli
