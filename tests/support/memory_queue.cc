#include "support/memory_queue.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <ranges>
#include <utility>

#include "adapters/common/message_codec.h"
#include "async/event.h"
#include "core/assert.h"
#include "core/mutex.h"

namespace armazem {
namespace {

struct StoredMessage {
  std::string body;
  std::string reply_to;
  bool keeps_receipts = false;
  std::size_t deliveries = 0;
};

// Where the replies of one publisher go. Its lock is held while the sink runs, so that the sink can be taken away.
struct Mailbox {
  Mutex mutex;
  ReplySink* sink GUARDED_BY(mutex) = nullptr;
};

// Calls that wait; both live in their coroutine.
struct WaitingPublish {
  Deadline deadline;
  std::size_t bytes = 0;
  OneShot<Result<void>> result{};
};
struct WaitingTake {
  std::size_t mutations_max;
  std::size_t bytes_max;
  Deadline deadline;
  OneShot<std::vector<Delivery>> taken{};
};

Error unknown_outcome(std::string why) { return {ErrorCode::outcome_unknown, std::move(why)}; }

bool use_up_one(std::size_t& left) {
  if (left == 0) return false;
  --left;
  return true;
}

}  // namespace

struct MemoryQueue::Broker {
  Broker(MemoryQueueOptions chosen, const TimeSource& clock) : options(chosen), time(clock) {}

  void add_dead_letter(std::string_view reason, std::string detail, std::string body) REQUIRES(mutex);
  // Hands what is ready to the calls that wait for it.
  void deliver(Wakeups& woken) REQUIRES(mutex);
  std::string new_address() REQUIRES(mutex) { return "memory-replies-" + std::to_string(++addresses); }

  const MemoryQueueOptions options;
  const TimeSource& time;
  mutable Mutex mutex;
  std::deque<StoredMessage> ready GUARDED_BY(mutex);
  std::deque<DeadLetter> letters GUARDED_BY(mutex);
  std::map<std::string, std::shared_ptr<Mailbox>> mailboxes GUARDED_BY(mutex);  // by reply address
  std::vector<Publisher*> publishers GUARDED_BY(mutex);
  std::vector<Consumer*> consumers GUARDED_BY(mutex);
  std::uint64_t addresses GUARDED_BY(mutex) = 0;
  std::uint64_t deliveries GUARDED_BY(mutex) = 0;

  // Faults that are still to come.
  std::size_t refusals GUARDED_BY(mutex) = 0;
  Error refusal GUARDED_BY(mutex);
  std::size_t lost_confirms GUARDED_BY(mutex) = 0;
  std::size_t lost_replies GUARDED_BY(mutex) = 0;
  std::size_t refused_letters GUARDED_BY(mutex) = 0;
  bool confirms_held GUARDED_BY(mutex) = false;
  bool deliveries_held GUARDED_BY(mutex) = false;
};

class MemoryQueue::Publisher final : public QueuePublisher {
 public:
  Publisher(Broker& broker, ReplySink& sink) : broker_(broker), mailbox_(std::make_shared<Mailbox>()) {
    mailbox_->sink = &sink;
    const MutexLock lock(broker_.mutex);
    broker_.publishers.push_back(this);
    address_ = broker_.new_address();
    broker_.mailboxes.emplace(address_, mailbox_);
  }

  ~Publisher() override {
    {
      Wakeups woken;
      const MutexLock lock(broker_.mutex);
      std::erase(broker_.publishers, this);
      broker_.mailboxes.erase(address_);
      end_publishes(MonotonicTime::max(), fail(unknown_outcome("the publisher is closing")), woken);
    }
    const MutexLock lock(mailbox_->mutex);
    mailbox_->sink = nullptr;
  }

  [[nodiscard]] std::size_t partitions() const noexcept override { return broker_.options.partitions; }

