// Publishes on a connection of its own, many messages at a time: with confirms on channel 1, without on channel 2. A
// server's publisher also takes the replies; a worker sends replies and dead letters through one that does not.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "adapters/rabbitmq/connection.h"
#include "async/event.h"

namespace armazem::rabbit {

struct OutgoingMessage {
  std::string queue;  // routing key on the default exchange
  std::string body;
  std::string reason = {};  // of a dead letter; empty: it is none
  std::string detail = {};
  bool keeps_receipts = false;
};

// The AMQP type of a message whose mutations keep receipts. A worker that does not know it still applies them.
inline constexpr std::string_view type_with_receipts = "receipts";

[[nodiscard]] OutgoingMessage message_of(std::string queue, std::span<const Mutation> mutations);

// Of a server: a worker's dead letters do not count as publishes.
struct PublishMetrics {
  static constexpr std::array<double, 12> confirm_bounds = {0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025,
                                                            0.05,   0.1,   0.25,   0.5,   1.0,  5.0};
  enum PublishEnd : std::uint8_t { confirmed, nacked, returned, unknown, refused };
  Counters<5> ends{"armazem_queue_publishes_total",
                   "Messages by result.",
                   "result",
                   {"confirmed", "nacked", "returned", "unknown", "refused"}};
  DurationHistogram confirm_seconds{"armazem_queue_confirm_seconds", "From sending a message to its confirm.",
                                    confirm_bounds};
};

// Messages that wait to be sent or to be confirmed. It knows no broker and no socket.
//
// A message is first queued (certainly not at the broker) and then sent under the next delivery tag (perhaps there).
// Every caller gets exactly one answer:
//   confirmed                                                -> success
//   returned as unroutable; queued when the link goes down or is blocked -> unavailable: certainly not there
//   queued at its deadline                                   -> deadline_exceeded: certainly not there
//   sent, and nacked, or link or deadline lost               -> outcome_unknown
// A sent message whose caller gave up still counts against the window until its confirm comes or the link is lost.
//
// Thread rule: any thread; `next` and what it returns belong to the thread that sends.
class UnconfirmedMessages {
 public:
  // Called once, under a lock: must not call back.
  using Done = std::function<void(Result<void>, Wakeups&)>;

  // `work` is signalled when there is something to send. `counted`: with PublishMetrics.
  UnconfirmedMessages(const RabbitmqOptions& options, PollWakeup& work, bool counted) : options_(options), work_(work) {
    if (counted) metrics_.emplace();
  }

  // Or the reason why the message is refused; `done` is then not called.
  Result<void> add(OutgoingMessage message, Deadline deadline, Done done);
  // Transient and without a confirm. It waits for the link: a worker may get its first deliveries before its link for
  // replies is up. False: dropped, because too many wait or this is closed.
  bool add_reply(OutgoingMessage message);
  // No more messages are taken; those that are here may still be confirmed.
  void close() {
    const MutexLock lock(mutex_);
    closed_ = true;
  }
  void expire(MonotonicTime now);

  void link_up();
  void link_down(const std::string& why);
  void set_blocked(const std::optional<std::string>& why);  // nullopt: not blocked

  struct Next {
    const OutgoingMessage& message;  // valid until the next call, one with a tag until it is settled
    std::uint64_t tag;  // 0: a reply
  };
  // Replies first. From now on the message counts as sent.
  [[nodiscard]] std::optional<Next> next();
  [[nodiscard]] bool has_work() const {
    const MutexLock lock(mutex_);
    return !queued_.empty() || !replies_.empty();
  }
  struct Oldest {
    MonotonicTime sent_at;
    Deadline deadline;
  };
  // The oldest message that was sent and is not confirmed yet.
  [[nodiscard]] std::optional<Oldest> oldest() const {
    const MutexLock lock(mutex_);
    if (sent_.empty()) return std::nullopt;
    return Oldest{sent_.begin()->second.sent_at, sent_.begin()->second.deadline};
  }
  [[nodiscard]] bool idle() const { return !has_work() && !oldest(); }

  // False: no such message was sent.
  bool settle(std::uint64_t tag, bool multiple, bool confirmed);
  void returned(std::uint64_t tag, const std::string& why);

