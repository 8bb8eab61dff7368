#include "archive/note.h"

#include <utility>

namespace armazem::archive {
namespace {

constexpr int note_names_tried_max = 16;  // Each one that is taken means that another server writes at this moment.
constexpr int overwrites_tried_max = 25;  // A claim is decided in fewer steps.

}  // namespace

// A new text under the usual name is returned at once, so that the search does not delay the answer to it.
Result<std::string> Note::read() {
  Result<std::string> overwritten = bucket_.read_note(name_);
  if (!overwritten) return overwritten;
  MutexLock comparing(mutex_);
  if (std::exchange(overwritten_, *overwritten).value_or(*overwritten) != *overwritten) return *overwritten + created_;
  comparing.unlock();
  Result<std::string> created = read_newest();
  if (!created) return created;
  const MutexLock noting(mutex_);
  created_ = std::move(*created);
  return *overwritten + created_;
}

Result<void> Note::write(std::string_view text) {
  Result<bool> is_written = bucket_.write_note(name_, text);
  const bool is_refused = is_written && !*is_written;
  MutexLock lock(mutex_);
  refused_ = text;
  tries_left_ = is_refused ? overwrites_tried_max : 0;
  lock.unlock();
  if (is_refused) {
    if (const Result<std::string> found = read_newest(); !found) return fail(found.error());
  }
  const std::uint64_t newest = newest_;
  for (int tried = 1; is_written && !*is_written; ++tried) {
    if (tried > note_names_tried_max) return fail(ErrorCode::unavailable, "no name is free for " + std::string(name_));
    is_written = bucket_.create_note(numbered(newest + static_cast<std::uint64_t>(tried)), text);
  }
  return is_written ? Result<void>() : fail(std::move(is_written.error()));
}

bool Note::try_again() {
  MutexLock reading(mutex_);
  if (tries_left_ == 0) return false;
  --tries_left_;
  const std::string text = refused_;
  reading.unlock();
  if (!bucket_.write_note(name_, text).value_or(false)) return false;
  const MutexLock writing(mutex_);
  if (refused_ == text) tries_left_ = 0;
  return true;
}

std::string Note::numbered(std::uint64_t number) const { return std::string(name_) + "-" + std::to_string(number); }

// The step doubles while it finds a note. The search begins anew if the archive was emptied.
Result<std::string> Note::read_newest() {
  std::uint64_t newest = newest_;
  Result<std::string> text = newest == 0 ? std::string() : bucket_.read_note(numbered(newest));
  if (!text) return text;
  if (text->empty()) newest = 0;
  for (std::uint64_t step = 1; step > 0;) {
    Result<std::string> later = bucket_.read_note(numbered(newest + step));
    if (!later) return later;
    if (later->empty()) {
      step /= 2;
    } else {
      text = std::move(later);
      newest += std::exchange(step, 2 * step);
    }
  }
  newest_ = newest;
  return text;
}

}  // namespace armazem::archive
