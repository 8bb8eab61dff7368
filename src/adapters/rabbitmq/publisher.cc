#include "adapters/rabbitmq/publisher.h"

#include <algorithm>
#include <utility>

#include "adapters/common/message_codec.h"
#include "core/text.h"
#include "io/log.h"

namespace armazem::rabbit {
namespace {

constexpr amqp_channel_t confirmed_channel = 1;
constexpr amqp_channel_t plain_channel = 2;
constexpr int nacks_in_a_row_max = 16;
// A full queue refuses at once. A channel needs seconds for each nack while it tries to reach a lost machine.
constexpr std::chrono::seconds nack_late_after{1};
// Together well below the 5 s that a write waits for the queue or the store.
constexpr std::chrono::milliseconds ping_after{400};
constexpr std::chrono::milliseconds ping_timeout{1'400};
// A writable socket takes at least that much: a third of its buffer, which is never below 16 KiB on Linux.
constexpr std::size_t bytes_between_checks = 4 << 10;

constexpr amqp_channel_t replies_channel = 1;
constexpr amqp_channel_t replies_probe_channel = 2;

}  // namespace

// ---- UnconfirmedMessages

std::optional<Error> UnconfirmedMessages::refusal(std::size_t bytes, Deadline deadline) const {
  if (closed_) return Error{ErrorCode::unavailable, "the queue is closing"};
  if (deadline.expired(MonotonicClock::now())) return Error{ErrorCode::deadline_exceeded, "too late to publish"};
  if (!why_not_.empty()) return Error{ErrorCode::unavailable, why_not_};
  const std::size_t messages = queued_.size() + sent_.size();
  const bool full = messages >= options_.unconfirmed_messages_max ||
                    (messages > 0 && bytes_ + bytes > options_.unconfirmed_bytes_max);
  if (full) return Error{ErrorCode::overloaded, "too many messages wait for their confirm"};
  return std::nullopt;
}

Result<void> UnconfirmedMessages::add(OutgoingMessage message, Deadline deadline, Done done) {
  const MutexLock lock(mutex_);
  if (auto refused = refusal(message.body.size(), deadline)) {
    count(PublishMetrics::refused);
    return fail(std::move(*refused));
  }
  bytes_ += message.body.size();
  queued_.push_back({std::move(message), deadline, std::move(done), {}});
  if (queued_.size() == 1) work_.signal();
  return {};
}

bool UnconfirmedMessages::add_reply(OutgoingMessage message) {
  const MutexLock lock(mutex_);
  const bool full = replies_.size() >= options_.unconfirmed_messages_max ||
                    replies_bytes_ + message.body.size() > options_.unconfirmed_bytes_max;
  if (closed_ || full) return false;
  replies_bytes_ += message.body.size();
  replies_.push_back(std::move(message));
  if (replies_.size() == 1) work_.signal();
  return true;
}

void UnconfirmedMessages::link_up() {
  const MutexLock lock(mutex_);
  ARMAZEM_ASSERT(sent_.empty());
  next_tag_ = 1;  // tags count from 1 on every channel
  why_not_.clear();
}

void UnconfirmedMessages::link_down(const std::string& why) {
  Wakeups woken;
  const MutexLock lock(mutex_);
  for (auto& [tag, pending] : sent_) {
    count(PublishMetrics::unknown);
    answer(pending, fail(ErrorCode::outcome_unknown, "no confirm: " + why), woken);
  }
  sent_.clear();
  refuse_queued("the queue is not connected: " + why, woken);
  bytes_ = 0;
}

void UnconfirmedMessages::set_blocked(const std::optional<std::string>& why) {
  Wakeups woken;
  const MutexLock lock(mutex_);
  if (!why) return why_not_.clear();
  blocked_.add();
  refuse_queued("the queue takes no messages: " + *why, woken);
}

void UnconfirmedMessages::refuse_queued(const std::string& why, Wakeups& woken) {
  why_not_ = why;
  for (Pending& pending : queued_) {
    bytes_ -= pending.message.body.size();
    answer(pending, fail(ErrorCode::unavailable, why), woken);
  }
  queued_.clear();
}

std::optional<UnconfirmedMessages::Next> UnconfirmedMessages::next() {
  const MutexLock lock(mutex_);
  if (!replies_.empty()) {
    sent_reply_ = std::move(replies_.front());
    replies_.pop_front();
    replies_bytes_ -= sent_reply_.body.size();
    return Next{sent_reply_, 0};
  }
  while (!queued_.empty() && !queued_.front().done) {  // its deadline has passed
    bytes_ -= queued_.front().message.body.size();
    queued_.pop_front();
  }
  if (queued_.empty()) return std::nullopt;
  const auto sent = sent_.emplace_hint(sent_.end(), next_tag_++, std::move(queued_.front()));
  queued_.pop_front();
  sent->second.sent_at = MonotonicClock::now();
  return Next{sent->second.message, sent->first};
}

bool UnconfirmedMessages::settle(std::uint64_t tag, bool multiple, bool confirmed) {
  Wakeups woken;
  const MutexLock lock(mutex_);
  const MonotonicTime now = MonotonicClock::now();
  if (multiple && tag == 0) tag = next_tag_ - 1;  // all so far (AMQP 0-9-1, basic.ack)
  if (tag >= next_tag_) return false;
  const auto first = multiple ? sent_.begin() : sent_.lower_bound(tag);
  const auto end = sent_.upper_bound(tag);
  for (auto sent = first; sent != end; ++sent) {
    Pending& pending = sent->second;
    bytes_ -= pending.message.body.size();
    // A message that was returned, or whose deadline has passed, was counted then.
    if (pending.done) count(confirmed ? PublishMetrics::confirmed : PublishMetrics::nacked);
    if (confirmed && metrics_) metrics_->confirm_seconds.observe(now - pending.sent_at);
    Result<void> result;
    if (!confirmed) {
      result = fail(ErrorCode::outcome_unknown, "the broker could not take responsibility for the message");
    }
    answer(pending, std::move(result), woken);
  }
  sent_.erase(first, end);
  return true;
}

void UnconfirmedMessages::returned(std::uint64_t tag, const std::string& why) {
  Wakeups woken;
  const MutexLock lock(mutex_);
  const auto sent = sent_.find(tag);
  if (sent == sent_.end()) return;
  count(PublishMetrics::returned);
  // Its confirm follows, and finds no caller.
  const std::string& queue = sent->second.message.queue;
  answer(sent->second,
         fail(ErrorCode::unavailable, "queue " + queue + " does not exist (" + why + "); run `armazem migrate`"),
         woken);
}

void UnconfirmedMessages::expire(MonotonicTime now) {
  Wakeups woken;
  const MutexLock lock(mutex_);
  for (Pending& pending : queued_) {
    if (!pending.deadline.expired(now)) continue;
    answer(pending, fail(ErrorCode::deadline_exceeded, "the message was not sent before its deadline"), woken);
  }
  for (auto& [tag, pending] : sent_) {
    if (!pending.done || !pending.deadline.expired(now)) continue;
    count(PublishMetrics::unknown);
    answer(pending, fail(ErrorCode::outcome_unknown, "no confirm before the deadline"), woken);
  }
}

// ---- ReplyListener

// Takes the replies of workers on a connection of its own, from an exclusive queue that lives as long as the
// connection. A new connection has a new queue: replies to the old one are lost, and the sink learns that.
//
// Not direct reply-to: that ties publishing and replies to one channel, and drops replies when the reader is slow.
class ReplyListener {
 public:
  ReplyListener(const RabbitmqOptions& options, ReplySink& sink, Watchdog& watchdog)
      : sink_(sink), link_(options, "replies", watchdog, [this](BrokerConnection& connection) { serve(connection); }) {}

