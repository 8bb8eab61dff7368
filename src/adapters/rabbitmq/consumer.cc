// The worker's side: deliveries and acknowledgements on one connection, replies and dead letters on another, because a
// broker under a memory alarm stops reading from connections that publish, and acknowledgements must go on.
#include <algorithm>
#include <atomic>
#include <deque>
#include <set>
#include <span>
#include <utility>

#include "adapters/common/message_codec.h"
#include "adapters/rabbitmq/publisher.h"
#include "core/limits.h"
#include "io/log.h"

namespace armazem {
namespace rabbit {
namespace {

constexpr amqp_channel_t partitions_channel = 1;
constexpr amqp_channel_t dead_letters_channel = 2;
constexpr amqp_channel_t find_channel = 3;
constexpr amqp_channel_t consume_channel = 4;

// Messages held unacknowledged, over all partitions; bounds the worker's memory, too.
constexpr std::size_t prefetch = limits::worker_message_bytes_max / limits::queued_value_bytes_max;
static_assert(prefetch >= 1 && prefetch <= 2'000, "RabbitMQ's bound for a quorum queue");
// An acknowledgement waits this long for others to share its frame, because each frame is a round of the queue's Raft
// log. A crash meanwhile means a few more redeliveries.
constexpr std::chrono::milliseconds acknowledge_delay{200};
constexpr std::chrono::seconds dead_letter_pause{1};
constexpr int quiet_looks_max = 3;

constexpr int tag_bits = 40;
constexpr std::uint64_t tag_mask = (std::uint64_t{1} << tag_bits) - 1;

// A connection has at most one subscription, and both end together: then the broker gives back what is unacknowledged.
// Delivery ids are the number of the subscription, above the broker's delivery tag (40 bits). So an acknowledgement for
// an older one is recognised and does nothing.
//
// Thread rule: any thread for the port's methods.
class RabbitConsumer final : public QueueConsumer {
 public:
  explicit RabbitConsumer(const RabbitmqOptions& options)
      : options_(options),
        out_(options, "worker-out", nullptr, [this](MonotonicTime now) { end_takes(now); }),
        link_(options, "worker", out_.watchdog(), [this](BrokerConnection& connection) { serve(connection); }),
        queues_(options.partition_queues()) {
    link_.start();
  }
  ~RabbitConsumer() override {
    close();
    out_.request_stop();
    link_.stop();
    out_.stop();  // here, because the answers to its messages wake the link
  }

  Task<std::vector<Delivery>> take(std::size_t mutations_max, std::size_t bytes_max, Deadline deadline) override {
    Taker taker{mutations_max, bytes_max, deadline};
    {
      const MutexLock lock(mutex_);
      std::vector<Delivery> taken;
      if (!closed_) taken = take_from(ready_, taker);
      if (closed_ || !taken.empty() || deadline.expired(MonotonicClock::now())) co_return taken;
      takers_.push_back(&taker);
    }
    co_return co_await taker.taken.value();
  }

  void reply(const std::string& reply_to, std::vector<Reply> replies) override {
    if (reply_to.empty()) return;
    for (std::span<const Reply> left(replies); !left.empty();) {
      const auto some = left.first(std::min(left.size(), replies_max));
      left = left.subspan(some.size());
      const bool kept = out_.messages().add_reply({reply_to, encode_replies(some)});
      replies_[kept ? 0 : 1].add();
    }
  }

  void acknowledge(std::span<const std::uint64_t> ids) override {
    const MutexLock lock(mutex_);
    const bool first = acknowledged_.empty();
    for (const std::uint64_t id : ids) {
      if (id >> tag_bits == subscription_) acknowledged_.push_back(id & tag_mask);
    }
    if (first && !acknowledged_.empty()) link_.wakeup().signal();
  }

  Task<Result<void>> set_aside(const Mutation& mutation, DeadReason reason, std::string detail,
                               Deadline deadline) override {
    OutgoingMessage letter = dead_letter(encode_message({&mutation, 1}), reason, std::move(detail));
    auto confirmed = co_await out_.send(std::move(letter), deadline);
    if (confirmed) set_aside_.add();
    co_return confirmed;
  }

  Task<Result<void>> put_back(std::span<const Mutation> mutations, Deadline deadline) override {
    const std::size_t partition = partition_of(mutations.front().key.text(), options_.partitions);
    return out_.send(message_of(options_.partition_queue(partition), mutations), deadline);
  }

  [[nodiscard]] bool holds(std::uint64_t id) const override {
    const MutexLock lock(mutex_);
    return id >> tag_bits == subscription_;
  }

  void release() override {
    const MutexLock lock(mutex_);
    released_ = true;
    end_subscription();
    link_.wakeup().signal();
  }
  void resume() override {
    const MutexLock lock(mutex_);
    released_ = false;
    link_.wakeup().signal();
  }
  void close() override {
    {
      const MutexLock lock(mutex_);
      closed_ = true;
    }
    end_takes(MonotonicTime::max());
    link_.wakeup().signal();
  }

  [[nodiscard]] std::uint64_t depth() const noexcept override { return depth_.load(std::memory_order_relaxed); }
  [[nodiscard]] TierHealth health() const override {
    {
      const MutexLock lock(mutex_);
      if (closed_) return {false, "closed"};
      if (released_) return {false, "released"};
    }
    TierHealth in = link_.health();
    if (!in.ok) return in;
    const TierHealth out = out_.health();
    return out.ok ? in : TierHealth{false, "replies and dead letters: " + out.detail};
  }

 private:
  struct Arrival {
    Delivery delivery;
    std::size_t bytes = 0;
  };
  // A call of `take` that waits. Lives in its coroutine.
  struct Taker {
    std::size_t mutations_max;
    std::size_t bytes_max;
    Deadline deadline;
    OneShot<std::vector<Delivery>> taken{};
  };
  // A message that does not parse, until its dead letter is confirmed.
  struct Undecodable {
    std::uint64_t id;
    std::string body;
    std::string why;
    MonotonicTime send_at{};
  };

  // What the link's thread knows about the subscription of its connection.
  struct Subscription {
    std::uint64_t number = 0;  // 0: there is none yet
    std::vector<std::string> consumers;  // their names at the broker, until they are cancelled
    std::set<std::uint64_t> unacked;  // delivery tags
    std::vector<std::uint64_t> to_acknowledge;  // tags that wait for others
    MonotonicTime acknowledge_at;
    std::vector<Undecodable> undecodables;
    bool something_came = false;  // since the last look at the queues
    int quiet_looks = 0;
  };

  [[nodiscard]] static std::vector<Delivery> take_from(std::deque<Arrival>& ready, const Taker& taker) {
    std::vector<Delivery> taken;
    std::size_t mutations = 0;
    std::size_t bytes = 0;
    while (!ready.empty()) {
      Arrival& next = ready.front();
      mutations += next.delivery.mutations.size();
      bytes += next.bytes;
      if (!taken.empty() && (mutations > taker.mutations_max || bytes > taker.bytes_max)) break;
      taken.push_back(std::move(next.delivery));
      ready.pop_front();
    }
    return taken;
  }

  void end_takes(MonotonicTime now) {
    Wakeups woken;
    const MutexLock lock(mutex_);
    std::erase_if(takers_, [&](Taker* taker) {
      if (!taker->deadline.expired(now)) return false;
      taker->taken.deliver({}, woken);
      return true;
    });
  }

  void end_subscription() REQUIRES(mutex_) {
    ++subscription_;
    ready_.clear();
  }

  [[nodiscard]] OutgoingMessage dead_letter(std::string body, DeadReason reason, std::string detail) const {
    return {options_.dead_queue(), std::move(body), std::string(to_string(reason)), std::move(detail)};
  }

  // ---- all below: the link's thread

  void serve(BrokerConnection& connection) {
    own_ = {};
    QueueProbe partitions(connection, partitions_channel, /*required=*/true);
    QueueProbe dead_letters(connection, dead_letters_channel, /*required=*/false);
    const auto turn =
        std::min(BrokerLink::wait_max, std::max(options_.probe_interval / 2, std::chrono::milliseconds(10)));
    while (!connection.lost()) {
      const bool last = link_.stopping();  // asked first, so that acknowledgements from before it are sent
      if (!follow_callers(connection) || last) break;
      look_for_partitions(connection);
      std::vector<Arrival> arrivals;
      while (const auto frame = connection.next_frame()) {
        if (frame->channel == partitions_channel) {
          if (const auto depths = partitions.take(*frame)) check_subscription(connection, *depths);
        } else if (frame->channel == dead_letters_channel) {
          const auto depths = dead_letters.take(*frame);
          if (depths) dead_letters_.set(static_cast<std::int64_t>(depths->messages));
        } else if (frame->frame_type == AMQP_FRAME_METHOD) {
          take_method(connection, frame->payload.method, arrivals);
        }
      }
      hand_over(std::move(arrivals));
      send_dead_letters();
      partitions.ask(queues_);
      dead_letters.ask({options_.dead_queue()});
      connection.wait(link_.wakeup(), own_.to_acknowledge.empty() ? turn : std::min(turn, acknowledge_delay), false);
    }
    connection.close();
    const MutexLock lock(mutex_);
    end_subscription();
    acknowledged_.clear();
  }

  // Does at the broker what callers have asked for. False: they have released the subscription.
  bool follow_callers(BrokerConnection& connection) {
    const MonotonicTime now = MonotonicClock::now();
    if (own_.to_acknowledge.empty()) own_.acknowledge_at = now + acknowledge_delay;
    std::deque<Arrival> unwanted;
    bool closed = false;
    bool wanted = false;
    bool released = false;
    {
      const MutexLock lock(mutex_);
      std::ranges::move(acknowledged_, std::back_inserter(own_.to_acknowledge));
      acknowledged_.clear();
      closed = closed_;
      wanted = !closed_ && !released_;
      released = own_.number != subscription_;
      if (closed) unwanted.swap(ready_);
    }
    if (own_.number == 0) {
      if (wanted) subscribe(connection);
      return true;
    }
    // All messages may be of one partition, which delivers no more when its share is used up.
    const bool due = own_.unacked.size() >= prefetch_share() / 2 || now >= own_.acknowledge_at;
    if (due || released || closed || link_.stopping()) send_acknowledgements(connection);
    // Before anything is given back, or the broker may deliver it to this consumer again.
    if (closed) cancel(connection);
    for (const Arrival& arrival : unwanted) {
      const std::uint64_t tag = arrival.delivery.id & tag_mask;
      own_.unacked.erase(tag);
      connection.send("giving back", [&](auto* state) { return amqp_basic_nack(state, consume_channel, tag, 0, 1); });
    }
    return !released;
  }

  // The broker's bound holds for each consumer of the channel, and there is one per partition.
  [[nodiscard]] std::uint16_t prefetch_share() const noexcept {
    return static_cast<std::uint16_t>(prefetch / std::clamp<std::size_t>(queues_.size(), 1, prefetch));
  }

  void send_acknowledgements(BrokerConnection& connection) {
    acknowledged_total_.add(own_.to_acknowledge.size());
    for (const AckFrame& ack : take_ack_frames(own_.unacked, std::exchange(own_.to_acknowledge, {}))) {
      connection.send("acknowledging", [&](auto* state) {
        return amqp_basic_ack(state, consume_channel, ack.tag, ack.multiple ? 1 : 0);
      });
    }
  }

  void cancel(BrokerConnection& connection) {
    for (const std::string& consumer : std::exchange(own_.consumers, {})) {
      amqp_basic_cancel_t request{as_bytes(consumer), 1};
      connection.send("cancelling", [&](auto* state) {
        return amqp_send_method(state, consume_channel, AMQP_BASIC_CANCEL_METHOD, &request);
      });
    }
  }

  void subscribe(BrokerConnection& connection) {
    {  // A release during the calls below gives `subscription_` another number, and so ends this subscription.
      const MutexLock lock(mutex_);
      own_.number = ++subscription_;
    }
    find_queues(connection);
    if (queues_.empty()) return connection.lose("there are no queues; run `armazem migrate`");
    connection.open_channel(consume_channel);
    connection.require(consume_channel, "basic.qos",
                       [&](auto* state) { amqp_basic_qos(state, consume_channel, 0, prefetch_share(), 0); });
    for (const std::string& queue : queues_) {
      connection.require(consume_channel, "consuming queue " + queue, [&](auto* state) {
        // The broker names the consumer. Some versions stop delivering when a name is used again (3.12.4, 3.12.5).
        const auto* const begun =
            amqp_basic_consume(state, consume_channel, as_bytes(queue), amqp_empty_bytes, 0, 0, 0, amqp_empty_table);
        if (begun != nullptr) own_.consumers.emplace_back(as_text(begun->consumer_tag));
      });
    }
    if (connection.lost()) return;
    std::string remark;
    if (!missing_.empty()) {
      remark = ", but queue " + missing_ + " does not exist; run `armazem migrate`";
      log::warn("queue: a partition is missing; run `armazem migrate`", {{"queue", missing_}});
    } else if (queues_.size() > options_.partitions) {
      remark = ", with partitions beyond --queue-partitions up to " + queues_.back();
      log::warn("queue: partitions beyond --queue-partitions exist and are consumed, too",
                {{"partitions", options_.partitions}, {"last", queues_.back()}});
    }
    link_.set_health(missing_.empty(), "consuming at " + connection.host() + remark);
  }

  // Consuming a missing queue would end the connection. That gives back the messages of all others, and each time
  // counts as a delivery. Servers that were started with more partitions than this worker publish to those, or have
  // left messages there.
  void find_queues(BrokerConnection& connection) {
    queues_.clear();
    missing_.clear();
    connection.open_channel(find_channel);
    for (std::size_t partition = 0; !connection.lost(); ++partition) {
      const std::string queue = options_.partition_queue(partition);
      if (connection.find_queue(find_channel, queue)) {
        queues_.push_back(queue);
        continue;
      }
      if (partition >= options_.partitions) break;
      if (missing_.empty()) missing_ = queue;
      connection.open_channel(find_channel);  // the broker has closed it
    }
    const auto interval = missing_.empty() ? options_.find_queues_interval : options_.probe_interval;
    find_queues_at_ = MonotonicClock::now() + interval;
  }

  // Again now and then, because a broker in the middle of a failover may deny queues that it has. Before frames are
  // read: those that come during the search are in the library's memory, and the socket does not show them.
  void look_for_partitions(BrokerConnection& connection) {
    if (own_.consumers.empty() || MonotonicClock::now() < find_queues_at_) return;
    const std::size_t before = queues_.size();
    find_queues(connection);
    if (queues_.size() != before) connection.lose("the number of partitions has changed");
  }

  void take_method(BrokerConnection& connection, const amqp_method_t& method, std::vector<Arrival>& arrivals) {
    if (method.id == AMQP_BASIC_CANCEL_METHOD) return connection.lose("the broker cancelled a consumer");
    if (method.id == AMQP_CHANNEL_CLOSE_METHOD) {  // after an acknowledgement that took too long, for example
      return connection.lose("the broker closed the channel: " + close_text<amqp_channel_close_t>(method));
    }
    if (method.id != AMQP_BASIC_DELIVER_METHOD) return;
    const amqp_basic_deliver_t deliver = *static_cast<const amqp_basic_deliver_t*>(method.decoded);
    const BrokerMessage message = connection.read_message(consume_channel);
    if (!message) return;
    const bool redelivered = deliver.redelivered != 0;
    deliveries_[redelivered ? 1 : 0].add();
    own_.something_came = true;
    own_.unacked.insert(own_.unacked.end(), deliver.delivery_tag);
    const std::uint64_t id = own_.number << tag_bits | deliver.delivery_tag;
    const std::string_view body = as_text(message->body);
    if (auto mutations = decode_message(body)) {
      const bool has_address = (message->properties._flags & AMQP_BASIC_REPLY_TO_FLAG) != 0;
      std::string reply_to(has_address ? as_text(message->properties.reply_to) : "");
      const bool has_type = (message->properties._flags & AMQP_BASIC_TYPE_FLAG) != 0;
      const bool keeps_receipts = has_type && as_text(message->properties.type) == type_with_receipts;
      for (Mutation& mutation : *mutations) mutation.keeps_receipt = keeps_receipts;
      arrivals.push_back({{id, std::move(*mutations), std::move(reply_to), redelivered}, body.size()});
    } else {
      const std::string& why = mutations.error().message;
      log::warn("queue: a message does not parse and is set aside", {{"why", why}, {"bytes", body.size()}});
      deliveries_[2].add();
      own_.undecodables.push_back({id, std::string(body), why});
    }
  }

  void hand_over(std::vector<Arrival> arrivals) {
    if (arrivals.empty()) return;
    Wakeups woken;
    const MutexLock lock(mutex_);
    if (own_.number != subscription_) return;  // given back already; they will come again
    std::ranges::move(arrivals, std::back_inserter(ready_));
    while (!ready_.empty() && !takers_.empty()) {
      Taker& taker = *takers_.front();
      takers_.pop_front();
      taker.taken.deliver(take_from(ready_, taker), woken);
    }
    if (closed_) link_.wakeup().signal();  // they are to be given back now, not after the next wait
  }

  // Moves messages that do not parse to the dead letters, and acknowledges each once its copy is confirmed. Without a
  // confirm it sends another: two copies in the dead letters are better than none.
  void send_dead_letters() {
    const MonotonicTime now = MonotonicClock::now();
    std::erase_if(own_.undecodables, [this](const auto& one) { return !own_.unacked.contains(one.id & tag_mask); });
    for (Undecodable& one : own_.undecodables) {
      if (one.send_at > now) continue;
      const auto answer = [this, id = one.id](const Result<void>& confirmed, Wakeups&) {
        if (confirmed) acknowledge({&id, 1});
      };
      const Deadline deadline = Deadline::after(now, options_.confirm_timeout);
      OutgoingMessage letter = dead_letter(one.body, DeadReason::undecodable, one.why);
      const bool sent = out_.messages().add(std::move(letter), deadline, answer).has_value();
      one.send_at = (sent ? deadline.time() : now) + dead_letter_pause;
    }
  }

  // The broker may lose a subscription without saying so. Then messages wait and none comes.
  void check_subscription(BrokerConnection& connection, const QueueDepths& depths) {
    depth_.store(depths.messages, std::memory_order_relaxed);
    const bool nothing_came = !std::exchange(own_.something_came, false);
    const bool messages_wait = depths.messages > 0 && nothing_came && own_.unacked.empty();
    const bool suspicious = !own_.consumers.empty() && (depths.consumers_fewest == 0 || messages_wait);
    own_.quiet_looks = suspicious ? own_.quiet_looks + 1 : 0;
    if (own_.quiet_looks == quiet_looks_max) connection.lose("messages wait and none comes");
  }

  const RabbitmqOptions options_;
  std::atomic<std::uint64_t> depth_{0};
  Counters<3> deliveries_{
      "armazem_queue_deliveries_total", "Messages delivered.", "kind", {"first", "redelivered", "undecodable"}};
  Counter acknowledged_total_{"armazem_queue_acknowledged_total", "Messages acknowledged."};
  Counters<2> replies_{"armazem_queue_reply_messages_total", "Reply messages.", "result", {"sent", "dropped"}};
  Counter set_aside_{"armazem_queue_set_aside_total", "Mutations moved to the dead letters."};
  Gauge dead_letters_{"armazem_queue_dead_letters", "Dead letters that wait for a decision, as last seen."};

  mutable Mutex mutex_;
  // Deliveries of any other subscription do not count any more.
  std::uint64_t subscription_ GUARDED_BY(mutex_) = 0;
  std::deque<Arrival> ready_ GUARDED_BY(mutex_);
  std::deque<Taker*> takers_ GUARDED_BY(mutex_);
  std::vector<std::uint64_t> acknowledged_ GUARDED_BY(mutex_);  // tags
  bool released_ GUARDED_BY(mutex_) = false;
  bool closed_ GUARDED_BY(mutex_) = false;

  RabbitPublisher out_;  // its watchdog serves both connections
  BrokerLink link_;

  // The link's thread only.
  std::vector<std::string> queues_;  // of all partitions, that exist, also beyond `options_.partitions`
  std::string missing_;  // the first queue of `options_.partitions` that does not exist
  MonotonicTime find_queues_at_;
  Subscription own_;
};

}  // namespace
}  // namespace rabbit

Result<std::unique_ptr<QueueConsumer>> make_rabbitmq_consumer(const RabbitmqOptions& options) {
  if (auto url = rabbit::parse_url(options.url); !url) return fail(std::move(url.error()));
  return std::make_unique<rabbit::RabbitConsumer>(options);
}

}  // namespace armazem
