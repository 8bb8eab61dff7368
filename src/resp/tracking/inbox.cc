#include "resp/tracking/inbox.h"

#include <algorithm>
#include <utility>

#include "core/byte_codec.h"
#include "core/text.h"
#include "resp/limits.h"
#include "resp/pubsub/subscriber.h"
#include "resp/tracking/tracking_loop.h"

namespace armazem::resp {

Inbox::Inbox(Session& session, TrackingLoop& loop)
    : session_(session),
      loop_(loop),
      for_unsent_(session.services.gate, admission::MemoryUse::messages),
      for_names_(session.services.gate, admission::MemoryUse::messages) {
  for_unsent_.belong_to(session.shares.client());
  for_names_.belong_to(session.shares.client());
}

void Inbox::add(std::optional<std::string_view> name) {
  const MutexLock lock(mutex_);
  if (is_closed_ || has_everything_) return;
  if (names_.empty()) loop_.deliver_soon(weak_from_this());
  if (name) put_text(names_, *name);
  if (name && names_.size() <= waiting_invalidations_bytes_max && for_names_.grow_to(names_.capacity())) return;
  has_everything_ = true;
  free_buffer(names_);
  for_names_.release();
}

void Inbox::deliver() {
  if (is_closed_) return;
  // In RESP2, a message must not come before the confirmation of SUBSCRIBE.
  if (session_.only_listens() && !session_.subscriber->is_confirmed()) return;
  const std::size_t bytes_before = session_.outlet->push_buffer().size();
  render_waiting();
  unsent_bytes_ += session_.outlet->push_buffer().size() - bytes_before;
  if (unsent_bytes_ == 0) return;
  unsent_bytes_ = std::min(unsent_bytes_, session_.outlet->send_pushed());
  const std::size_t counted = unsent_bytes_ > output_kept_bytes ? unsent_bytes_ : 0;
  for_unsent_.shrink_to(counted);
  if (counted <= subscriber_unsent_bytes_max && for_unsent_.grow_to(counted)) return;
  session_.services.broker->report_closing(Closing::slow, session_.identity.peer());
  session_.outlet->disconnect();
  close();
}

void Inbox::close() {
  for_unsent_.release();
  const MutexLock lock(mutex_);
  is_closed_ = true;
  free_buffer(names_);
  for_names_.release();
}

void Inbox::render_waiting() {
  const MutexLock lock(mutex_);
  if (std::exchange(has_everything_, false)) render(std::nullopt);
  for (ByteReader reader(names_); !reader.rest().empty();) render(reader.text(names_.size()));
  free_buffer(names_);
  for_names_.release();
}

// As in Redis, a connection that speaks RESP2 gets nothing unless it has a subscription.
void Inbox::render(std::optional<std::string_view> name) {
  Reply reply(session_.outlet->push_buffer(), session_.dialect);
  if (reply.is_resp3()) {
    reply.push(2);
    reply.bulk("invalidate");
  } else if (session_.only_listens()) {
    reply.push(3);
    reply.bulk("message");
    reply.bulk(invalidation_channel);
  } else {
    return;
  }
  if (!name) return reply.null();
  reply.array(1);
  reply.bulk(*name);
}

}  // namespace armazem::resp
