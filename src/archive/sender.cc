#include "archive/sender.h"

#include <algorithm>
#include <utility>

#include "archive/search.h"

namespace armazem::archive {
namespace {

constexpr std::chrono::minutes check_interval{1};
constexpr std::chrono::seconds unreadable_time_max{90};

// Returns the newest object from `from` on, or from the oldest on with 0. A torn upload of `next` does not count.
FoundHead find_end(Bucket& bucket, std::uint64_t from, std::uint64_t next) {
  const Result<std::uint64_t> low = from != 0 ? Result<std::uint64_t>(from) : oldest_number(bucket);
  if (!low) return fail(low.error());
  if (*low == 0) return std::nullopt;
  Result<std::uint64_t> high = newest_number(bucket, *low);
  if (!high) return fail(std::move(high.error()));
  if (*high == next) {
    const auto bytes = bucket.read(next, Bucket::whole);
    const Result<ObjectHead> head =
        bytes ? verify_object(next, *bytes ? std::string_view(**bytes) : "") : fail(bytes.error());
    if (!head && head.error().code == ErrorCode::data_damaged) --*high;
  }
  return last_head(bucket, *low, *high);
}

}  // namespace

Result<bool> Sender::step() {
  Result<bool> sent = check_and_send();
  if (!sent) next_check_ = MonotonicTime::min();
  return sent;
}

ClaimAnswerer::Role Sender::role() const noexcept {
  if (is_stranger_) return ClaimAnswerer::Role::stranger;
  return is_owner_ ? ClaimAnswerer::Role::owner : ClaimAnswerer::Role::candidate;
}

Result<bool> Sender::check_and_send() {
  const bool must_check = time_.now() >= next_check_ || (is_owner_ && may_be_elsewhere());
  if (auto checked = must_check ? check() : Result<void>(); !checked) return fail(checked.error());
  if (auto pursued = claim_ ? pursue_claim() : Result<void>(); !pursued) return fail(pursued.error());
  if (!is_owner_ || outbox_.state().waiting() == 0) return false;
  const Result<SealedObject> object = outbox_.next();
  if (!object) return fail(object.error());
  const bool has_new_base = object->head.restore_from != outbox_.state().sent.restore_from;
  if (auto checked = has_new_base ? check() : Result<void>(); !checked) return fail(checked.error());
  if (!is_owner_) return false;
  // The packer must first mark the gap, or a restart could forget the loss.
  if (const Outbox::State state = outbox_.state(); state.newest.needs(state.lost)) return false;

  const MonotonicTime begun = time_.now();
  Result<void> done = publish(bucket_, *object);
  if (done) outbox_.note_speed(object->head.entry_bytes, time_.now() - begun);
  if (done && !has_probed_) done = probe(bucket_, *object);
  if (done) done = outbox_.note_sent(object->head);
  if (!done) return fail(std::move(done.error()));
  claimed_end_ = {};
  has_probed_ = true;
  identity_.is_confirmed = false;
  objects_.add();
  bytes_.add(object->bytes.size());
  return true;
}

// Ownership holds only for the storage on which it was won. Elsewhere, a number beyond the end would collide with nothing.
bool Sender::may_be_elsewhere() {
  if (!bucket_.can_be_swapped() && !has_found_it_emptied_) return false;
  const ObjectHead sent = outbox_.state().sent;
  if (sent.number == 0) return false;
  const FoundHead head = find_head(bucket_, sent.number);
  return !head || !*head || (*head)->hash != sent.hash;
}

Result<void> Sender::pursue_claim() {
  const std::uint64_t newest = claim_->newest();
  const Result<Ownership::State> state = claim_->step();
  if (!state) return fail(state.error());
  has_claimed_ = true;
  // The check finds out whose a new object is. An owner that has stopped is silent, but has left this directory behind.
  if (*state != Ownership::State::won) return claim_->newest() == newest ? Result<void>() : check();
  if (Result<void> checked = check(); !checked) return checked;
  claim_.reset();
  is_owner_ = true;
  return {};
}

Result<void> Sender::check() {
  const Outbox::State state = outbox_.state();
  const Result<std::uint64_t> lost = find_lost(state.sent);
  if (!lost) return fail(lost.error());
  if (*lost != 0 || !is_owner_) {
    if (Result<void> own = check_end(state, *lost == state.sent.number ? 0 : state.sent.number); !own) return own;
  }
  outbox_.note_lost(*lost);
  is_owner_ = !claim_;
  is_stranger_ = false;
  next_check_ = time_.now() + check_interval;
  return {};
}

// An object that exists but cannot be read stops no upload. It counts as lost if that lasts while a newer one can be
// read. Otherwise a key that may not read would cause one copy after another.
Result<std::uint64_t> Sender::find_lost(const ObjectHead& sent) {
  std::uint64_t lost = 0;
  std::uint64_t unreadable = 0;
  for (const std::uint64_t number : {sent.number, sent.pass_from, sent.restore_from}) {
    if (number == 0) continue;
    const FoundHead head = find_head(bucket_, number);
    if (!head && bucket_.first_after(number - 1).value_or(std::nullopt) != number) return fail(head.error());
    has_reached_ = true;
    if (!head) unreadable = std::max(unreadable, number);
    if (head && !*head) lost = std::max(lost, number);
    // `check_end` finds out whose object has taken its place.
    if (head && *head && number == sent.number && (*head)->hash != sent.hash) lost = number;
  }
  if (unreadable == 0 || unreadable == sent.number) {
    unreadable_since_.reset();
    return lost;
  }
  unreadable_since_ = unreadable_since_.value_or(time_.now());
  return time_.now() > *unreadable_since_ + unreadable_time_max ? std::max(lost, unreadable) : lost;
}

Result<void> Sender::check_end(const Outbox::State& state, std::uint64_t from) {
  const FoundHead found = find_end(bucket_, from, state.sent.number + 1);
  if (!found) return fail(found.error());
  if (!*found) {
    has_found_it_emptied_ = state.sent.number != 0;
    return {};
  }
  const ObjectHead& end = **found;
  const Result<bool> holds_end = outbox_.holds(end);
  if (!holds_end) return fail(holds_end.error());
  // Only a successor stops a server that serves. With a wrong mount, it waits for its archive.
  const ErrorCode code = is_owner_ || is_serving_ ? ErrorCode::unavailable : ErrorCode::precondition;
  const Standing standing = standing_of(end, state.sent.number != 0 ? state.sent : state.newest, *holds_end, identity_);
  if (standing == Standing::other_store || standing == Standing::branched) is_stranger_ = true;
  switch (standing) {
    case Standing::other_store: return fail(code, of_other_store);
    case Standing::branched:
      return fail(ErrorCode::unavailable,
                  "this data directory has left the archive and has used another one since, so it may be a copy, and "
                  "sends nothing. If it is production, create the empty file outbox/CONTINUE in it, and start the "
                  "server again");
    case Standing::replaced: return replaced_at(end.number);
    case Standing::must_claim:
      if (claim_ || end.hash == claimed_end_.hash) break;
      claimed_end_ = end;
      claim_.emplace(bucket_, time_, end, identity_.random, Claim::By::candidate);
      break;
    case Standing::owner: break;
  }
  return {};
}

}  // namespace armazem::archive
