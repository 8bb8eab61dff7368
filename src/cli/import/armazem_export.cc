// Our own export: entries with their versions, and an end line with their number. Several may follow each other.
// The lines of a collection in parts count as one entry.
#include <utility>

#include "cli/import/formats.h"
#include "cli/import/json_source.h"
#include "http/protocol/spellings.h"

namespace armazem::cli {
namespace {

class ExportSource final : public JsonSource {
 public:
  using JsonSource::JsonSource;

  // Every version that writes an end line also writes `written_at`, so its exports never pass for older ones.
  [[nodiscard]] bool may_be_cut_off() const override { return has_entries_ && !has_end_lines_; }

 private:
  bool read(const JsonItem& item, ImportEntry& entry) override {
    JsonRecord record(item, entry);
    if (const std::optional<std::string_view> end = record.take("end")) {
      const auto counted = http::parse_whole_number(unquoted(record.take("entries").value_or("")));
      complete_ = end == "true" && counted == entries_ && !record.take("next");
      follow(std::nullopt);
      has_end_lines_ = true;
      entries_ = 0;
      return false;
    }
    complete_ = false;
    record.take_part();
    follow(entry.part);
    if (!entry.part || entry.part->number == 0) ++entries_;
    if (record.take("written_at")) has_end_lines_ = true;
    record.take_key();
    entry.version = record.take_text("version").value_or("");
    if (entry.version.empty()) record.refuse("an entry of an export needs a \"version\"; --format jsonl needs none");
    else has_entries_ = true;
    record.take_value_and_expiry();
    record.drop({"size", "source"});
    for (const JsonMember& member : record.rest()) {
      entry.more_members.append(",\"").append(member.name).append("\":").append(member.value);
    }
    return true;
  }

  // Notes whether a line is missing before this one.
  void follow(const std::optional<ImportEntry::Part>& part) noexcept {
    lacks_parts_ = lacks_parts_ || (part ? part->number : 0) != next_part_;
    next_part_ = part && !part->is_last ? part->number + 1 : 0;
  }

  void at_end(bool ended_early) override {
    if (lacks_parts_) return set_cut_off("is not a complete export: a line with a part of a collection is missing");
    if (may_be_cut_off() || (complete_ && !ended_early)) return;
    if (entries_ == 0 && !has_end_lines_) return set_cut_off("is empty, so the program that wrote it may have failed");
    set_cut_off(
        "is not a complete export: its last line must be {\"end\":true,\"entries\":N} with the number of entries. It "
        "was cut off, or lines were added or removed");
  }

  std::int64_t entries_ = 0;  // since the last end line
  std::uint64_t next_part_ = 0;
  bool lacks_parts_ = false;
  bool complete_ = false;
  bool has_entries_ = false;
  bool has_end_lines_ = false;
};

}  // namespace

OpenedSource open_armazem_export(TextInput& input) { return std::make_unique<ExportSource>(json_records(input)); }

}  // namespace armazem::cli
