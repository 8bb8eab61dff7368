#include "resp/pubsub/broker.h"

#include <algorithm>
#include <array>
#include <unordered_set>
#include <utility>

#include "async/event.h"
#include "core/mutex.h"
#include "io/log.h"
#include "resp/commands/keyspace_events.h"
#include "resp/pubsub/rendered_message.h"
#include "resp/pubsub/subscriber.h"

namespace armazem::resp {
namespace {

constexpr std::chrono::milliseconds publisher_pause_max{100};
constexpr std::chrono::seconds closing_warning_interval{1};
// A loop looks at the clock after about this many bytes were copied or compared.
constexpr std::size_t delivery_work_between_looks = std::size_t{64} << 10;
constexpr std::size_t receiver_work = 64;

// It has the messages in the form of `put_message`.
using MessageBatch = std::shared_ptr<const std::string>;

void add_keyspace_events(const FeedEvent& event, EventClasses notified, std::string& batch) {
  const auto publish = [&batch](std::string_view channel, std::string_view payload) {
    put_message(batch, {ChannelKind::keyspace, channel, payload});
  };
  if (event.kind == FeedEvent::Kind::expired) {
    announce_event(notified, events::expired, "expired", event.name, publish);
  } else if (event.is_eviction) {
    announce_event(notified, events::evicted, "evicted", event.name, publish);
  } else if (event.is_http_write && event.kind == FeedEvent::Kind::deleted) {
    announce_event(notified, events::generic, "del", event.name, publish);
  } else if (event.is_http_write) {
    announce_event(notified, events::string, "set", event.name, publish);
  }
}

}  // namespace

// The subscribers of one loop, and the batches that wait for it.
class Broker::OnLoop {
 public:
  explicit OnLoop(Broker& broker) noexcept : broker_(broker) {}

  // ---- from any thread

  [[nodiscard]] bool has_subscribers() const noexcept { return has_subscribers_.load(); }

  void queue(const MessageBatch& batch) {
    {
      const MutexLock lock(queue_mutex_);
      ++queued_count_;
      has_gap_ = has_gap_ || queued_bytes_ > undelivered_bytes_max;
      if (!has_gap_) {
        queued_.push_back(batch);
        queued_bytes_ += batch->size();
        broker_.undelivered_bytes_ += batch->size();
      }
    }
    work_.signal();
  }

  void report_gap() {
    {
      const MutexLock lock(queue_mutex_);
      ++queued_count_;
      has_gap_ = true;
    }
    work_.signal();
  }

  void finish() {
    is_finished_.store(true);
    work_.signal();
  }

  std::size_t count_receivers(std::string_view channel, bool is_sharded, std::size_t& work) const {
    thread_local std::vector<SubscriptionTable::Match> matches;
    matches.clear();
    const MutexLock lock(table_mutex_);
    work += table_.match(channel, is_sharded, matches);
    std::size_t count = 0;
    for (const SubscriptionTable::Match& match : matches) count += match.is_too_costly ? 0 : match.subscribers->size();
    return count;
  }

  // ---- on the loop

  void enter(Subscriber& subscriber) {
    subscribers_.insert(&subscriber);
    has_subscribers_.store(true);
  }

  void leave(Subscriber& subscriber) {
    subscribers_.erase(&subscriber);
    has_subscribers_.store(!subscribers_.empty());
  }

  void add(SubscriptionKind kind, std::string_view name, Subscriber& subscriber, ClientTag client) {
    const MutexLock lock(table_mutex_);
    table_.add(kind, name, &subscriber, client);
  }

  void remove(SubscriptionKind kind, std::string_view name, Subscriber& subscriber, ClientTag client) {
    const MutexLock lock(table_mutex_);
    table_.remove(kind, name, &subscriber, client);
  }

  // `run` is ready to go on for as long as this waits, so the loop does not spin in vain.
  Task<void> catch_up() {
    const std::uint64_t wanted = queued_count();
    while (delivered_count_ < wanted) co_await yield_now();
  }