  Task<Result<void>> publish(std::size_t partition, std::span<const Mutation> mutations, Deadline deadline) override {
    ARMAZEM_ASSERT(partition < partitions());
    std::string body = encode_message(mutations);
    WaitingPublish call{deadline, body.size()};
    {
      Wakeups woken;
      const MutexLock lock(broker_.mutex);
      if (auto refused = refusal(call)) co_return fail(std::move(*refused));
      broker_.ready.push_back({std::move(body), address_, std::ranges::any_of(mutations, &Mutation::keeps_receipt)});
      broker_.deliver(woken);
      if (use_up_one(broker_.lost_confirms)) co_return fail(unknown_outcome("the confirm was lost"));
      if (!broker_.confirms_held) co_return Result<void>();
      waiting_.push_back(&call);
      waiting_bytes_ += call.bytes;
    }
    auto result = call.result.value();
    co_return co_await result;
  }

  [[nodiscard]] TierHealth health() const override {
    const MutexLock lock(broker_.mutex);
    if (broker_.refusals > 0) return {false, broker_.refusal.message};
    return {true, "in memory"};
  }

  // Under the broker's lock. Ends the calls whose deadline is up to `now`.
  void end_publishes(MonotonicTime now, const Result<void>& result, Wakeups& woken) {
    broker_.mutex.assert_held();
    std::erase_if(waiting_, [&](WaitingPublish* call) {
      if (!call->deadline.expired(now)) return false;
      waiting_bytes_ -= call->bytes;
      call->result.deliver(result, woken);
      return true;
    });
  }

  // Under the broker's lock.
  std::shared_ptr<Mailbox> change_address() {
    broker_.mutex.assert_held();
    broker_.mailboxes.erase(address_);
    address_ = broker_.new_address();
    broker_.mailboxes.emplace(address_, mailbox_);
    return mailbox_;
  }

 private:
  std::optional<Error> refusal(const WaitingPublish& call) REQUIRES(broker_.mutex) {
    if (call.deadline.expired(broker_.time.now())) return Error{ErrorCode::deadline_exceeded, "too late to publish"};
    if (use_up_one(broker_.refusals)) return broker_.refusal;
    const bool full = waiting_.size() >= broker_.options.unconfirmed_messages_max ||
                      (!waiting_.empty() && waiting_bytes_ + call.bytes > broker_.options.unconfirmed_bytes_max);
    if (full) return Error{ErrorCode::overloaded, "too many messages wait for their confirm"};
    return std::nullopt;
  }

  Broker& broker_;
  const std::shared_ptr<Mailbox> mailbox_;
  // Under the broker's lock.
  std::string address_;
  std::vector<WaitingPublish*> waiting_;
  std::size_t waiting_bytes_ = 0;
};

class MemoryQueue::Consumer final : public QueueConsumer {
 public:
  explicit Consumer(Broker& broker) : broker_(broker) {
    const MutexLock lock(broker_.mutex);
    broker_.consumers.push_back(this);
  }

  ~Consumer() override {
    close();
    Wakeups woken;
    const MutexLock lock(broker_.mutex);
    std::erase(broker_.consumers, this);
    give_back();
    broker_.deliver(woken);
  }

  Task<std::vector<Delivery>> take(std::size_t mutations_max, std::size_t bytes_max, Deadline deadline) override {
    WaitingTake call{mutations_max, bytes_max, deadline};
    {
      const MutexLock lock(broker_.mutex);
      std::vector<Delivery> taken = take_ready(call);
      if (closed_ || !taken.empty() || deadline.expired(broker_.time.now())) co_return taken;
      waiting_.push_back(&call);
    }
    auto taken = call.taken.value();
    co_return co_await taken;
  }

