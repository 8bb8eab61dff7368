// Where an import gets its keys from. A source holds one entry at a time, however many it has.
//
// Thread rule: one thread at a time. Calls may block.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "core/result.h"

namespace armazem::cli {

struct ImportEntry {
  enum class Form : std::uint8_t { text, json, base64 };
  // A large collection comes as consecutive entries. Each has some of its members, in the flat form and in base64.
  struct Part {
    std::uint64_t number = 0;  // The first has 0.
    bool is_last = false;
  };

  std::uint64_t line = 0;  // where it begins, from 1
  std::string error;       // why it cannot be imported; the source has further entries all the same
  std::string key;
  std::string value;
  Form form = Form::text;    // how `value` is written
  std::string content_type;  // empty: the usual one of the form
  std::string version;       // only of our own exports; empty: it gets a new one
  std::optional<std::uint64_t> expires_at_ms;
  std::optional<std::int64_t> ttl_seconds;
  std::string more_members;  // for the server to judge, each like ,"form":"text"
  std::optional<Part> part;
};
using NextEntry = Result<std::optional<ImportEntry>>;

// What the user is told about a source, once for each kind.
class ImportNotes {
 public:
  struct Seen {
    std::uint64_t first_line = 0;
    std::uint64_t count = 0;
  };
  using Kinds = std::map<std::string, Seen, std::less<>>;

  void add(std::uint64_t line, std::string_view text) {
    constexpr std::size_t kinds_max = 32;
    if (kinds_.size() >= kinds_max && !kinds_.contains(text)) text = "there is more of this kind";
    auto found = kinds_.find(text);
    if (found == kinds_.end()) found = kinds_.emplace(text, Seen{line, 0}).first;
    ++found->second.count;
  }
  [[nodiscard]] const Kinds& kinds() const noexcept { return kinds_; }

 private:
  Kinds kinds_;
};

class EntrySource {
 public:
  using Counts = std::map<std::string, std::uint64_t>;

  virtual ~EntrySource() = default;

  // nullopt at the end. After an error nothing more can be read.
  virtual NextEntry next() = 0;
  // Returns true if the source adds the prefix itself, because it belongs after the mark of a key's database.
  virtual bool take_prefix(std::string_view /*prefix*/) { return false; }

  // After the end: what shows that entries are missing; empty: nothing does.
  [[nodiscard]] const std::string& cut_off() const noexcept { return cut_off_; }
  // After the end: it is an export of a version that did not mark its end.
  [[nodiscard]] virtual bool may_be_cut_off() const { return false; }
  // What the source holds, but its entries lack. It stops an import, unless the user allows that.
  [[nodiscard]] const ImportNotes& losses() const noexcept { return losses_; }
  // What may surprise the user, although nothing is lost.
  [[nodiscard]] const ImportNotes& notes() const noexcept { return notes_; }
  // Keys that could not become entries, by their type or another reason.
  [[nodiscard]] const Counts& left_out() const noexcept { return left_out_; }

 protected:
  void set_cut_off(std::string why) { cut_off_ = std::move(why); }
  void lose(std::uint64_t line, std::string_view text) { losses_.add(line, text); }
  void note(std::uint64_t line, std::string_view text) { notes_.add(line, text); }
  void leave_out(const std::string& why, std::uint64_t keys = 1) {
    constexpr std::size_t reasons_max = 32;
    if (keys > 0) left_out_[left_out_.size() < reasons_max || left_out_.contains(why) ? why : "other"] += keys;
  }

 private:
  std::string cut_off_;
  ImportNotes losses_;
  ImportNotes notes_;
  Counts left_out_;
};

}  // namespace armazem::cli
