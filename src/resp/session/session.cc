#include "resp/session/session.h"

#include <utility>

#include "core/redis_names.h"
#include "resp/name_digest.h"

namespace armazem::resp {

Session::Session(const Services& used, std::uint64_t number, const PeerAddress& peer, std::size_t loop_index)
    : services(used), id(number), identity(used.access, peer), shares(used, identity, requester, loop_index, ending) {}

void Session::choose(ConnectionChoices chosen) noexcept {
  database = chosen.database;
  name = std::move(chosen.name);
  library_name = std::move(chosen.library_name);
  library_version = std::move(chosen.library_version);
  queued_settings = std::move(chosen.queued_settings);
}

void Session::reset() {
  dialect = Dialect::resp2;
  if (replies == Replies::off) replies = Replies::on;
  database = 0;
  name.clear();
  multi.discard();
  subscriber.reset();
  monitor.reset();
  tracker.reset();
  identity.sign_out();
}

std::optional<std::string> Session::authenticate(std::string_view password) {
  const std::string owner_before(identity.owner());
  if (auto error = identity.authenticate(password)) return error;
  // The watches count against the API key that asked for them, so they end. An EXEC must not pass without them.
  if (multi.has_watches() && identity.owner() != owner_before) {
    multi.unwatch();
    multi.fail_watch();
  }
  return std::nullopt;
}

void Session::renew_api_key() {
  const Identity::Renewal renewal = identity.renew();
  // The client must be able to send AUTH, which MULTI would refuse.
  if (renewal == Identity::Renewal::revoked) multi.close();
  // Queued commands were checked against the old permissions.
  if (renewal == Identity::Renewal::other_permissions) multi.refuse();
}

Key Session::key_of(std::string_view key_name, std::optional<int> in_database) const {
  return key_of_redis_name(in_database.value_or(database), key_name, name_digest);
}

Deadline Session::deadline() const noexcept { return Deadline::after(MonotonicClock::now(), services.store_timeout); }

}  // namespace armazem::resp