  Task<void> run() {
    while (!is_finished_.load()) {
      co_await work_.wait();
      const Taken taken = take_queue();
      turn_end_ = MonotonicClock::now() + Turn::time_max;
      for (const MessageBatch& batch : taken.batches) {
        co_await deliver_batch(*batch);
        broker_.undelivered_bytes_ -= batch->size();
      }
      co_await flush_subscribers();
      if (taken.has_gap) close_subscribers();
      delivered_count_ = taken.count;
      if (MonotonicClock::now() >= turn_end_ || queued_count() > delivered_count_) co_await yield_now();
    }
  }

 private:
  struct Taken {
    std::vector<MessageBatch> batches;
    bool has_gap = false;  // It follows the batches.
    std::uint64_t count = 0;
  };

  Taken take_queue() {
    const MutexLock lock(queue_mutex_);
    queued_bytes_ = 0;
    return {std::exchange(queued_, {}), std::exchange(has_gap_, false), queued_count_};
  }

  [[nodiscard]] std::uint64_t queued_count() const {
    const MutexLock lock(queue_mutex_);
    return queued_count_;
  }

  Task<void> deliver_batch(const std::string& batch) {
    ByteReader reader(batch);
    std::size_t work = 0;
    while (const std::optional<ChannelMessage> message = take_message(reader)) {
      work += deliver(*message);
      if (work < delivery_work_between_looks && !reader.rest().empty()) continue;
      work = 0;
      if (MonotonicClock::now() >= turn_end_) co_await begin_next_turn();
    }
  }

  // Returns the work that it took.
  std::size_t deliver(const ChannelMessage& message) {
    const bool is_sharded = message.kind == ChannelKind::sharded;
    matches_.clear();
    std::size_t work = receiver_work + table_.match(message.channel, is_sharded, matches_);
    for (const SubscriptionTable::Match& match : matches_) {
      rendered_.assign(message.channel, message.payload, is_sharded, match.pattern);
      if (match.is_too_costly) {
        for (Subscriber* const subscriber : *match.subscribers) {
          if (subscriber->may_get(rendered_)) subscriber->close(Closing::patterns);
        }
        continue;
      }
      for (Subscriber* const subscriber : *match.subscribers) {
        if (subscriber->take(rendered_)) unflushed_.push_back(subscriber->weak_from_this());
      }
      broker_.messages_.add(match.subscribers->size());
      work += match.subscribers->size() * (receiver_work + message.channel.size() + message.payload.size());
    }
    return work;
  }

  Task<void> flush_subscribers() {
    for (const std::weak_ptr<Subscriber>& unflushed : unflushed_) {
      if (const std::shared_ptr<Subscriber> subscriber = unflushed.lock()) subscriber->flush();
      if (MonotonicClock::now() >= turn_end_) co_await begin_next_turn();
    }
    unflushed_.clear();
  }

  void close_subscribers() {
    for (Subscriber* const subscriber : subscribers_) subscriber->close(Closing::gap);
  }

  Task<void> begin_next_turn() {
    co_await yield_now();
    turn_end_ = MonotonicClock::now() + Turn::time_max;
  }

  Broker& broker_;
  Event work_;
  std::atomic<bool> has_subscribers_{false};
  std::atomic<bool> is_finished_{false};

  mutable Mutex queue_mutex_;
  std::vector<MessageBatch> queued_ GUARDED_BY(queue_mutex_);
  std::size_t queued_bytes_ GUARDED_BY(queue_mutex_) = 0;
  std::uint64_t queued_count_ GUARDED_BY(queue_mutex_) = 0;  // It counts all batches and gaps since the start.
  bool has_gap_ GUARDED_BY(queue_mutex_) = false;

  // Only the loop changes the table, so it reads without the lock.
  mutable Mutex table_mutex_;
  SubscriptionTable table_;

