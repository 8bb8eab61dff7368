#include "archive/claim.h"

#include <utility>

#include "archive/search.h"
#include "io/log.h"

namespace armazem::archive {

Result<Ownership::State> Claim::step() {
  Result<void> done = observe();
  if (done && ownership_.state() == Ownership::State::claiming) {
    done = notes_.claim.write(name_ + std::to_string(++texts_));
    if (done) ownership_.note_claim(time_.now());
  }
  if (ownership_.state() == Ownership::State::refused) return fail(refusal());
  if (done) return ownership_.state();
  ownership_.note_failure();
  return fail(std::move(done.error()));
}

Result<void> Claim::observe() {
  Result<std::string> answer = notes_.answer.read();
  if (!answer) return fail(std::move(answer.error()));
  if (by_ == By::empty_newcomer) {
    const Result<std::string> of_candidate = notes_.of_candidate.read();
    if (!of_candidate) return fail(of_candidate.error());
    answer->append(" ").append(*of_candidate);
  }
  const Result<std::uint64_t> newest = newest_number(notes_.bucket, seen_.newest);
  if (!newest) return fail(newest.error());
  if (*newest != seen_.newest) {
    const FoundHead end = find_head(notes_.bucket, *newest);
    if (!end) return fail(end.error());
    seen_.has_stopped = *end && (*end)->occasion == Occasion::stop;
  }
  seen_.newest = *newest;
  // The last process of a candidate's directory may still have uploads on their way, but it cannot know this claim.
  seen_.is_of_rival = by_ == By::empty_newcomer || answer->contains(name_);
  seen_.answer = std::move(*answer);
  ownership_.observe(seen_, time_.now());
  return {};
}

Result<void> ClaimAnswerer::step(const std::function<Role()>& current_role) {
  Result<std::string> claim = notes_.claim.read();
  if (!claim) return fail(std::move(claim.error()));
  const Role role = current_role();
  if (role == Role::stranger) return {};
  const bool is_owner = role == Role::owner;
  MutexLock reading(mutex_);
  const bool is_open = !claim->empty() && (*claim != answered_ || is_owner != was_owner_);
  reading.unlock();
  Note& note = is_owner ? notes_.answer : notes_.of_candidate;
  if (auto written = is_open ? note.write(*claim) : Result<void>(); !written) return written;
  const MutexLock writing(mutex_);
  // The claim that a new owner finds is an old one, or its own.
  if (is_open && was_owner_) log::warn("another server has asked for the archive; this one keeps it while it runs");
  answered_ = std::move(*claim);
  was_owner_ = is_owner;
  return {};
}

}  // namespace armazem::archive