  void reply(const std::string& reply_to, std::vector<Reply> replies) override {
    if (reply_to.empty() || replies.empty()) return;
    std::shared_ptr<Mailbox> mailbox;
    {
      const MutexLock lock(broker_.mutex);
      const auto found = broker_.mailboxes.find(reply_to);
      if (found == broker_.mailboxes.end() || use_up_one(broker_.lost_replies)) return;
      mailbox = found->second;
    }
    const MutexLock lock(mailbox->mutex);
    // As on the real broker: the other side sees only what the codec lets through, message by message.
    for (std::span<const Reply> left(replies); !left.empty() && mailbox->sink != nullptr;) {
      const auto some = left.first(std::min(left.size(), replies_max));
      left = left.subspan(some.size());
      mailbox->sink->on_replies(decode_replies(encode_replies(some)).value());
    }
  }

  void acknowledge(std::span<const std::uint64_t> ids) override {
    const MutexLock lock(broker_.mutex);
    for (const std::uint64_t id : ids) unacknowledged_.erase(id);
  }

  Task<Result<void>> set_aside(const Mutation& mutation, DeadReason reason, std::string detail,
                               Deadline deadline) override {
    const MutexLock lock(broker_.mutex);
    if (deadline.expired(broker_.time.now())) {
      return Task<Result<void>>(fail(ErrorCode::deadline_exceeded, "too late to set aside"));
    }
    if (use_up_one(broker_.refused_letters)) {
      return Task<Result<void>>(fail(ErrorCode::unavailable, "dead letters are refused"));
    }
    broker_.add_dead_letter(to_string(reason), std::move(detail), encode_message({&mutation, 1}));
    return Task<Result<void>>(Result<void>());
  }

  Task<Result<void>> put_back(std::span<const Mutation> mutations, Deadline deadline) override {
    Wakeups woken;
    const MutexLock lock(broker_.mutex);
    if (deadline.expired(broker_.time.now())) {
      return Task<Result<void>>(fail(ErrorCode::deadline_exceeded, "too late to put back"));
    }
    if (use_up_one(broker_.refusals)) return Task<Result<void>>(fail(broker_.refusal));
    broker_.ready.push_back({encode_message(mutations), "", std::ranges::any_of(mutations, &Mutation::keeps_receipt)});
    broker_.deliver(woken);
    return Task<Result<void>>(Result<void>());
  }

  [[nodiscard]] bool holds(std::uint64_t id) const override {
    const MutexLock lock(broker_.mutex);
    return unacknowledged_.contains(id);
  }

  void release() override {
    Wakeups woken;
    const MutexLock lock(broker_.mutex);
    released_ = true;
    give_back();
    broker_.deliver(woken);
  }

  void resume() override {
    Wakeups woken;
    const MutexLock lock(broker_.mutex);
    released_ = false;
    broker_.deliver(woken);
  }

  [[nodiscard]] std::uint64_t depth() const noexcept override {
    const MutexLock lock(broker_.mutex);
    return broker_.ready.size();
  }

  [[nodiscard]] TierHealth health() const override {
    const MutexLock lock(broker_.mutex);
    if (closed_) return {false, "closed"};
    if (released_) return {false, "released"};
    return {true, "in memory"};
  }

  void close() override {
    Wakeups woken;
    const MutexLock lock(broker_.mutex);
    closed_ = true;
    end_takes(MonotonicTime::max(), woken);
  }

  // Under the broker's lock. Ends the calls whose deadline is up to `now`.
  void end_takes(MonotonicTime now, Wakeups& woken) {
    std::erase_if(waiting_, [&](WaitingTake* call) {
      if (!call->deadline.expired(now)) return false;
      call->taken.deliver({}, woken);
      return true;
    });
  }

  // Under the broker's lock. True when the call that has waited longest got something.
  bool deliver_to_first(Wakeups& woken) {
    broker_.mutex.assert_held();
    if (waiting_.empty()) return false;
    std::vector<Delivery> taken = take_ready(*waiting_.front());
    if (taken.empty()) return false;
    waiting_.front()->taken.deliver(std::move(taken), woken);
    waiting_.erase(waiting_.begin());
    return true;
  }

