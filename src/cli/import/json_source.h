// What the formats in JSON share: a source that makes an entry of each item, and the members of a record.
#pragma once

#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/answer_formats.h"
#include "cli/import/entry_source.h"
#include "cli/import/json_items.h"

namespace armazem::cli {

// Members are taken by any spelling of their name, so that those that nobody has taken can be reported. The first thing
// that is wrong becomes the error of the entry.
class JsonRecord {
 public:
  // Both must outlive it.
  JsonRecord(const JsonItem& item, ImportEntry& entry);

  // The JSON text of the member; nullopt if there is none.
  std::optional<std::string_view> take_raw(std::string_view name);
  // The same, but null counts as none.
  std::optional<std::string_view> take(std::string_view name);
  std::optional<std::string> take_text(std::string_view name);
  void drop(std::initializer_list<std::string_view> names);
  [[nodiscard]] const std::vector<JsonMember>& rest() const noexcept { return members_; }

  void take_key();
  // "part" and "last", if the record has them. Call it before `take_value_and_expiry`.
  void take_part();
  // Our own names: "value" or "value_base64", "content_type", "expires_at" and "ttl".
  void take_value_and_expiry();
  void refuse(std::string why);

 private:
  ImportEntry& entry_;
  std::vector<JsonMember> members_;
};

class JsonSource : public EntrySource {
 public:
  explicit JsonSource(std::unique_ptr<JsonItems> items) noexcept : items_(std::move(items)) {}
  NextEntry next() final;

 protected:
  // False: the item is no entry.
  virtual bool read(const JsonItem& item, ImportEntry& entry) = 0;
  virtual void at_end(bool ended_early);
  void lose_rest(const JsonRecord& record, std::uint64_t line);
  // In `read`: the whole input cannot be imported.
  void refuse_input(Error why) { refusal_ = std::move(why); }

 private:
  std::unique_ptr<JsonItems> items_;
  std::optional<Error> refusal_;
};

// The content of a string, or any other JSON as it is: some programs write numbers in quotes.
[[nodiscard]] std::string unquoted(std::string_view json);
// A string becomes text, and anything else stays JSON.
void set_json_value(ImportEntry& entry, std::string_view json);

}  // namespace armazem::cli
