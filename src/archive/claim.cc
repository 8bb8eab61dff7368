#include "archive/claim.h"

#include <utility>

#include "archive/search.h"
#include "io/log.h"

namespace armazem::archive {
namespace {

constexpr std::string_view claim_note = "armazem-claim";
constexpr std::string_view answer_note = "armazem-answer";

}  // namespace

Result<Ownership::State> Claim::step() {
  Result<void> done = observe();
  if (done && ownership_.state() == Ownership::State::claiming) {
    done = bucket_.write_note(claim_note, std::to_string(next_text_++));
    if (done) ownership_.note_claim(time_.now());
  }
  if (done) return ownership_.state();
  ownership_.note_failure();
  return fail(std::move(done.error()));
}

Result<void> Claim::observe() {
  Result<std::string> answer = bucket_.read_note(answer_note);
  if (!answer) return fail(std::move(answer.error()));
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

Result<void> ClaimAnswerer::step() {
  Result<std::string> claim = bucket_.read_note(claim_note);
  if (!claim) return fail(std::move(claim.error()));
  if (!claim->empty() && *claim != answered_) {
    if (Result<void> written = bucket_.write_note(answer_note, *claim); !written) return written;
    // The claim that a server finds at its start is an old one, or its own.
    if (has_begun_) log::warn("another server has asked for the archive; this one keeps it while it runs");
    answered_ = std::move(*claim);
  }
  has_begun_ = true;
  return {};
}

}  // namespace armazem::archive