  [[nodiscard]] BrokerLink& link() noexcept { return link_; }

  // For a message that is about to be sent; empty: no reply will come.
  [[nodiscard]] std::string address() {
    const MutexLock lock(mutex_);
    sent_without_ = sent_without_ || address_.empty();
    return address_;
  }

  void reconnect() {
    reconnect_ = true;
    link_.wakeup().signal();
  }

 private:
  void serve(BrokerConnection& connection) {
    reconnect_ = false;
    connection.open_channel(replies_channel);
    const std::vector<std::string> queues = {open_queue(connection)};
    QueueProbe probe(connection, replies_probe_channel, /*required=*/true);
    if (connection.lost()) return;
    link_.set_health(true, "replies come to " + connection.host());
    bool unanswerable = false;
    {
      const MutexLock lock(mutex_);
      address_ = queues.front();
      unanswerable = std::exchange(sent_without_, false);
    }
    if (unanswerable) sink_.on_replies_lost();  // of what was published while there was no address
    while (!link_.stopping() && !connection.lost()) {
      while (const auto frame = connection.next_frame()) {
        if (frame->channel == replies_probe_channel) {
          (void)probe.take(*frame);
        } else {
          take_frame(connection, *frame);
        }
      }
      probe.ask(queues);
      if (reconnect_) connection.lose("the publisher's connection was dead");
      connection.wait(link_.wakeup(), BrokerLink::wait_max, false);
    }
    {  // before the call: what is published after it must not carry the old address
      const MutexLock lock(mutex_);
      address_.clear();
    }
    if (!link_.stopping()) sink_.on_replies_lost();
    connection.close();
  }

