// The subscriptions of one connection, and the messages that wait for its client.
//
// Messages are appended to the connection's output, and sent together. A subscriber that would miss one is disconnected
// instead, so that its client knows. The one exception is a message that its API key may not read.
//
// Thread rule: the connection's loop.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "resp/pubsub/broker.h"
#include "resp/pubsub/rendered_message.h"
#include "resp/pubsub/subscription_table.h"
#include "resp/session/session.h"

namespace armazem::resp {

class Subscriber : public std::enable_shared_from_this<Subscriber> {
 public:
  using Names = std::set<std::string, std::less<>>;

  // The session owns the subscriber.
  explicit Subscriber(Session& session);
  Subscriber(const Subscriber&) = delete;
  Subscriber& operator=(const Subscriber&) = delete;
  ~Subscriber();

  // ---- for the commands

  // Waits for the memory of these subscriptions. Returns false if it gets none, and `refusal` says why.
  Task<bool> admit(SubscriptionKind kind, Arguments names);
  [[nodiscard]] std::string refusal() const { return memory_error(for_names_); }
  // Gives back the memory of names that were admitted, but have no subscription.
  void settle_memory() noexcept { for_names_.shrink_to(name_bytes_); }
  // Subscribes to names that were admitted, and confirms each. The confirmations and all later messages are held back until
  // `release`.
  void subscribe(SubscriptionKind kind, Arguments names, std::string_view word);
  void release();
  void unsubscribe(SubscriptionKind kind, std::string_view name);

  [[nodiscard]] const Names& names(SubscriptionKind kind) const noexcept {
    return names_[static_cast<std::size_t>(kind)];
  }
  // Returns the number in a confirmation. Channels and patterns count together.
  [[nodiscard]] std::size_t count_for(SubscriptionKind kind) const noexcept;
  [[nodiscard]] bool empty() const noexcept { return name_bytes_ == 0; }
  // Whether it has subscriptions, and holds back no confirmation.
  [[nodiscard]] bool is_confirmed() const noexcept { return !empty() && held_.empty(); }

  // ---- for the broker. None of these changes a subscription or destroys the subscriber.

  // Whether the connection is open, and its API key may read the message.
  [[nodiscard]] bool may_get(const RenderedMessage& message);
  // Returns true for the first message since `flush`, which the caller must then call soon.
  [[nodiscard]] bool take(RenderedMessage& message);
  void flush();
  void close(Closing why);

  // Call it regularly. It notices a change of the API key, and gives back the memory of messages that have been sent.
  void sweep();

 private:
  [[nodiscard]] std::size_t bytes_with(SubscriptionKind kind, Arguments more) const;
  void follow_api_key();
  [[nodiscard]] bool is_permitted() const;
  void send();

  Session& session_;
  const FeedDemand demand_;
  const std::shared_ptr<Client> client_;  // Its quotas apply, also after an AUTH with another API key.
  admission::Permit for_names_;
  admission::Permit for_messages_;
  std::shared_ptr<const ApiKey> api_key_;
  std::array<Names, subscription_kinds> names_;
  std::size_t name_bytes_ = 0;
  std::string held_;
  std::string* out_;  // It points to `held_` or to the connection's output.
  std::size_t bytes_since_send_ = 0;
  std::size_t counted_bytes_ = 0;  // The last `send` has left this much in `for_messages_`.
  bool awaits_flush_ = false;
  bool is_closed_ = false;
};

// Returns the name on which an API key needs `read` to subscribe, or nullopt if `read` on any name is enough.
[[nodiscard]] std::optional<std::string_view> guarded_subscription(SubscriptionKind kind,
                                                                   std::string_view name) noexcept;
// `key` null: there are no API keys.
[[nodiscard]] bool may_subscribe(const ApiKey* key, SubscriptionKind kind, std::string_view name) noexcept;

}  // namespace armazem::resp
