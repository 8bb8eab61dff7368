// Reads of several keys from one moment. One statement sees one moment, so all that wait can share it.
//
// They also share its bytes. A read that misses a value because of the others gets a statement of its own.
#include <algorithm>
#include <span>
#include <vector>

#include "adapters/postgres/pool.h"

namespace armazem {
namespace {

using SnapshotRequestSpan = std::span<const PgPool::SnapshotRequest>;

void ask_for_snapshots(PgConnection& connection, SnapshotRequestSpan requests) {
  PgArray keys;
  PgArray with_values;
  std::size_t bytes_max = requests.size() > 1 ? limits::batch_bytes_max : 0;
  for (const PgPool::SnapshotRequest& request : requests) {
    if (requests.size() == 1) bytes_max = request.bytes_max;
    for (const auto& [key, with_value, is_overwritten, reads_part] : request.keys) {
      keys.add(key.text());
      with_values.add(with_value);
    }
  }
  connection.send(sql::get_rows_within, {keys.whole(), with_values.whole(), pg_bigint(bytes_max)});
  connection.send(sql::read_clock);
}

struct SharedSnapshot {
  Result<Snapshot> snapshot;
  bool lacks_values = false;
};

std::vector<SharedSnapshot> decode_snapshots(SnapshotRequestSpan requests, const PgReply& reply) {
  const PgResult& rows = reply.results[reply.results.size() - 2];
  std::vector<int> row_of;  // by the number of the key
  for (const PgPool::SnapshotRequest& request : requests) row_of.resize(row_of.size() + request.keys.size(), -1);
  for (int row = 0; row < rows.rows(); ++row) {
    const std::uint64_t number = rows.integer(row, RecordColumn::others);
    if (number >= 1 && number <= row_of.size()) row_of[number - 1] = row;
  }
  std::vector<SharedSnapshot> all;
  auto next = row_of.begin();
  for (const PgPool::SnapshotRequest& request : requests) {
    auto& [snapshot, lacks_values] = all.emplace_back(SharedSnapshot{Snapshot{reply.results.back().integer(0, 0), {}}});
    std::size_t bytes = 0;
    for (const DeclaredKey& declared : request.keys) {
      const int row = *next++;
      if (!snapshot) continue;
      std::optional<Record>& record = snapshot->records.emplace_back();
      if (row < 0) continue;
      Result<Record> stored = decode_record(rows, row);
      if (!stored) {
        snapshot = fail(std::move(stored.error()));
        continue;
      }
      record = std::move(*stored);
      bytes += record->value.bytes.size();
      lacks_values = lacks_values || (declared.with_value && rows.is_null(row, RecordColumn::value));
    }
    if (snapshot) snapshot->too_large = lacks_values || bytes > request.bytes_max;
  }
  return all;
}

}  // namespace

Task<Result<Snapshot>> PgPool::get_many(SnapshotRequest request, Deadline deadline) {
  if (const Error* const why = refusal(readers_)) return Task<Result<Snapshot>>(fail(*why));
  const std::size_t bytes = request.keys.size() * limits::declared_key_bytes;
  gets_answered_.add(request.keys.size());
  return snapshot_requests_.submit(std::move(request), bytes, deadline);
}

Task<Result<Snapshot>> PgPool::read_apart(SnapshotRequest request, Deadline deadline) {
  const SnapshotRequestSpan alone(&request, 1);
  while (true) {
    // The pool rolls the transaction back when the lease ends.
    const Result<PgLease> lease = co_await borrow(deadline, PgUse::current_data);
    if (!lease) co_return fail(lease.error());
    PgConnection& connection = **lease;
    connection.begin();
    connection.allow_time_for(request.keys.size(), std::min(request.bytes_max, limits::large_transaction_bytes_max));
    ask_for_snapshots(connection, alone);
    const PgReply reply = co_await connection.finish(deadline);
    if (!reply.failure) co_return std::move(decode_snapshots(alone, reply).front().snapshot);
    Error error;
    const bool repeats = may_repeat(connection, *reply.failure, ++request.attempts, error);
    if (deadline.expired(MonotonicClock::now())) co_return fail(timed_out());
    if (!repeats) co_return fail(std::move(error));
  }
}

Task<void> PgPool::answer(SnapshotRequests::Batch& requests, PgConnection& connection) {
  if (!primary_check.holds_lease(connection)) {
    const std::optional<PgFailure> doubt = co_await primary_check.before_read(connection, Deadline::none());
    if (doubt) co_return fail_or_repeat(requests, connection, *doubt);
  }
  const SnapshotRequestSpan all = requests.items;
  ask_for_snapshots(connection, all);
  get_rounds_.add();
  PgReply reply = co_await connection.finish(Deadline::none());
  std::vector<SharedSnapshot> answers = reply.failure ? std::vector<SharedSnapshot>() : decode_snapshots(all, reply);
  std::size_t bytes = 0;  // that were read for single requests
  for (std::size_t i = 0; i < answers.size() && all.size() > 1 && !reply.failure; ++i) {
    if (!answers[i].lacks_values) continue;
    if (bytes > limits::pending_bytes_max) {
      answers[i].snapshot = fail(ErrorCode::overloaded, "too many reads of large values wait for the database");
      continue;
    }
    ask_for_snapshots(connection, all.subspan(i, 1));
    reply = co_await connection.finish(Deadline::none());
    if (reply.failure) break;
    answers[i] = std::move(decode_snapshots(all.subspan(i, 1), reply).front());
    for (int row = 0; row < reply.results.front().rows(); ++row) {
      bytes += reply.results.front().bytes(row, RecordColumn::value).size();
    }
  }
  if (reply.failure) co_return fail_or_repeat(requests, connection, *reply.failure);
  requests.answer([&](std::size_t i) { return std::move(answers[i].snapshot); });
}

void PgPool::fail_or_repeat(SnapshotRequests::Batch& requests, const PgConnection& connection,
                            const PgFailure& failure) {
  int attempts = 0;
  for (SnapshotRequest& request : requests.items) attempts = std::max(attempts, ++request.attempts);
  Error error;
  if (may_repeat(connection, failure, attempts, error)) {
    requests.put_back();
  } else {
    requests.answer([&](std::size_t) { return Result<Snapshot>(fail(error)); });
  }
}

}  // namespace armazem
