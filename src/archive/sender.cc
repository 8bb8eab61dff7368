#include "archive/sender.h"

#include <algorithm>
#include <utility>

#include "archive/search.h"

namespace armazem::archive {
namespace {

constexpr std::chrono::minutes check_interval{1};

tl::unexpected<Error> replaced_at(std::uint64_t number) {
  return fail(ErrorCode::precondition, "another server, or a later state of this data directory, has written object " +
                                           object_name(number) + " of the archive");
}

// Equal bytes under its number are an earlier try whose answer was lost.
Result<void> publish(Bucket& bucket, const SealedObject& object) {
  const std::uint64_t number = object.head.number;
  const Result<bool> created = bucket.create(number, object.bytes);
  if (!created) return fail(created.error());
  if (*created) return {};
  const auto stored = bucket.read(number, object.bytes.size() + 1);
  if (!stored) return fail(stored.error());
  if (!*stored) return bad_object(number, "exists, but cannot be read");
  if (**stored != object.bytes) return replaced_at(number);
  return {};
}

// Some storage ignores what it does not know. The object must have been published.
Result<void> probe(Bucket& bucket, const SealedObject& object) {
  const std::uint64_t number = object.head.number;
  const Result<bool> created_again = bucket.create(number, object.bytes);
  if (!created_again) return fail(created_again.error());
  if (*created_again) {
    return fail(ErrorCode::invalid_argument,
                "the storage ignores If-None-Match, so two servers could overwrite each other's objects. Use other "
                "storage, or add exclusive=no to the URL and never start a second server");
  }
  const auto listed = bucket.first_after(number - 1);
  const auto later = bucket.first_after(number);
  if (!listed || !later) return fail(listed ? later.error() : listed.error());
  if (*listed == number) return {};
  return fail(ErrorCode::invalid_argument, "the storage does not list its objects correctly. Use other storage");
}

}  // namespace

Result<void> take_over(Bucket& bucket, Bucket& outbox, const ObjectHead& last, std::uint64_t position,
                       std::uint64_t random, std::uint64_t time_ms) {
  ObjectHead head = successor_of(last, time_ms, last.age_ms);
  head.writer = random;
  head.position = position;
  const SealedObject claim = seal(std::move(head), "");
  if (Result<void> published = publish(bucket, claim); !published) return published;
  // The sender probes again, so a passing failure need not cost the whole restore.
  if (auto probed = probe(bucket, claim); !probed && probed.error().code != ErrorCode::unavailable) return probed;
  return Outbox(outbox).add(claim);
}

Result<bool> Sender::step() {
  Result<bool> sent = check_and_send();
  if (!sent) next_check_ = MonotonicTime::min();
  return sent;
}

Result<bool> Sender::check_and_send() {
  if (auto checked = time_.now() >= next_check_ ? check() : Result<void>(); !checked) return fail(checked.error());
  if (outbox_.state().waiting() == 0) return false;
  const Result<SealedObject> object = outbox_.next();
  if (!object) return fail(object.error());
  const bool has_new_base = object->head.restore_from != outbox_.state().sent.restore_from;
  if (auto checked = has_new_base ? check() : Result<void>(); !checked) return fail(checked.error());
  // The packer must first mark the gap, or a restart could forget the loss.
  if (const Outbox::State state = outbox_.state(); state.newest.needs(state.lost)) return false;

  Result<void> done = publish(bucket_, *object);
  if (done && !has_probed_) done = probe(bucket_, *object);
  if (done) done = outbox_.note_sent(object->head);
  if (!done) return fail(std::move(done.error()));
  has_probed_ = true;
  objects_.add();
  bytes_.add(object->bytes.size());
  return true;
}

Result<void> Sender::check() {
  const Outbox::State state = outbox_.state();
  const ObjectHead& sent = state.sent;
  std::uint64_t lost = 0;
  for (const std::uint64_t number : {sent.number, sent.pass_from, sent.restore_from}) {
    if (number == 0) continue;
    const FoundHead head = find_head(bucket_, number);
    if (!head) return fail(head.error());
    if (!*head) lost = std::max(lost, number);
    if (*head && number == sent.number && (*head)->hash != sent.hash) return replaced_at(number);
  }
  if (lost != 0 || !knows_end_) {
    if (Result<void> own = check_end(state, lost == sent.number ? 0 : sent.number); !own) return own;
  }
  outbox_.note_lost(lost);
  knows_end_ = true;
  next_check_ = time_.now() + check_interval;
  return {};
}

// The archive's newest object, if there is one above `above`, must be of this data directory.
Result<void> Sender::check_end(const Outbox::State& state, std::uint64_t above) {
  const Result<std::uint64_t> newest = newest_number(bucket_, above);
  if (!newest) return fail(newest.error());
  const FoundHead found = last_head(bucket_, above + 1, *newest);
  if (!found) return fail(found.error());
  if (!*found) return {};
  const ObjectHead& end = **found;
  if (end.chain != state.newest.chain) return fail(ErrorCode::precondition, "the archive belongs to another store");
  const Result<bool> is_own = end.number < state.sent.number ? end.writer == state.sent.writer : outbox_.holds(end);
  if (!is_own) return fail(is_own.error());
  return *is_own ? Result<void>() : replaced_at(end.number);
}

}  // namespace armazem::archive
