#include "service/enqueuer.h"

#include <algorithm>
#include <utility>

#include "core/assert.h"
#include "core/key.h"

namespace armazem {

using Status = QueuedWrite::Status;

struct Enqueuer::Write {
  enum class Stage : std::uint8_t { gathering, sending, confirmed };

  const Mutation& mutation;
  const DecisionWait wait;
  const std::size_t partition;
  Stage stage = Stage::gathering;
  std::uint64_t message = 0;  // its number, once it is in one
  MonotonicTime confirmed_at{};
  bool reply_lost = false;  // the reply address in the message no longer exists
  Outcome outcome{};
  OneShot<QueuedWrite> result{};
};

Enqueuer::Enqueuer(QueuePublisher& publisher, Executor& executor, const TimeSource& time, EnqueuerOptions options)
    : publisher_(publisher), executor_(executor), time_(time), options_(options), partitions_(publisher.partitions()) {
  for (std::size_t index = 0; index < partitions_.size(); ++index) background_.start(executor_, send_loop(index));
}

Task<QueuedWrite> Enqueuer::submit(const Mutation& mutation, DecisionWait wait) {
  ARMAZEM_ASSERT(mutation.condition.kind == Condition::Kind::none);
  Write write{mutation, wait, partition_of(mutation.key.text(), partitions_.size())};
  const MonotonicTime now = time_.now();
  {
    Wakeups woken;
    const MutexLock lock(mutex_);
    Partition& partition = partitions_[write.partition];
    const bool same_version = writes_.contains(mutation.version);
    if (same_version || refuses(write, partition, now)) {
      turned_away_.add();
      co_return QueuedWrite{same_version ? Status::maybe : Status::not_queued, {}};
    }
    writes_.emplace(mutation.version, &write);
    partition.gathering.push_back(&write);
    ++gathering_;
    gathering_bytes_ += mutation.size_bytes();
    gathering_metric_.add();
    if (may_send(partition)) partition.changed.signal(woken);
  }
  co_return co_await write.result.value();
}

bool Enqueuer::refuses(const Write& write, Partition& partition, MonotonicTime now) {
  if (closing_ || gathering_ >= options_.pending_mutations_max) return true;
  if (gathering_bytes_ + write.mutation.size_bytes() > options_.pending_bytes_max) return true;
  const bool lacks_workers = workers_silent_ && !write.wait.may_stay_queued && !write.wait.needs_worker;
  const bool suspect = partition.failures > 0 || is_silent(partition, now) || lacks_workers;
  if (write.wait.no_alternative ? partition.failures < 2 : !suspect) return false;
  if (now < partition.next_probe) return true;
  partition.next_probe = now + options_.probe_interval;
  return false;
}

bool Enqueuer::may_send(const Partition& partition) const noexcept {
  const std::vector<Message>& sent = partition.in_progress;
  if (sent.size() < options_.messages_in_flight_max) return !partition.gathering.empty();
  return sent.size() == options_.messages_in_flight_max && sent.back().confirmed_at != MonotonicTime::max() &&
         partition.gathering.size() >= options_.early_message_mutations;
}

Task<void> Enqueuer::send_loop(std::size_t index) {
  Partition& partition = partitions_[index];
  while (true) {
    std::vector<Mutation> mutations;
    std::uint64_t number = 0;
    {
      const MutexLock lock(mutex_);
      if (partition.gathering.empty() && closing_) break;
      if (may_send(partition)) mutations = begin_message(partition);
      number = last_message_;
    }
    if (mutations.empty()) {
      co_await partition.changed.wait();
    } else {
      background_.start(executor_, send(index, number, std::move(mutations)));
    }
  }
}

Task<void> Enqueuer::send(std::size_t index, std::uint64_t number, std::vector<Mutation> mutations) {
  const Deadline deadline = Deadline::after(time_.now(), options_.confirm_timeout);
  const Result<void> sent = co_await publisher_.publish(index, mutations, deadline);
  end_message(partitions_[index], number, mutations, sent);
}

// The mutations are copied: as soon as the lock is free, a write may be answered and gone.
std::vector<Mutation> Enqueuer::begin_message(Partition& partition) {
  std::vector<Mutation> mutations;
  Message message{++last_message_, time_.now()};
  std::size_t bytes = 0;
  for (Write* write : partition.gathering) {
    const std::size_t size = write->mutation.size_bytes();
    if (mutations.size() == options_.message_mutations_max) break;
    if (!mutations.empty() && bytes + size > options_.message_bytes_max) break;
    bytes += size;
    write->stage = Write::Stage::sending;
    write->message = message.number;
    mutations.push_back(write->mutation);
  }
  message.undecided = mutations.size();
  const auto first = partition.gathering.begin();
  partition.gathering.erase(first, first + static_cast<std::ptrdiff_t>(mutations.size()));
  partition.in_progress.push_back(message);
  gathering_ -= mutations.size();
  gathering_bytes_ -= bytes;
  gathering_metric_.subtract(mutations.size());
  messages_.add();
  mutations_.add(mutations.size());
  return mutations;
}

// Writes are looked up again: a reply that overtook the confirm may have ended them, and another write with the same
// version may wait in their place.
void Enqueuer::end_message(Partition& partition, std::uint64_t number, std::span<const Mutation> mutations,
                           const Result<void>& sent) {
  Wakeups woken;
  const MonotonicTime now = time_.now();
  const MutexLock lock(mutex_);
  Message& message = *std::ranges::find(partition.in_progress, number, &Message::number);
  message.confirmed_at = now;
  if (!sent) message.undecided = 0;
  const bool maybe = !sent && sent.error().code == ErrorCode::outcome_unknown;
  partition.failures = sent ? 0 : partition.failures + (maybe ? 1 : 2);
  for (const Mutation& mutation : mutations) {
    const auto found = writes_.find(mutation.version);
    if (found == writes_.end() || found->second->message != number) continue;
    if (sent) {
      confirm(*found->second, now, woken);
    } else {
      finish(*found->second, maybe ? Status::maybe : Status::not_queued, woken);
    }
  }
  if (!sent) {
    unconfirmed_.add();
    partition.next_probe = now + options_.probe_interval;
    // Writes that gathered meanwhile need not wait for the next message to fail, too.
    refuse_gathering(partition, partition.failures > 1, woken);
  }
  make_room(partition, now, woken);
}

void Enqueuer::confirm(Write& write, MonotonicTime now, Wakeups& woken) {
  if (confirmed_ == 0) replied_ = std::max(replied_, now);
  write.stage = Write::Stage::confirmed;
  write.confirmed_at = now;
  ++confirmed_;
  confirmed_metric_.add();
  if (stops_waiting_ || write.wait.until <= now || (!write.wait.needs_worker && workers_silent(now))) {
    finish(write, Status::confirmed, woken);
  } else if (write.reply_lost) {
    finish(write, Status::reply_lost, woken);
  }
}

// Ends messages that need not hold back the next one any longer.
void Enqueuer::make_room(Partition& partition, MonotonicTime now, Wakeups& woken) {
  std::erase_if(partition.in_progress, [&](const Message& message) {
    mutex_.assert_held();
    if (message.confirmed_at == MonotonicTime::max()) return false;
    return message.undecided == 0 || closing_ || workers_silent_ ||
           message.confirmed_at + options_.replies_awaited <= now;
  });
  if (may_send(partition) || closing_) partition.changed.signal(woken);
}

// Until the next reply, even when no write waits any more.
bool Enqueuer::workers_silent(MonotonicTime now) noexcept {
  workers_silent_ = workers_silent_ || (confirmed_ > 0 && replied_ + options_.workers_silent_after < now);
  return workers_silent_;
}

bool Enqueuer::is_silent(const Partition& partition, MonotonicTime now) const noexcept {
  return std::ranges::any_of(partition.in_progress, [&](const Message& message) {
    return message.confirmed_at == MonotonicTime::max() && message.begun + options_.silence_after < now;
  });
}

void Enqueuer::refuse_gathering(Partition& partition, bool without_alternative, Wakeups& woken) {
  const auto stays = [&](const Write* write) { return write->wait.no_alternative && !without_alternative; };
  const auto leaving = std::ranges::stable_partition(partition.gathering, stays);
  const std::vector<Write*> refused(leaving.begin(), leaving.end());
  for (Write* write : refused) {
    stop_gathering(*write);
    turned_away_.add();
    finish(*write, Status::not_queued, woken);
  }
}

void Enqueuer::stop_gathering(Write& write) {
  std::erase(partitions_[write.partition].gathering, &write);
  --gathering_;
  gathering_bytes_ -= write.mutation.size_bytes();
  gathering_metric_.subtract();
}

void Enqueuer::finish_confirmed(Status status, Wakeups& woken) {
  std::vector<Write*> confirmed;
  for (const auto& [version, write] : writes_) {
    if (write->stage == Write::Stage::confirmed) confirmed.push_back(write);
  }
  for (Write* write : confirmed) finish(*write, status, woken);
}

void Enqueuer::finish(Write& write, Status status, Wakeups& woken) {
  if (write.stage == Write::Stage::confirmed) {
    --confirmed_;
    confirmed_metric_.subtract();
  }
  writes_.erase(write.mutation.version);
  auto& messages = partitions_[write.partition].in_progress;
  const auto message = std::ranges::find(messages, write.message, &Message::number);
  if (message != messages.end() && message->undecided > 0) --message->undecided;
  write.result.deliver({status, write.outcome}, woken);  // the write may be gone now
}

void Enqueuer::expire(MonotonicTime now) {
  Wakeups woken;
  const MutexLock lock(mutex_);
  for (Partition& partition : partitions_) {
    if (is_silent(partition, now)) refuse_gathering(partition, false, woken);
  }
  const bool silent = workers_silent(now);
  std::vector<std::pair<Write*, Status>> ended;
  for (const auto& [version, write] : writes_) {
    if (write->stage != Write::Stage::confirmed) continue;
    const bool hangs = partitions_[write->partition].newest_decided > write->message &&
                       write->confirmed_at + options_.overtaken_after <= now;
    if (write->wait.until <= now || (silent && !write->wait.needs_worker)) {
      ended.emplace_back(write, Status::confirmed);
    } else if (hangs) {
      ended.emplace_back(write, Status::reply_lost);
      overtaken_.add();
    }
  }
  for (const auto& [write, status] : ended) finish(*write, status, woken);
  for (Partition& partition : partitions_) make_room(partition, now, woken);
}

void Enqueuer::on_replies(std::span<const Reply> replies) {
  Wakeups woken;
  const MonotonicTime now = time_.now();
  const MutexLock lock(mutex_);
  replied_ = now;
  workers_silent_ = false;
  replies_.add(replies.size());
  for (const Reply& reply : replies) {
    const auto found = writes_.find(reply.sent);
    if (found == writes_.end()) {
      unclaimed_.add();
      continue;
    }
    Write& write = *found->second;
    // A reply to another write with the same version has decided this one before it was sent.
    if (write.stage == Write::Stage::gathering) stop_gathering(write);
    Partition& partition = partitions_[write.partition];
    partition.newest_decided = std::max(partition.newest_decided, write.message);
    write.outcome = reply.outcome;
    finish(write, Status::decided, woken);
    make_room(partition, now, woken);
  }
}

void Enqueuer::on_replies_lost() {
  Wakeups woken;
  const MutexLock lock(mutex_);
  finish_confirmed(Status::reply_lost, woken);
  for (const auto& [version, write] : writes_) write->reply_lost = write->stage == Write::Stage::sending;
}

void Enqueuer::stop_waiting() {
  Wakeups woken;
  const MutexLock lock(mutex_);
  stops_waiting_ = true;
  finish_confirmed(Status::confirmed, woken);
}

bool Enqueuer::stops() const {
  const MutexLock lock(mutex_);
  return stops_waiting_;
}

void Enqueuer::close() {
  stop_waiting();
  {
    Wakeups woken;
    const MutexLock lock(mutex_);
    closing_ = true;
    for (Partition& partition : partitions_) make_room(partition, time_.now(), woken);
  }
  background_.wait();
}

}  // namespace armazem
