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

Result<void> Note::write(std::string_view text, bool expects_refusal) {
  Result<bool> is_written = expects_refusal ? false : bucket_.write_note(name_, text);
  const bool is_refused = is_written && !*is_written;
  MutexLock lock(mutex_);
  refused_ = text;
  tries_left_ = is_refused ? overwrites_tried_max : 0;
  lock.unlock();
  for (int tried = 0; is_written && !*is_written; ++tried) {
    if (tried == note_names_tried_max) return fail(ErrorCode::unavailable, "no name is free for " + std::string(name_));
    if (tried > 0 || !is_prepared_) {
      if (const Result<std::string> found = read_newest(); !found) return fail(found.error());
    }
    const std::uint64_t number = newest_ + 1;
    is_written = bucket_.create_note(numbered(number), text);
    if (is_written) newest_ = number;
  }
  return is_written ? Result<void>() : fail(std::move(is_written.error()));
}

// Without a numbered note, the first name stays right, even if the archive is emptied.
Result<void> Note::prepare_write() {
  if (is_prepared_ && newest_ == 0) return {};
  const Result<std::string> found = read_newest();
  is_prepared_ = found.has_value();
  return found ? Result<void>() : fail(found.error());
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

// The step doubles while it finds notes, but a single new one costs only one call. The search begins anew if the archive
// was emptied.
Result<std::string> Note::read_newest() {
  std::uint64_t newest = newest_;
  Result<std::string> text = newest == 0 ? std::string() : bucket_.read_note(numbered(newest));
  if (!text) return text;
  if (text->empty()) newest = 0;
  const std::uint64_t known = newest;
  for (std::uint64_t step = 1; step > 0;) {
    Result<std::string> later = bucket_.read_note(numbered(newest + step));
    if (!later) return later;
    if (later->empty()) {
      step /= 2;
    } else {
      text = std::move(later);
      newest += step;
      step = newest - known;
    }
  }
  newest_ = newest;
  return text;
}

}  // namespace armazem::archive
