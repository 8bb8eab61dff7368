// The entry of a process has the name of its hash. Its value is a row of keys, each with a varint length before it and a
// varint number of waiters after it.
#include "service/waiter_counts.h"

#include <chrono>
#include <memory>
#include <tuple>
#include <utility>

#include "core/byte_codec.h"
#include "core/limits.h"

namespace armazem {
namespace {

constexpr std::chrono::seconds waiter_sharing_interval{2};
constexpr std::chrono::seconds waiter_sharing_timeout{4};
// This is room for a thousand usual names of queues.
constexpr std::size_t shared_waiters_bytes = std::size_t{32} << 10;

std::string encode_waiters(const WaiterCounts::Counts& counts) {
  std::string encoded;
  for (const auto& [key, count] : counts) {
    if (encoded.size() >= shared_waiters_bytes) break;
    put_text(encoded, key);
    put_varint(encoded, count);
  }
  return encoded;
}

struct WaitersUpdate final : Transaction {
  std::shared_ptr<const LeaseHolder> holder;
  std::string encoded;
  bool is_written = false;

  void run(TransactionView& view) override {
    const std::string_view name = holder->key().text();
    if (encoded.empty()) {
      holder->erase(view, {&name, 1});
    } else {
      holder->put(view, name, encoded);
    }
    is_written = !view.writes_too_much();
    if (is_written) view.commit();
  }
};

struct OtherWaitersRead final : Transaction {
  std::shared_ptr<const LeaseHolder> holder;
  std::string prefix;
  WaiterCounts::Counts counts;

  void run(TransactionView& view) override {
    counts.clear();
    holder->visit_everywhere(view, [this](CollectionMember entry) {
      if (entry.name == holder->key().text()) return;
      for (ByteReader reader(entry.value); reader.ok() && !reader.rest().empty();) {
        const std::string_view key = reader.text(limits::key_bytes_max);
        const std::uint64_t count = reader.varint();
        if (reader.ok() && key.starts_with(prefix)) counts[std::string(key)] += count;
      }
    });
  }
};

}  // namespace

WaiterCounts::WaiterCounts(WaiterLines& lines, Transactor& transactor, const TimeSource& time, bool is_shared)
    : lines_(lines), transactor_(transactor), time_(time) {
  if (!is_shared) return;
  LeaseOptions options;
  options.purpose = "waiters";
  options.is_alone = false;
  options.on_loss = [this] { stored_.reset(); };
  leased_.emplace(transactor, time, std::move(options));
}

Task<Result<WaiterCounts::Counts>> WaiterCounts::read(std::string prefix, Deadline deadline) {
  Counts counts = lines_.counts(prefix, keys_max);
  if (!leased_) co_return counts;
  OtherWaitersRead others;
  others.holder = leased_->holder();
  others.prefix = std::move(prefix);
  const Result<Transactor::Done> done = co_await transactor_.read(others, transactor_.bytes_max(), deadline);
  if (!done) co_return fail(done.error());
  if (*done != Transactor::Done::yes) co_return fail(ErrorCode::internal, "too many processes have waiting clients");
  for (const auto& [key, count] : others.counts) counts[key] += count;
  while (counts.size() > keys_max) counts.erase(std::prev(counts.end()));
  co_return counts;
}

void WaiterCounts::tick(TaskScope& scope, MonotonicTime now) {
  if (!leased_) return;
  leased_->tick(scope, now);
  if (now < next_sharing_) return;
  next_sharing_ = now + waiter_sharing_interval;
  std::string encoded = encode_waiters(lines_.counts("", keys_max));
  if (encoded != stored_) scope.spawn(share(std::move(encoded)));
}

// One write at a time, so that older numbers never replace newer ones.
Task<void> WaiterCounts::share(std::string encoded) {
  if (!leased_) co_return;
  next_sharing_ = MonotonicTime::max();
  has_written_ = true;
  const auto update = std::make_shared<WaitersUpdate>();
  update->holder = leased_->holder();
  update->keys.push_back({update->holder->key(), true});
  update->argument_bytes = encoded.size();
  update->encoded = encoded;
  stored_ = std::move(encoded);
  const Deadline deadline = Deadline::after(time_.now(), waiter_sharing_timeout);
  const Result<Transactor::Done> done = co_await transactor_.write(update, deadline);
  if (!done || *done != Transactor::Done::yes || !update->is_written) stored_.reset();
  next_sharing_ = time_.now() + waiter_sharing_interval;
}

// If this fails, the numbers go with the lease.
Task<void> WaiterCounts::release(Deadline deadline) {
  if (leased_ && has_written_) std::ignore = co_await leased_->release(deadline);
}

}  // namespace armazem
