#include "archive/note.h"

#include <utility>

#include "core/text.h"

namespace armazem::archive {
namespace {

constexpr std::string_view list_request = "armazem-write-once";
constexpr std::uint64_t note_numbers_end = 1'000'000'000'000;
constexpr std::size_t note_number_digits = 12;
constexpr std::size_t named_text_chars_max = 160;  // Some storage allows 255 for a name.

}  // namespace

Note::Note(Bucket& bucket, std::string_view name, Listed listed)
    : bucket_(bucket),
      name_("armazem-" + std::string(name)),
      prefix_("armazem-note-" + std::string(name) + "-"),
      listed_(listed) {}

// A new text under the usual name is returned at once, so that the list does not delay the answer to it.
Result<std::string> Note::read() {
  Result<std::string> overwritten = bucket_.read_note(name_);
  if (!overwritten) return overwritten;
  MutexLock comparing(mutex_);
  if (std::exchange(overwritten_, *overwritten).value_or(*overwritten) != *overwritten) return *overwritten + created_;
  comparing.unlock();
  Result<std::string> created = read_numbered();
  if (!created) return created;
  const MutexLock noting(mutex_);
  created_ = std::move(*created);
  return *overwritten + created_;
}

Result<void> Note::write(std::string_view text) {
  const Result<bool> is_written = bucket_.write_note(name_, text);
  if (!is_written) return fail(is_written.error());
  return *is_written ? Result<void>() : write_numbered(text);
}

Result<std::string> Note::read_numbered() {
  if (listed_ == Listed::on_request && !is_list_requested_) {
    Result<std::string> request = bucket_.read_note(list_request);
    if (!request || request->empty()) return request;
    is_list_requested_ = true;
  }
  return bucket_.first_note(prefix_);
}

// Two writers may choose the same number. Then one hides the other's text, as if it had overwritten that.
Result<void> Note::write_numbered(std::string_view text) {
  if (listed_ == Listed::on_request) {
    if (const Result<bool> asked = bucket_.create_note(list_request, "1"); !asked) return fail(asked.error());
  }
  const Result<std::string> newest = bucket_.first_note(prefix_);
  if (!newest) return fail(newest.error());
  const auto number = parse_digits<std::uint64_t>(newest->substr(0, note_number_digits)).value_or(note_numbers_end);
  std::string kept(text);
  std::erase_if(kept, [](char c) { return c != '-' && (c < '0' || c > '9'); });
  const std::string name = prefix_ + std::to_string(number - 1) + "-" + kept.substr(0, named_text_chars_max);
  const Result<bool> is_created = bucket_.create_note(name, text);
  return is_created ? Result<void>() : fail(is_created.error());
}

}  // namespace armazem::archive