 private:
  std::vector<Delivery> take_ready(const WaitingTake& call) REQUIRES(broker_.mutex) {
    std::vector<Delivery> taken;
    if (closed_ || released_ || broker_.deliveries_held) return taken;
    std::size_t mutations = 0;
    std::size_t bytes = 0;
    while (!broker_.ready.empty()) {
      StoredMessage& next = broker_.ready.front();
      auto decoded = decode_message(next.body);
      if (!decoded) {
        broker_.add_dead_letter(to_string(DeadReason::undecodable), decoded.error().message, std::move(next.body));
        broker_.ready.pop_front();
        continue;
      }
      mutations += decoded->size();
      bytes += next.body.size();
      if (!taken.empty() && (mutations > call.mutations_max || bytes > call.bytes_max)) break;
      for (Mutation& mutation : *decoded) mutation.keeps_receipt = next.keeps_receipts;
      const bool again = next.deliveries++ > 0;
      taken.push_back({++broker_.deliveries, std::move(*decoded), next.reply_to, again});
      unacknowledged_.emplace(taken.back().id, std::move(next));
      broker_.ready.pop_front();
    }
    return taken;
  }

  // To the front, in the order in which they were delivered.
  void give_back() REQUIRES(broker_.mutex) {
    for (auto& [id, message] : std::views::reverse(unacknowledged_)) {
      if (message.deliveries > broker_.options.delivery_limit) {
        broker_.add_dead_letter(to_string(DeadReason::expired), "", std::move(message.body));
      } else {
        broker_.ready.push_front(std::move(message));
      }
    }
    unacknowledged_.clear();
  }

  Broker& broker_;
  // Under the broker's lock.
  std::map<std::uint64_t, StoredMessage> unacknowledged_;  // by delivery id
  std::vector<WaitingTake*> waiting_;
  bool released_ = false;
  bool closed_ = false;
};

void MemoryQueue::Broker::add_dead_letter(std::string_view reason, std::string detail, std::string body) {
  DeadLetter letter{std::string(reason), std::move(detail), time.wall_ms(), {}, std::move(body)};
  if (auto mutations = decode_message(letter.raw)) letter.mutations = std::move(*mutations);
  letters.push_back(std::move(letter));
}

void MemoryQueue::Broker::deliver(Wakeups& woken) {
  for (bool progress = true; progress && !ready.empty();) {
    progress = false;
    for (Consumer* consumer : consumers) progress = consumer->deliver_to_first(woken) || progress;
  }
}

class MemoryQueue::Letters final : public DeadLetterBox {
 public:
  explicit Letters(Broker& broker) : broker_(broker) {}

  Result<std::vector<DeadLetter>> list(std::size_t limit) override {
    const MutexLock lock(broker_.mutex);
    std::vector<DeadLetter> listed(broker_.letters.begin(), broker_.letters.end());
    std::ranges::sort(listed, std::less());
    listed.resize(std::min(limit, listed.size()));
    return listed;
  }

  std::vector<Result<void>> replay(const std::vector<DeadLetter>& letters) override {
    Wakeups woken;
    const MutexLock lock(broker_.mutex);
    std::vector<Result<void>> results;
    results.reserve(letters.size());
    for (const DeadLetter& letter : letters) results.push_back(publish_and_remove(letter));
    broker_.deliver(woken);
    return results;
  }

  std::vector<Result<void>> drop(const std::vector<DeadLetter>& letters) override {
    const MutexLock lock(broker_.mutex);
    std::vector<Result<void>> results;
    results.reserve(letters.size());
    for (const DeadLetter& letter : letters) results.push_back(remove(letter));
    return results;
  }

 private:
  Result<void> publish_and_remove(const DeadLetter& letter) REQUIRES(broker_.mutex) {
    if (letter.mutations.empty()) {
      return fail(ErrorCode::precondition, "the message does not parse and cannot be replayed");
    }
    if (auto removed = remove(letter); !removed) return removed;
    for (const Mutation& mutation : letter.mutations) broker_.ready.push_back({encode_message({&mutation, 1}), ""});
    return {};
  }
  Result<void> remove(const DeadLetter& letter) REQUIRES(broker_.mutex) {
    const auto found = std::ranges::find(broker_.letters, letter.raw, &DeadLetter::raw);
    if (found == broker_.letters.end()) return fail(ErrorCode::invalid_argument, "it is no longer there");
    broker_.letters.erase(found);
    return {};
  }

