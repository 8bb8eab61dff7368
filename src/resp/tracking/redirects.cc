#include "resp/tracking/redirects.h"

#include <utility>

#include "core/byte_codec.h"
#include "core/text.h"
#include "resp/session/store_wait.h"
#include "resp/store_calls.h"
#include "resp/tracking/session_tracking.h"

namespace armazem::resp {
namespace {

// A request has these texts: a token, the id of the target, the id of the API key, and the prefixes. Its confirmation
// is the token.
constexpr std::string_view redirect_request_channel = "redirect";
constexpr std::string_view redirect_confirmation_channel = "redirected";

// A process reads the feed only while it has a use for it, and the target's SUBSCRIBE may still be on its way.
constexpr int redirect_requests_max = 6;
constexpr std::chrono::milliseconds redirect_request_interval{500};
constexpr std::chrono::milliseconds redirect_poll{5};
constexpr std::size_t queued_redirects_max = 256;

struct InternalMessage final : Transaction {
  std::string_view channel;
  std::string payload;

  void run(TransactionView& view) override {
    view.publish({ChannelKind::internal, channel, payload});
    view.commit();
  }
};

Task<Result<void>> tell_processes(Transactor& transactor, std::string_view channel, std::string payload,
                                  Deadline deadline) {
  auto message = std::make_shared<InternalMessage>();
  message->channel = channel;
  message->argument_bytes = payload.size();
  message->payload = std::move(payload);
  return write_transaction(transactor, std::move(message), deadline);
}

}  // namespace

Task<std::shared_ptr<Inbox>> Redirects::find_here(const Session& session, std::uint64_t id) {
  const std::string owner(session.identity.owner());
  std::shared_ptr<Inbox> found;
  const ConnectionDirectory::Visitor look = [&](Session& one) {
    if (one.id == id && one.identity.owner() == owner) found = name_as_target(one);
  };
  co_await connections_.visit(look);
  co_return found;
}

Task<Result<bool>> Redirects::ask_others(const Session& session, const TrackingOptions& options) {
  const std::string token =
      std::to_string(session.id) + " " + std::to_string(MonotonicClock::now().time_since_epoch().count());
  std::string request;
  put_text(request, token);
  put_text(request, std::to_string(options.redirect));
  put_text(request, session.identity.owner());
  for (const std::string& prefix : options.prefixes) put_text(request, prefix);
  {
    const MutexLock lock(mutex_);
    is_confirmed_[token] = false;
  }
  Result<bool> is_served = co_await repeat_request(session, token, std::move(request));
  const MutexLock lock(mutex_);
  is_confirmed_.erase(token);
  co_return is_served;
}

Task<Result<bool>> Redirects::repeat_request(const Session& session, std::string token, std::string request) {
  const auto ask = [&](Deadline until) {
    return tell_processes(transactor_, redirect_request_channel, request, until);
  };
  for (int i = 0; i < redirect_requests_max && !session.ending; ++i) {
    const Result<void> asked = co_await call_store(session, ask);
    if (!asked) co_return fail(asked.error());
    const MonotonicTime end = MonotonicClock::now() + redirect_request_interval;
    while (MonotonicClock::now() < end) {
      co_await sleep_until(MonotonicClock::now() + redirect_poll);
      if (is_confirmed(token)) co_return true;
    }
  }
  co_return false;
}

bool Redirects::is_confirmed(const std::string& token) {
  const MutexLock lock(mutex_);
  return is_confirmed_[token];
}

void Redirects::on_message(const ChannelMessage& message) {
  const MutexLock lock(mutex_);
  if (message.channel == redirect_request_channel && requests_.size() < queued_redirects_max) {
    requests_.emplace_back(message.payload);
  } else if (message.channel == redirect_confirmation_channel) {
    if (const auto open = is_confirmed_.find(message.payload); open != is_confirmed_.end()) open->second = true;
  }
}

void Redirects::tick(TaskScope& scope) {
  std::vector<std::string> taken;
  {
    const MutexLock lock(mutex_);
    taken.swap(requests_);
  }
  for (std::string& request : taken) scope.spawn(serve(std::move(request)));
}

// If the confirmation fails, the request comes again.
Task<void> Redirects::serve(std::string request) {
  ByteReader reader(request);
  const std::string token(reader.text(request.size()));
  TrackingOptions options;
  options.is_broadcast = true;
  options.redirect = parse_digits<std::uint64_t>(reader.text(request.size())).value_or(0);
  const std::string_view owner = reader.text(request.size());
  while (reader.ok() && !reader.rest().empty()) options.prefixes.emplace_back(reader.text(request.size()));
  if (!reader.ok()) co_return;
  bool is_served = false;
  const ConnectionDirectory::Visitor begin_broadcast = [&](Session& one) {
    if (one.id != options.redirect || one.identity.owner() != owner) return;
    is_served = !start_tracker(one, one.tracker_for_others, options, name_as_target(one));
  };
  co_await connections_.visit(begin_broadcast);
  if (!is_served) co_return;
  const Deadline deadline = Deadline::after(MonotonicClock::now(), redirect_requests_max * redirect_request_interval);
  (void)co_await tell_processes(transactor_, redirect_confirmation_channel, token, deadline);
}

}  // namespace armazem::resp
