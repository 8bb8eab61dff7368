// `consul kv export`, and the answer to Consul's GET /v1/kv/?recurse: values are in base64, and an empty one may be null.
#include <algorithm>

#include "cli/import/entry_fields.h"
#include "cli/import/formats.h"
#include "cli/import/json_source.h"
#include "http/protocol/spellings.h"

namespace armazem::cli {
namespace {

class ConsulSource final : public JsonSource {
 public:
  using JsonSource::JsonSource;

 private:
  bool read(const JsonItem& item, ImportEntry& entry) override {
    JsonRecord record(item, entry);
    record.take_key();
    const auto is_value = [](const JsonMember& member) { return http::is_spelling_of(member.name, "value"); };
    if (std::ranges::none_of(record.rest(), is_value)) record.refuse("an entry needs a \"value\"");
    set_base64_value(entry, record.take_text("value").value_or(""));
    const std::string flags = unquoted(record.take("flags").value_or("0"));
    if (http::parse_whole_number(flags) != 0) lose(entry.line, "Consul's flags are not imported");
    record.drop({"create_index", "modify_index", "lock_index"});
    lose_rest(record, entry.line);
    return true;
  }
};

}  // namespace

OpenedSource open_consul_export(TextInput& input) { return std::make_unique<ConsulSource>(json_records(input)); }

}  // namespace armazem::cli