  Broker& broker_;
};

MemoryQueue::MemoryQueue(MemoryQueueOptions options, const TimeSource& time)
    : broker_(std::make_unique<Broker>(options, time)) {
  ARMAZEM_ASSERT(options.partitions >= 1);
}

MemoryQueue::~MemoryQueue() { ARMAZEM_ASSERT(broker_->publishers.empty() && broker_->consumers.empty()); }

std::unique_ptr<QueuePublisher> MemoryQueue::connect_publisher(ReplySink& sink) {
  return std::make_unique<Publisher>(*broker_, sink);
}
std::unique_ptr<QueueConsumer> MemoryQueue::connect_consumer() { return std::make_unique<Consumer>(*broker_); }
std::unique_ptr<DeadLetterBox> MemoryQueue::dead_letters() { return std::make_unique<Letters>(*broker_); }

void MemoryQueue::expire(MonotonicTime now) {
  Wakeups woken;
  const MutexLock lock(broker_->mutex);
  const Result<void> late = fail(unknown_outcome("no confirm before the deadline"));
  for (Publisher* publisher : broker_->publishers) publisher->end_publishes(now, late, woken);
  for (Consumer* consumer : broker_->consumers) consumer->end_takes(now, woken);
}

void MemoryQueue::refuse_publishes(std::size_t calls, Error error) {
  const MutexLock lock(broker_->mutex);
  broker_->refusals = calls;
  broker_->refusal = std::move(error);
}

void MemoryQueue::lose_confirms(std::size_t calls) {
  const MutexLock lock(broker_->mutex);
  broker_->lost_confirms = calls;
}

void MemoryQueue::hold_confirms() {
  const MutexLock lock(broker_->mutex);
  broker_->confirms_held = true;
}

void MemoryQueue::release_confirms() {
  Wakeups woken;
  const MutexLock lock(broker_->mutex);
  broker_->confirms_held = false;
  for (Publisher* publisher : broker_->publishers) publisher->end_publishes(MonotonicTime::max(), {}, woken);
}

void MemoryQueue::hold_deliveries() {
  const MutexLock lock(broker_->mutex);
  broker_->deliveries_held = true;
}

void MemoryQueue::release_deliveries() {
  Wakeups woken;
  const MutexLock lock(broker_->mutex);
  broker_->deliveries_held = false;
  broker_->deliver(woken);
}

void MemoryQueue::lose_replies(std::size_t messages) {
  const MutexLock lock(broker_->mutex);
  broker_->lost_replies = messages;
}

void MemoryQueue::lose_reply_addresses() {
  std::vector<std::shared_ptr<Mailbox>> changed;
  {
    const MutexLock lock(broker_->mutex);
    for (Publisher* publisher : broker_->publishers) changed.push_back(publisher->change_address());
  }
  for (const auto& mailbox : changed) {
    const MutexLock lock(mailbox->mutex);
    if (mailbox->sink != nullptr) mailbox->sink->on_replies_lost();
  }
}

void MemoryQueue::refuse_dead_letters(std::size_t calls) {
  const MutexLock lock(broker_->mutex);
  broker_->refused_letters = calls;
}

void MemoryQueue::inject(std::size_t partition, std::string body) {
  ARMAZEM_ASSERT(partition < broker_->options.partitions);
  Wakeups woken;
  const MutexLock lock(broker_->mutex);
  broker_->ready.push_back({std::move(body), ""});
  broker_->deliver(woken);
}

std::uint64_t MemoryQueue::depth() const {
  const MutexLock lock(broker_->mutex);
  return broker_->ready.size();
}

}  // namespace armazem
