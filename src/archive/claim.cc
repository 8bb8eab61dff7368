#include "archive/claim.h"

#include <utility>

#include "archive/search.h"
#include "io/log.h"

namespace armazem::archive {
namespace {

constexpr std::string_view claim_note = "armazem-claim";
constexpr std::string_view answer_note = "armazem-answer";
constexpr std::string_view candidate_note = "armazem-candidate";

}  // namespace

Result<Ownership::State> Claim::step() {
  Result<void> done = observe();
  if (done && ownership_.state() == Ownership::State::claiming) {
    // An owner answers each text once, and a server may make several claims with the same random number.
    const std::string time = std::to_string(time_.now().time_since_epoch().count());
    done = bucket_.write_note(claim_note, std::to_string(next_text_++) + "-" + time);
    if (done) ownership_.note_claim(time_.now());
  }
  if (done) return ownership_.state();
  ownership_.note_failure();
  return fail(std::move(done.error()));
}

Result<void> Claim::observe() {
  Result<std::string> answer = bucket_.read_note(answer_note);
  if (!answer) return fail(std::move(answer.error()));
  if (by_ == By::empty_newcomer) {
    const Result<std::string> of_candidate = bucket_.read_note(candidate_note);
    if (!of_candidate) return fail(of_candidate.error());
    answer->append(" ").append(*of_candidate);
  }
  const Result<std::uint64_t> newest = newest_number(bucket_, seen_.newest);
  if (!newest) return fail(newest.error());
  if (*newest != seen_.newest) {
    const FoundHead end = find_head(bucket_, *newest);
    if (!end) return fail(end.error());
    seen_.has_stopped = *end && (*end)->occasion == Occasion::stop;
  }
  seen_.newest = *newest;
  seen_.answer = std::move(*answer);
  ownership_.observe(seen_, time_.now());
  return {};
}

Result<void> ClaimAnswerer::step(const std::function<Role()>& current_role) {
  Result<std::string> claim = bucket_.read_note(claim_note);
  if (!claim) return fail(std::move(claim.error()));
  const Role role = current_role();
  if (role == Role::stranger) return {};
  const bool is_owner = role == Role::owner;
  MutexLock reading(mutex_);
  const bool is_open = !claim->empty() && (*claim != answered_ || is_owner != was_owner_);
  reading.unlock();
  if (is_open) {
    if (auto written = bucket_.write_note(is_owner ? answer_note : candidate_note, *claim); !written) return written;
  }
  const MutexLock writing(mutex_);
  // The claim that a new owner finds is an old one, or its own.
  if (is_open && was_owner_) log::warn("another server has asked for the archive; this one keeps it while it runs");
  answered_ = std::move(*claim);
  was_owner_ = is_owner;
  return {};
}

}  // namespace armazem::archive
