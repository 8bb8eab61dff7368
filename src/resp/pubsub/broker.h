// Takes the messages of the feed (ports/feed.h) to the subscribers of this process.
//
// PUBLISH stages its message in its transaction, and the feed reports it after the commit. The broker copies each batch
// of messages once, and queues it for every loop that has a subscriber. A coroutine on that loop finds the receivers,
// renders each message once, and appends it to their outputs. It sends when it has gone through all that was queued, so
// under load one system call carries many messages. The thread that writes never waits for a loop or a socket.
//
// The feed's expiries and HTTP writes become keyspace events here. Commands publish their own.
//
// Thread rule: a method with a `loop` is called on the loop with that index, and `tick` on one executor. The broker is
// made and destroyed on a thread that is none of the loops. The rest may be called from any thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "access/addresses.h"
#include "async/scope.h"
#include "core/metrics.h"
#include "io/io_loop.h"
#include "ports/feed.h"
#include "resp/config/live_settings.h"
#include "resp/limits.h"
#include "resp/pubsub/subscriber_counts.h"
#include "resp/pubsub/subscription_table.h"

namespace armazem::resp {

// Why the server disconnects a subscriber.
enum class Closing : std::uint8_t { slow, permission, patterns, gap };

class Broker final : private FeedListener {
 public:
  // `is_shared`: other processes use the same store. The references must outlive the broker, and the broker all
  // subscribers.
  Broker(io::LoopGroup& loops, Feed& feed, Transactor& transactor, const TimeSource& time, bool is_shared);
  Broker(const Broker&) = delete;
  Broker& operator=(const Broker&) = delete;
  ~Broker();

  [[nodiscard]] LiveSettings& settings() noexcept { return settings_; }
  [[nodiscard]] SubscriberCounts& counts() noexcept { return counts_; }
  // Call it a few times per second.
  void tick(TaskScope& scope, MonotonicTime now);

  // ---- for subscribers

  void enter(std::size_t loop, Subscriber& subscriber);
  void leave(std::size_t loop, Subscriber& subscriber);
  void add(std::size_t loop, SubscriptionKind kind, std::string_view name, Subscriber& subscriber, ClientTag client);
  void remove(std::size_t loop, SubscriptionKind kind, std::string_view name, Subscriber& subscriber, ClientTag client);
  // Waits until the loop has handed out the messages that are queued now. So they do not cross a later confirmation.
  Task<void> catch_up(std::size_t loop);
  void report_closing(Closing why, const PeerAddress& peer);

  // ---- for publishers

  // Returns how many subscriptions of this process match, and adds the cost of finding them to `work`.
  [[nodiscard]] std::size_t receivers(std::string_view channel, bool is_sharded, std::size_t& work) const;
  // Whether messages come faster than the loops hand them out. That does not depend on how fast subscribers read.
  [[nodiscard]] bool is_behind() const noexcept {
    return undelivered_bytes_.load(std::memory_order_relaxed) > undelivered_bytes_pause;
  }
  // Waits while that is so, but only for a moment.
  Task<void> pause_publisher() const;

 private:
  class OnLoop;

  void on_events(std::span<const FeedEvent> events) override;
  void on_gap(FeedGap gap) override;

  Feed& feed_;
  LiveSettings settings_;
  SubscriberCounts counts_;
  std::atomic<std::size_t> undelivered_bytes_{0};  // A batch counts once for each loop.
  Gauge subscribers_{"armazem_resp_subscribers", "Connections that have a subscription."};
  Gauge subscriptions_{"armazem_resp_subscriptions", "Subscriptions to channels and patterns."};
  Counter messages_{"armazem_resp_messages_total", "Messages for subscribers, counted once for each that matches."};
  Counters<4> closed_{"armazem_resp_subscribers_closed_total",
                      "Subscribers that the server has disconnected.",
                      "reason",
                      {"slow", "permission", "patterns", "gap"}};
  std::atomic<MonotonicTime> next_warning_{MonotonicTime::min()};
  std::vector<std::unique_ptr<OnLoop>> on_loops_;
  BackgroundTasks delivering_;
};

}  // namespace armazem::resp
