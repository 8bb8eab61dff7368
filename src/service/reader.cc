#include "service/reader.h"

#include <algorithm>
#include <utility>

#include "core/stamps.h"
#include "service/queue_barrier.h"

namespace armazem {

bool SharedReads::joins(const Key& key, OneShot<Found>& shared) {
  Shard& shard = shard_of(key);
  const MutexLock lock(shard.mutex);
  const auto [read, is_new] = shard.reads.try_emplace(key.text());
  if (!is_new) read->second.push_back(&shared);
  return !is_new;
}

void SharedReads::finish(const Key& key, const Found& found) {
  Wakeups woken;
  Shard& shard = shard_of(key);
  const MutexLock lock(shard.mutex);
  const auto read = shard.reads.find(key.text());
  for (OneShot<Found>* shared : read->second) shared->deliver(found, woken);
  shard.reads.erase(read);
}

Task<Result<ReadAnswer>> Reader::read(const Key& key, ReadRequest request, Deadline deadline) {
  if (cache_ != nullptr) {
    return request.strong ? read_strong(key, request, deadline) : read_cached(key, request, deadline);
  }
  if (options_.writes_may_be_pending && !request.at_least.is_nil()) return read_strong(key, request, deadline);
  Task<Found> found = store_.get(key, deadline);
  if (found.ready()) return strong_answer(key, found.take_ready(), deadline);
  return finish(key, std::move(found), deadline);
}

Task<Result<ReadAnswer>> Reader::finish(const Key& key, Task<Found> pending, Deadline deadline) {
  Found found = co_await std::move(pending);
  co_return co_await strong_answer(key, std::move(found), deadline);
}

Task<Result<ReadAnswer>> Reader::strong_answer(const Key& key, Found&& found, Deadline deadline) {
  if (!found || !*found || (*found)->tombstone) return Task<Result<ReadAnswer>>(live_only(std::move(found)));
  if (!is_live(**found)) return confirm_expiry(key, deadline);
  Result<ReadAnswer> answer;
  answer->record = std::move(*found);
  return Task<Result<ReadAnswer>>(std::move(answer));
}

// A write in progress may renew the record. Only a snapshot has the store's time, and waits for such a write.
Task<Result<ReadAnswer>> Reader::confirm_expiry(const Key& key, Deadline deadline) {
  const std::vector<DeclaredKey> keys(1, DeclaredKey{key});
  Result<Snapshot> found = co_await store_.get_many(keys, limits::value_bytes_max, deadline);
  if (!found) co_return fail(std::move(found.error()));
  if (found->too_large) co_return fail(ErrorCode::data_damaged, "the stored value is larger than any value may be");
  std::optional<Record>& record = found->records.front();
  ReadAnswer answer;
  if (record && record->live_at(found->now_ms)) answer.record = std::move(record);
  co_return answer;
}

Task<Result<ReadAnswer>> Reader::read_cached(const Key& key, ReadRequest request, Deadline deadline) {
  Result<CacheLookup> looked_up = co_await cache_->get(key, cache_deadline(deadline));
  std::optional<ReadAnswer> cached = answer_from(looked_up, request.at_least);
  if (cached) co_return std::move(*cached);
  const std::optional<Lease> lease = looked_up ? looked_up->lease : std::nullopt;
  bool joined = true;
  const auto load_once = [&] {
    joined = false;
    return load(key, lease, deadline);
  };
  Found found = co_await shared_.run(key, load_once);
  // A lease is only good for what is read after it was granted, and a read that was joined may have begun earlier. An
  // unused lease would keep all other readers from filling until it runs out, and a busy key might stay uncached for
  // good.
  if (joined && lease) {
    Found own = co_await load(key, lease, deadline);
    if (own) found = std::move(own);
  }
  // Perhaps the cache is only slow. While the store is unavailable, that is worth a longer wait.
  if (!found && !looked_up) {
    const MonotonicTime until = std::min(deadline.time(), time_.now() + options_.cache_timeout_without_store);
    looked_up = co_await cache_->get(key, Deadline::at(until));
    cached = answer_from(looked_up, request.at_least);
    if (cached) co_return std::move(*cached);
  }
  // The read that was joined may have begun before the version was written, or the version is still on its way.
  const bool again = found && !new_enough(*found, request.at_least);
  if (again) found = co_await read_at_least(key, request.at_least, deadline);
  co_return live_only(std::move(found));
}

std::optional<ReadAnswer> Reader::answer_from(Result<CacheLookup>& looked_up, const Version& at_least) {
  if (!looked_up) {
    lookups_[error].add();
  } else if (!looked_up->record) {
    lookups_[miss].add();
  } else if (!new_enough(looked_up->record, at_least)) {
    lookups_[stale].add();
  } else {
    Record& record = *looked_up->record;
    ReadAnswer answer{std::nullopt, true, looked_up->age_ms};
    const bool live = is_live(record);
    lookups_[live ? hit : negative_hit].add();
    if (live) answer.record = std::move(record);
    return answer;
  }
  return std::nullopt;
}

Task<Result<ReadAnswer>> Reader::read_strong(const Key& key, ReadRequest request, Deadline deadline) {
  Found found = co_await read_at_least(key, request.at_least, deadline);
  co_return co_await strong_answer(key, std::move(found), deadline);
}

Task<Reader::Found> Reader::read_at_least(const Key& key, Version at_least, Deadline deadline) {
  const MonotonicTime give_up = std::min(deadline.time(), time_.now() + options_.session_wait);
  while (true) {
    const MonotonicTime asked = time_.now();
    Found found = co_await read_store(key, deadline);
    if (!found) co_return found;
    if (cache_ != nullptr) co_await repair(key, *found, asked, deadline);
    if (!options_.writes_may_be_pending || new_enough(*found, at_least)) co_return found;
    if (time_.now() + options_.session_poll >= give_up) break;
    co_await sleep_until(time_.now() + options_.session_poll);
  }
  not_yet_visible_.add();
  co_return fail(ErrorCode::not_yet_visible, "the write with that version has not been applied yet");
}

Task<Result<void>> Reader::wait_for(std::span<const DeclaredKey> keys, Version token, Deadline deadline,
                                    QueueBarrier* barrier) {
  if (!options_.writes_may_be_pending || token.is_nil() || stamps::by_store(token.op())) co_return Result<void>();
  const auto has_write = [&](const std::optional<Record>& record) {
    return record && record->history.find_write(token) != nullptr;
  };
  const auto has_passed = [&](const std::optional<Record>& record) { return new_enough(record, token); };
  const MonotonicTime give_up = std::min(deadline.time(), time_.now() + options_.session_wait);
  while (true) {
    const Result<Snapshot> found = co_await store_.get_many(keys, 0, deadline);
    if (!found) co_return fail(found.error());
    if (std::ranges::any_of(found->records, has_write) || std::ranges::all_of(found->records, has_passed)) break;
    if (time_.now() + options_.session_poll < give_up) {
      co_await sleep_until(time_.now() + options_.session_poll);
      continue;
    }
    // Either it was superseded, or it is for one of the other keys and still in the queue.
    if (barrier != nullptr && std::ranges::any_of(found->records, has_passed)) {
      const MonotonicTime until = std::min(deadline.time(), time_.now() + options_.session_wait);
      const Result<void> passed = co_await barrier->pass(Deadline::at(until));
      if (passed) break;
    }
    not_yet_visible_.add();
    co_return fail(ErrorCode::not_yet_visible, "the write with that version has not been applied yet");
  }
  co_return Result<void>();
}

Task<Reader::Found> Reader::load(const Key& key, std::optional<Lease> lease, Deadline deadline) {
  Found found = co_await read_store(key, deadline);
  if (!found || !lease) co_return found;
  const Result<bool> filled = co_await cache_->fill(key, *found, *lease, cache_deadline(deadline));
  if (!filled) {
    lookups_[error].add();
  } else {
    fills_[*filled].add();
  }
  co_return found;
}

Task<Reader::Found> Reader::read_store(const Key& key, Deadline deadline) {
  const Semaphore::Place place(store_reads_);
  if (!place) {
    refused_.add();
    co_return fail(ErrorCode::overloaded, "too many reads are waiting for the store");
  }
  reads_.add();
  co_return co_await store_.get(key, deadline);
}

// Only ever replaces what is there: had the entry been lost meanwhile, this record might be older than what was in it.
Task<void> Reader::repair(const Key& key, const std::optional<Record>& record, MonotonicTime since, Deadline deadline) {
  if (!record) co_return;
  std::vector<CacheWrite> writes;
  writes.push_back({key, *record, CacheWrite::Mode::replace_only, since});
  const Result<void> done = co_await cache_->write(writes, cache_deadline(deadline));
  if (!done) lookups_[error].add();
}

Result<ReadAnswer> Reader::live_only(Found&& found) const {
  Result<ReadAnswer> answer;
  if (!found) {
    answer = fail(std::move(found.error()));
  } else if (*found && is_live(**found)) {
    answer->record = std::move(*found);
  }
  return answer;
}

bool Reader::new_enough(const std::optional<Record>& record, const Version& at_least) const noexcept {
  if (at_least.is_nil()) return true;
  if (record && (record->version < at_least || record->includes(at_least))) return record->version >= at_least;
  if (!record && stamps::by_store(at_least.op())) return true;  // it was applied when it got this version
  return at_least.ms() + static_cast<std::uint64_t>(options_.retention.count()) < time_.wall_ms();
}

// The wall clock is only asked when something depends on it.
bool Reader::is_live(const Record& record) const noexcept {
  return !record.tombstone && (!record.expires_at_ms || record.live_at(time_.wall_ms()));
}

Deadline Reader::cache_deadline(Deadline deadline) const noexcept {
  return Deadline::at(std::min(deadline.time(), time_.now() + options_.cache_timeout));
}

}  // namespace armazem
