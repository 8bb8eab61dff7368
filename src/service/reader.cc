#include "service/reader.h"

#include <algorithm>
#include <utility>

#include "core/stamps.h"
#include "service/failover_wait.h"
#include "service/queue_barrier.h"

namespace armazem {

Task<Result<ReadAnswer>> Reader::read(const Key& key, ReadRequest request, Deadline deadline) {
  if (options_.failover_wait.count() > 0) return read_through_failover(key, request, deadline);
  return read_once(key, request, deadline);
}

Task<Result<ReadAnswer>> Reader::read_through_failover(const Key& key, ReadRequest request, Deadline deadline) {
  for (FailoverWait wait(time_, options_.failover_wait, deadline);;) {
    Result<ReadAnswer> answer = co_await read_once(key, request, deadline);
    if (!co_await wait.wants_repeat(answer)) co_return answer;
  }
}

Task<Result<ReadAnswer>> Reader::read_once(const Key& key, const ReadRequest& request, Deadline deadline) {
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
  const std::optional<CacheGeneration> trusted = cache_->generations().trusted();
  const CacheGeneration generation =
      trusted || !request.max_stale ? trusted.value_or(CacheGeneration()) : cache_->generations().last_seen();
  std::optional<FillToken> token;
  if (generation.is_on()) {
    // Writers may be ignoring a generation that is not trusted, so nothing may enter it.
    const OnMiss on_miss = trusted ? OnMiss::take_token : OnMiss::change_nothing;
    Result<CacheLookup> looked_up = co_await cache_->cache()->get(generation, key, on_miss, cache_deadline(deadline));
    std::optional<ReadAnswer> cached = answer_from(looked_up, request.at_least);
    if (cached && (trusted || std::chrono::seconds(cached->age_ms / 1000) <= request.max_stale)) {
      co_return std::move(*cached);
    }
    if (looked_up) token = looked_up->token;
  }
  reads_.add();
  Found found = co_await store_.get(key, deadline);
  if (found && token) co_await fill(generation, key, *found, *token, deadline);
  // The version may still be on its way through the queue.
  if (found && !new_enough(*found, request.at_least)) found = co_await read_at_least(key, request.at_least, deadline);
  co_return co_await strong_answer(key, std::move(found), deadline);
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
    reads_.add();
    Found found = co_await store_.get(key, deadline);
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
    FailoverWait wait(time_, options_.failover_wait, deadline);
    const Result<Snapshot> found = co_await wait.repeat([&] { return store_.get_many(keys, 0, deadline); });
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

Task<void> Reader::fill(CacheGeneration generation, const Key& key, const std::optional<Record>& record,
                        FillToken token, Deadline deadline) {
  const Result<bool> filled = co_await cache_->cache()->fill(generation, key, record, token, cache_deadline(deadline));
  if (!filled) {
    lookups_[error].add();
  } else {
    fills_[*filled].add();
  }
}

// It shows plain readers a write whose process died before it could update the cache. No answer depends on its success.
Task<void> Reader::repair(const Key& key, const std::optional<Record>& record, MonotonicTime since, Deadline deadline) {
  const CacheGeneration generation = cache_->generations().trusted().value_or(CacheGeneration());
  if (!record || !generation.is_on()) co_return;
  const CacheWrite write{key, record, since};
  const Result<void> done = co_await cache_->cache()->write(generation, {&write, 1}, cache_deadline(deadline));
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