 private:
  struct Pending {
    OutgoingMessage message;
    Deadline deadline;
    Done done;  // null once it was called
    MonotonicTime sent_at;
  };

  [[nodiscard]] std::optional<Error> refusal(std::size_t bytes, Deadline deadline) const REQUIRES(mutex_);
  void refuse_queued(const std::string& why, Wakeups& woken) REQUIRES(mutex_);
  void count(PublishMetrics::PublishEnd end) {
    if (metrics_) metrics_->ends[end].add();
  }
  static void answer(Pending& pending, Result<void> result, Wakeups& woken) {
    if (pending.done) std::exchange(pending.done, nullptr)(std::move(result), woken);
  }

  const RabbitmqOptions options_;
  PollWakeup& work_;
  std::optional<PublishMetrics> metrics_;
  Counter blocked_{"armazem_queue_blocked_total", "Times that the broker blocked us for lack of memory or disk."};

  mutable Mutex mutex_;
  std::deque<Pending> queued_ GUARDED_BY(mutex_);
  std::map<std::uint64_t, Pending> sent_ GUARDED_BY(mutex_);  // by tag, until its confirm
  std::uint64_t next_tag_ GUARDED_BY(mutex_) = 1;
  std::size_t bytes_ GUARDED_BY(mutex_) = 0;  // of queued_ and sent_
  std::deque<OutgoingMessage> replies_ GUARDED_BY(mutex_);
  std::size_t replies_bytes_ GUARDED_BY(mutex_) = 0;
  OutgoingMessage sent_reply_;  // the last one; only `next` uses it
  bool closed_ GUARDED_BY(mutex_) = false;
  std::string why_not_ GUARDED_BY(mutex_) = "the queue is not connected yet";  // empty: messages are taken
};

class ReplyListener;

// Order of effects: success is only the broker's basic.ack for the message's tag. The broker also confirms messages
// that it could route nowhere, but returns them first (`mandatory`).
//
// Thread rule: any thread.
class RabbitPublisher final : public QueuePublisher {
 public:
  // `replies` null: none are wanted. `tick` is called by the watchdog, too.
  RabbitPublisher(const RabbitmqOptions& options, std::string purpose, ReplySink* replies,
                  std::function<void(MonotonicTime)> tick = nullptr);
  ~RabbitPublisher() override;
  // Begins the shutdown: refuses new messages.
  void request_stop();
  // Waits for confirms still expected, for close_timeout at most. Then every caller has its answer.
  void stop();

  [[nodiscard]] std::size_t partitions() const noexcept override { return options_.partitions; }
  Task<Result<void>> publish(std::size_t partition, std::span<const Mutation> mutations, Deadline deadline) override;
  [[nodiscard]] TierHealth health() const override { return link_.health(); }

  // With the errors of `publish`.
  Task<Result<void>> send(OutgoingMessage message, Deadline deadline);
  [[nodiscard]] UnconfirmedMessages& messages() noexcept { return messages_; }
  // For a worker's other connection.
  [[nodiscard]] Watchdog& watchdog() noexcept { return watchdog_; }

 private:
  void serve(BrokerConnection& connection);
  void read_frames(BrokerConnection& connection);
  void take_method(BrokerConnection& connection, const amqp_method_t& method);
  void settle(BrokerConnection& connection, std::uint64_t tag, bool multiple, bool confirmed);
  void send_waiting(BrokerConnection& connection);
  void send_one(BrokerConnection& connection, const OutgoingMessage& message, std::uint64_t tag);
  void check_confirms(BrokerConnection& connection);

  const RabbitmqOptions options_;
  BrokerLink link_;
  UnconfirmedMessages messages_;
  std::unique_ptr<ReplyListener> replies_;
  // The link's thread only.
  int nacks_in_a_row_ = 0;
  MonotonicTime unblocked_at_;
  MonotonicTime heard_at_;  // the broker's last frame
  MonotonicTime pinged_at_;  // later than `heard_at_` while a ping is unanswered
  Watchdog watchdog_;
};

}  // namespace armazem::rabbit
