#include "archive/outbox.h"

#include <algorithm>
#include <utility>

#include "archive/search.h"

namespace armazem::archive {
namespace {

std::unexpected<Error> outbox_error(Error error) {
  if (error.code == ErrorCode::data_damaged) {
    error.message += ". Check the disk. Then remove that folder, and start the server with a new, empty archive";
  }
  return fail(std::move(error).with_context("the folder 'outbox' of the data directory"));
}

}  // namespace

Result<void> Outbox::open() {
  const auto oldest = files_.first_after(0);
  if (!oldest) return outbox_error(oldest.error());
  if (!*oldest) return {};
  const Result<std::uint64_t> last = newest_number(files_, **oldest);
  if (!last) return outbox_error(last.error());
  const Result<ObjectHead> sent = *last == 1 ? ObjectHead() : read_head(files_, **oldest);
  const Result<ObjectHead> newest = read_head(files_, *last);
  if (!sent || !newest) return outbox_error(sent ? newest.error() : sent.error());
  const MutexLock lock(mutex_);
  state_ = {*sent, *newest};
  return {};
}

Outbox::State Outbox::state() const {
  const MutexLock lock(mutex_);
  return state_;
}

Result<void> Outbox::add(const SealedObject& object) {
  while (true) {
    const Result<bool> created = files_.create(object.head.number, object.bytes);
    if (!created) return outbox_error(created.error());
    if (*created) break;
    // A call that failed has left the file, so the sender has never seen it.
    if (auto removed = files_.remove(object.head.number); !removed) return outbox_error(removed.error());
  }
  const MutexLock lock(mutex_);
  state_.newest = object.head;
  return {};
}

Result<void> Outbox::add_gap(std::uint64_t time_ms, std::uint64_t age_ms) {
  const State now = state();
  if (!now.newest.follows_changes()) return {};
  ObjectHead head = successor_of(now.newest, time_ms, age_ms);
  if (head.needs(now.lost)) head.last_restorable = head.covered_age_ms = 0;
  head.restore_from = head.pass_from = 0;
  return add(seal(std::move(head), ""));
}

// It goes backwards, so a crash leaves consecutive numbers. It begins above the newest, where a failure may have left a
// file.
Result<void> Outbox::shed() {
  const MutexLock removing(removal_mutex_);
  const State now = state();
  for (std::uint64_t kept = now.newest.number; kept > now.sent.number; --kept) {
    Result<ObjectHead> head = read_head(files_, kept);
    if (!head) return outbox_error(head.error());
    MutexLock lock(mutex_);
    state_.newest = std::move(*head);
    lock.unlock();
    if (auto removed = files_.remove(kept + 1); !removed) return outbox_error(removed.error());
  }
  return {};
}

void Outbox::note_unchanged(std::uint64_t age_ms) {
  const MutexLock lock(mutex_);
  if (state_.waiting() == 0 && state_.can_restore()) state_.sent.covered_age_ms = state_.newest.covered_age_ms = age_ms;
}

Result<SealedObject> Outbox::next() const {
  const ObjectHead sent = state().sent;
  const std::uint64_t number = sent.number + 1;
  auto bytes = files_.read(number, Bucket::whole);
  if (!bytes) return outbox_error(bytes.error());
  Result<ObjectHead> head = *bytes ? verify_object(number, **bytes) : bad_object(number, "is missing");
  // A backup that was unpacked over the directory leaves the objects of another time.
  if (head && head->previous_hash != sent.hash) head = bad_object(number, "does not continue the one before it");
  if (!head) return outbox_error(head.error());
  return SealedObject{std::move(*head), std::move(**bytes)};
}

Result<void> Outbox::note_sent(const ObjectHead& head) {
  const MutexLock removing(removal_mutex_);
  if (auto removed = files_.remove(head.number - 1); !removed) return outbox_error(removed.error());
  const MutexLock lock(mutex_);
  state_.sent = head;
  return {};
}

void Outbox::note_speed(std::uint64_t entry_bytes, MonotonicClock::duration taken) {
  const MutexLock lock(mutex_);
  state_.request_time = taken / static_cast<std::int64_t>(1 + entry_bytes / large_object_bytes);
  if (entry_bytes < large_object_bytes) return;
  const auto taken_ms = static_cast<std::uint64_t>(taken / std::chrono::milliseconds(1));
  state_.bytes_per_second = 1000 * entry_bytes / (taken_ms + 1);
}

void Outbox::note_lost(std::uint64_t number) {
  const MutexLock lock(mutex_);
  state_.lost = std::max(state_.lost, number);
}

Result<bool> Outbox::holds(const ObjectHead& head) const {
  const FoundHead own = find_head(files_, head.number);
  if (!own) return outbox_error(own.error());
  return *own && (*own)->hash == head.hash;
}

}  // namespace armazem::archive