  std::unordered_set<Subscriber*> subscribers_;
  std::vector<std::weak_ptr<Subscriber>> unflushed_;
  std::vector<SubscriptionTable::Match> matches_;
  RenderedMessage rendered_;
  std::uint64_t delivered_count_ = 0;
  MonotonicTime turn_end_;
};

Broker::Broker(io::LoopGroup& loops, Feed& feed, Transactor& transactor, const TimeSource& time, bool is_shared)
    : feed_(feed), settings_(transactor, is_shared), counts_(transactor, time, is_shared) {
  for (std::size_t i = 0; i < loops.size(); ++i) {
    delivering_.start(loops[i], on_loops_.emplace_back(std::make_unique<OnLoop>(*this))->run());
  }
  feed_.add_listener(*this);
}

Broker::~Broker() {
  feed_.remove_listener(*this);
  for (const std::unique_ptr<OnLoop>& on_loop : on_loops_) on_loop->finish();
  delivering_.wait();
}

void Broker::tick(TaskScope& scope, MonotonicTime now) {
  if (settings_.due(now)) scope.spawn(settings_.refresh());
  counts_.tick(scope, now);
}

// ---- from the feed

void Broker::on_events(std::span<const FeedEvent> events) {
  if (std::ranges::none_of(on_loops_, &OnLoop::has_subscribers)) return;
  const EventClasses notified = settings_.notified();
  std::string messages;
  for (const FeedEvent& event : events) {
    if (event.kind != FeedEvent::Kind::message) {
      if (notified != 0) add_keyspace_events(event, notified, messages);
    } else if (event.channel_kind != ChannelKind::internal) {
      put_message(messages, event.message());
    }
  }
  if (messages.empty()) return;
  const MessageBatch batch = std::make_shared<const std::string>(std::move(messages));
  for (const std::unique_ptr<OnLoop>& on_loop : on_loops_) {
    if (on_loop->has_subscribers()) on_loop->queue(batch);
  }
}

void Broker::on_gap(FeedGap gap) {
  if (gap != FeedGap::loss) return;
  for (const std::unique_ptr<OnLoop>& on_loop : on_loops_) on_loop->report_gap();
}

// ---- for subscribers

void Broker::enter(std::size_t loop, Subscriber& subscriber) {
  on_loops_[loop]->enter(subscriber);
  subscribers_.add();
}

void Broker::leave(std::size_t loop, Subscriber& subscriber) {
  on_loops_[loop]->leave(subscriber);
  subscribers_.subtract();
}

void Broker::add(std::size_t loop, SubscriptionKind kind, std::string_view name, Subscriber& subscriber,
                 ClientTag client) {
  on_loops_[loop]->add(kind, name, subscriber, client);
  counts_.add(kind, name);
  subscriptions_.add();
}

void Broker::remove(std::size_t loop, SubscriptionKind kind, std::string_view name, Subscriber& subscriber,
                    ClientTag client) {
  on_loops_[loop]->remove(kind, name, subscriber, client);
  counts_.remove(kind, name);
  subscriptions_.subtract();
}

Task<void> Broker::catch_up(std::size_t loop) { return on_loops_[loop]->catch_up(); }

void Broker::report_closing(Closing why, const PeerAddress& peer) {
  constexpr std::array<std::string_view, 4> reasons{
      "it does not read its messages fast enough", "its API key no longer permits its subscriptions",
      "its client's patterns take too long to match", "messages may have been lost"};
  closed_[why].add();
  const MonotonicTime now = MonotonicClock::now();
  if (now < next_warning_.load(std::memory_order_relaxed)) return;
  next_warning_.store(now + closing_warning_interval, std::memory_order_relaxed);
  log::warn("a subscriber was disconnected",
            {{"reason", reasons[static_cast<std::size_t>(why)]}, {"address", to_text(peer)}});
}

// ---- for publishers

std::size_t Broker::receivers(std::string_view channel, bool is_sharded, std::size_t& work) const {
  std::size_t count = 0;
  for (const std::unique_ptr<OnLoop>& on_loop : on_loops_) {
    if (on_loop->has_subscribers()) count += on_loop->count_receivers(channel, is_sharded, work);
  }
  return count;
}

Task<void> Broker::pause_publisher() const {
  const MonotonicTime end = MonotonicClock::now() + publisher_pause_max;
  while (is_behind() && MonotonicClock::now() < end) {
    co_await sleep_until(MonotonicClock::now() + std::chrono::milliseconds(1));
  }
}

}  // namespace armazem::resp