  std::string open_queue(BrokerConnection& connection) {
    std::string queue;
    connection.require(replies_channel, "making a reply queue", [&](auto* state) {
      const auto* const made =
          amqp_queue_declare(state, replies_channel, amqp_empty_bytes, 0, 0, 1, 1, amqp_empty_table);
      if (made != nullptr) queue = as_text(made->queue);
    });
    connection.require(replies_channel, "consuming replies", [&](auto* state) {
      amqp_basic_consume(state, replies_channel, as_bytes(queue), amqp_empty_bytes, 0, 1, 1, amqp_empty_table);
    });
    return queue;
  }

  void take_frame(BrokerConnection& connection, const amqp_frame_t& frame) {
    if (frame.frame_type != AMQP_FRAME_METHOD) return;
    const amqp_method_number_t method = frame.payload.method.id;
    const bool gone = method == AMQP_CHANNEL_CLOSE_METHOD || method == AMQP_BASIC_CANCEL_METHOD;
    if (gone) return connection.lose("the reply queue is gone");
    if (method != AMQP_BASIC_DELIVER_METHOD) return;
    const BrokerMessage message = connection.read_message(replies_channel);
    if (!message) return;
    received_.add();
    if (const auto replies = decode_replies(as_text(message->body))) {
      sink_.on_replies(*replies);
    } else {
      log::warn("queue: a reply does not parse", {{"why", replies.error().message}});
    }
  }

