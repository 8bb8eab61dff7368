#include "resp/pubsub/subscriber.h"

#include <algorithm>
#include <utility>

#include "core/text.h"
#include "resp/limits.h"

namespace armazem::resp {
namespace {

// One system call sends up to this much. With more, the output would free its buffer after each call.
constexpr std::size_t gathered_message_bytes = output_kept_bytes / 2 - 1024;

constexpr std::array all_subscription_kinds{SubscriptionKind::channel, SubscriptionKind::shard,
                                            SubscriptionKind::pattern};

std::size_t bytes_of_subscription(SubscriptionKind kind, std::string_view name) noexcept {
  return (kind == SubscriptionKind::pattern ? pattern_subscription_bytes : channel_subscription_bytes) +
         4 * name.size();
}

}  // namespace

Subscriber::Subscriber(Session& session)
    : session_(session),
      demand_(session.services.feed),
      client_(session.shares.client()),
      for_names_(session.requester, admission::MemoryUse::subscriptions),
      for_messages_(session.services.gate, admission::MemoryUse::messages),
      api_key_(session.identity.shared_api_key()),
      out_(&session.outlet->push_buffer()) {
  for_names_.belong_to(client_);
  for_messages_.belong_to(client_);
  session_.services.broker->enter(session_.shares.loop_index(), *this);
}

Subscriber::~Subscriber() {
  for (const SubscriptionKind kind : all_subscription_kinds) {
    while (!names(kind).empty()) unsubscribe(kind, *names(kind).begin());
  }
  session_.services.broker->leave(session_.shares.loop_index(), *this);
}

// ---- subscriptions

std::size_t Subscriber::bytes_with(SubscriptionKind kind, Arguments more) const {
  std::size_t bytes = name_bytes_;
  for (const std::string_view name : more) bytes += names(kind).contains(name) ? 0 : bytes_of_subscription(kind, name);
  return bytes;
}

Task<bool> Subscriber::admit(SubscriptionKind kind, Arguments names) {
  return session_.requester.admit(for_names_, {.bytes = bytes_with(kind, names), .deadline = session_.deadline()});
}

void Subscriber::subscribe(SubscriptionKind kind, Arguments names, std::string_view word) {
  Names& own = names_[static_cast<std::size_t>(kind)];
  out_ = &held_;
  Reply reply(held_, session_.dialect);
  for (const std::string_view name : names) {
    if (own.emplace(name).second) {
      name_bytes_ += bytes_of_subscription(kind, name);
      session_.services.broker->add(session_.shares.loop_index(), kind, name, *this, tag_of(client_.get()));
    }
    reply.push(3);
    reply.bulk(word);
    reply.bulk(name);
    reply.integer(count_for(kind));
  }
}

void Subscriber::release() {
  out_ = &session_.outlet->push_buffer();
  out_->append(held_);
  free_buffer(held_);
}

void Subscriber::unsubscribe(SubscriptionKind kind, std::string_view name) {
  Names& own = names_[static_cast<std::size_t>(kind)];
  const auto found = own.find(name);
  if (found == own.end()) return;
  session_.services.broker->remove(session_.shares.loop_index(), kind, name, *this, tag_of(client_.get()));
  name_bytes_ -= bytes_of_subscription(kind, name);
  for_names_.shrink_to(name_bytes_);
  own.erase(found);  // `name` may point into it.
}

std::size_t Subscriber::count_for(SubscriptionKind kind) const noexcept {
  if (kind == SubscriptionKind::shard) return names(kind).size();
  return names(SubscriptionKind::channel).size() + names(SubscriptionKind::pattern).size();
}

// ---- messages

bool Subscriber::may_get(const RenderedMessage& message) {
  if (!awaits_flush_) follow_api_key();
  return !is_closed_ && (!api_key_ || api_key_->allows(Right::read, message.guarded()));
}

bool Subscriber::take(RenderedMessage& message) {
  if (!may_get(message)) return false;
  const std::string_view bytes = message.in(session_.dialect);
  const bool needs_permit = bytes.size() > for_messages_.allowance(output_kept_bytes);
  if (counted_bytes_ > 0 && needs_permit) send();  // The client may have read since.
  // The permit comes first, because a closed connection frees its copy only after all others have got theirs.
  if (needs_permit && !for_messages_.grow_to(counted_bytes_ + bytes.size())) {
    close(Closing::slow);
    return false;
  }
  out_->append(bytes);
  bytes_since_send_ += bytes.size();
  // The buffer doubles as it grows.
  if (2 * bytes_since_send_ >= for_messages_.allowance(2 * gathered_message_bytes)) send();
  return !std::exchange(awaits_flush_, true);
}

void Subscriber::flush() {
  awaits_flush_ = false;
  if (bytes_since_send_ > 0) send();
}

void Subscriber::send() {
  if (is_closed_) return;
  bytes_since_send_ = 0;
  const std::size_t unsent = session_.outlet->send_pushed() + held_.size();
  counted_bytes_ = unsent > for_messages_.allowance(output_kept_bytes) ? unsent : 0;
  const std::size_t unsent_max = std::max(subscriber_unsent_bytes_max, 2 * session_.services.value_bytes_max);
  for_messages_.shrink_to(counted_bytes_);
  if (unsent > unsent_max || !for_messages_.grow_to(counted_bytes_)) close(Closing::slow);
}

void Subscriber::close(Closing why) {
  if (std::exchange(is_closed_, true)) return;
  session_.services.broker->report_closing(why, session_.identity.peer());
  session_.outlet->disconnect();
}

void Subscriber::sweep() {
  follow_api_key();
  if (counted_bytes_ > 0) send();
}

// ---- permissions

// The session's own copy of the API key stays, because a command may be using it.
void Subscriber::follow_api_key() {
  const Access& access = session_.services.access;
  if (!access.needs_keys()) return;
  const ApiKey* const known = session_.identity.api_key();
  const std::shared_ptr<const ApiKey> before =
      std::exchange(api_key_, known != nullptr ? access.renew(*known) : nullptr);
  if (!api_key_ || (api_key_ != before && !is_permitted())) close(Closing::permission);
}

bool Subscriber::is_permitted() const {
  return std::ranges::all_of(all_subscription_kinds, [this](SubscriptionKind kind) {
    return std::ranges::all_of(names(kind),
                               [&](const std::string& name) { return may_subscribe(api_key_.get(), kind, name); });
  });
}

std::optional<std::string_view> guarded_subscription(SubscriptionKind kind, std::string_view name) noexcept {
  if (kind == SubscriptionKind::pattern || is_event_channel(name)) return std::nullopt;
  return guarded_name(name, {});
}

bool may_subscribe(const ApiKey* key, SubscriptionKind kind, std::string_view name) noexcept {
  if (key == nullptr) return true;
  const std::optional<std::string_view> guarded = guarded_subscription(kind, name);
  return guarded ? key->allows(Right::read, *guarded) : key->allows_somewhere(Right::read);
}

}  // namespace armazem::resp
