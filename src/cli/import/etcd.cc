// `etcdctl get --write-out json`, or only its "kvs": keys and values are in base64, and an empty value is left out.
#include <algorithm>
#include <utility>

#include "cli/import/entry_fields.h"
#include "cli/import/formats.h"
#include "cli/import/json_source.h"
#include "core/text.h"

namespace armazem::cli {
namespace {

class EtcdSource final : public JsonSource {
 public:
  using JsonSource::JsonSource;

 private:
  bool read(const JsonItem& item, ImportEntry& entry) override {
    if (item.name == "more" && item.text == "true")
      set_cut_off("has only some of etcd's keys; get them without --limit");
    if (item.name == "header" || item.name == "count" || item.name == "more" || item.text == "null") return false;
    if (!item.name.empty() && item.name != "kvs") {
      set_error(entry, "etcdctl writes no member " + quoted_start(item.name));
      return true;
    }
    JsonRecord record(item, entry);
    record.take_key();
    std::optional<std::string> key = decode_base64(entry.key);
    if (!key) record.refuse("the key is not base64");
    else if (!is_utf8(*key)) record.refuse("the key is not UTF-8");
    else entry.key = std::move(*key);
    set_base64_value(entry, record.take_text("value").value_or(""));
    if (first_line_ == 0) first_line_ = entry.line;
    has_values_ = has_values_ || !entry.value.empty();
    const std::string_view lease = record.take("lease").value_or("0");
    if (lease != "0" && lease != "\"0\"") lose(entry.line, "etcd's leases are not imported: the key does not expire");
    record.drop({"create_revision", "mod_revision", "version"});
    lose_rest(record, entry.line);
    return true;
  }

  void at_end(bool ended_early) override {
    JsonSource::at_end(ended_early);
    if (first_line_ != 0 && !has_values_) lose(first_line_, "all values are empty; was etcdctl run with --keys-only?");
  }

  std::uint64_t first_line_ = 0;
  bool has_values_ = false;
};

}  // namespace

OpenedSource open_etcd_answer(TextInput& input) {
  const JsonBeginning first = json_beginning(input.head());
  const bool only_kvs = std::ranges::any_of(first.members, [](const auto& member) { return member.first == "key"; });
  return std::make_unique<EtcdSource>(only_kvs ? json_records(input) : json_members(input, "kvs"));
}

}  // namespace armazem::cli