  ReplySink& sink_;
  Counter received_{"armazem_queue_reply_messages_total", "Reply messages received."};
  Mutex mutex_;
  std::string address_ GUARDED_BY(mutex_);  // the name of the reply queue, while there is one
  bool sent_without_ GUARDED_BY(mutex_) = false;
  std::atomic<bool> reconnect_{false};
  BrokerLink link_;
};

// ---- RabbitPublisher

RabbitPublisher::RabbitPublisher(const RabbitmqOptions& options, std::string purpose, ReplySink* replies,
                                 std::function<void(MonotonicTime)> tick)
    : options_(options),
      link_(options, std::move(purpose), watchdog_, [this](BrokerConnection& connection) { serve(connection); }),
      messages_(options, link_.wakeup(), replies != nullptr),
      replies_(replies != nullptr ? std::make_unique<ReplyListener>(options, *replies, watchdog_) : nullptr),
      watchdog_([this, tick = std::move(tick)](MonotonicTime now) {
        messages_.expire(now);
        if (tick) tick(now);
      }) {
  link_.start();
  if (replies_) replies_->link().start();
}

RabbitPublisher::~RabbitPublisher() { stop(); }

void RabbitPublisher::stop() {
  request_stop();
  link_.stop();
  if (replies_) replies_->link().stop();
  watchdog_.stop();
}

void RabbitPublisher::request_stop() {
  if (link_.stopping()) return;
  watchdog_.limit_closing(options_.close_timeout);
  messages_.close();
  link_.request_stop();
  if (replies_) replies_->link().request_stop();
}

OutgoingMessage message_of(std::string queue, std::span<const Mutation> mutations) {
  return {.queue = std::move(queue),
          .body = encode_message(mutations),
          .keeps_receipts = std::ranges::any_of(mutations, &Mutation::keeps_receipt)};
}

Task<Result<void>> RabbitPublisher::publish(std::size_t partition, std::span<const Mutation> mutations,
                                            Deadline deadline) {
  ARMAZEM_ASSERT(partition < options_.partitions);
  return send(message_of(options_.partition_queue(partition), mutations), deadline);
}

Task<Result<void>> RabbitPublisher::send(OutgoingMessage message, Deadline deadline) {
  OneShot<Result<void>> answer;
  auto added = messages_.add(std::move(message), deadline, [&answer](Result<void> result, Wakeups& woken) {
    answer.deliver(std::move(result), woken);
  });
  if (!added) {
    const TierHealth link = link_.health();
    if (link.ok || link_.stopping() || added.error().code != ErrorCode::unavailable) co_return added;
    co_return fail(ErrorCode::unavailable, "the queue is not connected: " + link.detail);
  }
  co_return co_await answer.value();
}

void RabbitPublisher::serve(BrokerConnection& connection) {
  nacks_in_a_row_ = 0;
  unblocked_at_ = heard_at_ = pinged_at_ = {};
  for (const amqp_channel_t channel : {confirmed_channel, plain_channel}) connection.open_channel(channel);
  connection.require(confirmed_channel, "confirm.select",
                     [](auto* state) { amqp_confirm_select(state, confirmed_channel); });
  if (connection.lost()) return;
  messages_.link_up();
  link_.set_health(true, "connected to " + connection.host());
  while (!connection.lost()) {
    read_frames(connection);
    if (link_.stopping() && messages_.idle()) break;
    check_confirms(connection);  // first, because a ping needs room in the socket
    if (!connection.blocked()) send_waiting(connection);
    connection.wait(link_.wakeup(), BrokerLink::wait_max, !connection.blocked() && messages_.has_work());
  }
  connection.close();
  messages_.link_down(connection.lost() ? connection.state().error().message : "closed");
}

void RabbitPublisher::read_frames(BrokerConnection& connection) {
  const bool was_blocked = connection.blocked().has_value();
  while (const auto frame = connection.next_frame()) {
    heard_at_ = MonotonicClock::now();
    if (frame->frame_type == AMQP_FRAME_METHOD) take_method(connection, frame->payload.method);
  }
  const std::optional<std::string>& blocked = connection.blocked();
  if (connection.lost() || blocked.has_value() == was_blocked) return;
  if (!blocked) unblocked_at_ = heard_at_ = MonotonicClock::now();
  messages_.set_blocked(blocked);
  link_.set_health(!blocked,
                   blocked ? connection.host() + " is blocked: " + *blocked : "connected to " + connection.host());
}

// Of either channel; confirms and returns only come on the first.
void RabbitPublisher::take_method(BrokerConnection& connection, const amqp_method_t& method) {
  if (method.id == AMQP_CHANNEL_CLOSE_METHOD) {
    connection.lose("channel closed: " + close_text<amqp_channel_close_t>(method));
  } else if (method.id == AMQP_BASIC_ACK_METHOD) {
    const auto* const ack = static_cast<const amqp_basic_ack_t*>(method.decoded);
    settle(connection, ack->delivery_tag, ack->multiple != 0, true);
  } else if (method.id == AMQP_BASIC_NACK_METHOD) {
    const auto* const nack = static_cast<const amqp_basic_nack_t*>(method.decoded);
    settle(connection, nack->delivery_tag, nack->multiple != 0, false);
  } else if (method.id == AMQP_BASIC_RETURN_METHOD) {
    const std::string why = close_text<amqp_basic_return_t>(method);
    const BrokerMessage message = connection.read_message(confirmed_channel);
    // `send_one` has set the id.
    if (message) messages_.returned(parse_digits<std::uint64_t>(as_text(message->properties.message_id)).value(), why);
  }
}

void RabbitPublisher::settle(BrokerConnection& connection, std::uint64_t tag, bool multiple, bool confirmed) {
  const auto oldest = confirmed ? std::nullopt : messages_.oldest();
  if (!messages_.settle(tag, multiple, confirmed)) return connection.lose("an unknown confirm");
  nacks_in_a_row_ = confirmed ? 0 : nacks_in_a_row_ + 1;
  // The channel may still be tied to a leader that is gone.
  if (nacks_in_a_row_ >= nacks_in_a_row_max) return connection.lose("too many nacks in a row");
  if (oldest && MonotonicClock::now() - oldest->sent_at >= nack_late_after) connection.lose("a late nack");
}

void RabbitPublisher::send_waiting(BrokerConnection& connection) {
  std::size_t unchecked_bytes = bytes_between_checks;
  while (!connection.lost()) {
    if (unchecked_bytes >= bytes_between_checks) {
      if (!connection.writable()) return;
      unchecked_bytes = 0;
    }
    const auto next = messages_.next();
    if (!next) return;
    send_one(connection, next->message, next->tag);
    unchecked_bytes += next->message.body.size();
  }
}

// Tag 0: without confirm.
void RabbitPublisher::send_one(BrokerConnection& connection, const OutgoingMessage& message, std::uint64_t tag) {
  const bool confirmed = tag != 0;
  const std::string id = std::to_string(tag);
  const std::string address = confirmed && replies_ ? replies_->address() : std::string();
  amqp_basic_properties_t properties{};
  properties._flags = AMQP_BASIC_DELIVERY_MODE_FLAG;
  properties.delivery_mode = confirmed ? AMQP_DELIVERY_PERSISTENT : AMQP_DELIVERY_NONPERSISTENT;
  if (confirmed) {  // recognises the message when it is returned
    properties._flags |= AMQP_BASIC_MESSAGE_ID_FLAG;
    properties.message_id = as_bytes(id);
  }
  if (!address.empty()) {
    properties._flags |= AMQP_BASIC_REPLY_TO_FLAG;
    properties.reply_to = as_bytes(address);
  }
  if (message.keeps_receipts) {
    properties._flags |= AMQP_BASIC_TYPE_FLAG;
    properties.type = as_bytes(type_with_receipts);
  }
  std::array<amqp_table_entry_t, 3> headers{};
  if (!message.reason.empty()) {
    const auto now_ms = static_cast<std::int64_t>(SystemTime().wall_ms());
    headers = {text_entry("x-armazem-reason", message.reason),
               text_entry("x-armazem-detail", message.detail),
               {amqp_cstring_bytes("x-armazem-time"), {AMQP_FIELD_KIND_I64, {.i64 = now_ms}}}};
    properties._flags |= AMQP_BASIC_HEADERS_FLAG;
    properties.headers = {static_cast<int>(headers.size()), headers.data()};
  }
  connection.send("publishing", [&](auto* state) {
    return amqp_basic_publish(state, confirmed ? confirmed_channel : plain_channel, amqp_empty_bytes,
                              as_bytes(message.queue), confirmed ? 1 : 0, 0, &properties, as_bytes(message.body));
  });
}

// A blocked broker reads nothing, so it confirms nothing; another connection would change neither.
//
// A late confirm means a slow queue or a dead connection. A ping tells them apart: the broker answers basic.qos without
// asking a queue or a disk.
void RabbitPublisher::check_confirms(BrokerConnection& connection) {
  const auto oldest = messages_.oldest();
  if (!oldest || connection.blocked()) return;
  const MonotonicTime now = MonotonicClock::now();
  if (now - std::max(oldest->sent_at, unblocked_at_) >= options_.confirm_timeout) {
    connection.lose("no confirm within " + std::to_string(options_.confirm_timeout.count()) + " ms");
  } else if (pinged_at_ > heard_at_) {
    if (now - pinged_at_ < ping_timeout || !oldest->deadline.expired(now)) return;
    connection.lose("no answer to a ping");
    if (replies_) replies_->reconnect();  // its connection is probably dead, too
  } else if (now - std::max(oldest->sent_at, heard_at_) >= ping_after && connection.writable()) {
    pinged_at_ = now;
    connection.send("sending a ping", [](auto* state) {
      amqp_basic_qos_t unlimited{};
      return amqp_send_method(state, plain_channel, AMQP_BASIC_QOS_METHOD, &unlimited);
    });
  }
}

}  // namespace armazem::rabbit
