// What the commands of one connection have in common: who sends them, and what earlier ones have chosen. It knows neither
// the socket nor how commands are run.
//
// Thread rule: the connection's loop.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "resp/protocol/reply.h"
#include "resp/session/activity.h"
#include "resp/session/choices.h"
#include "resp/session/identity.h"
#include "resp/session/multi.h"
#include "resp/session/outlet.h"
#include "resp/session/presence.h"
#include "resp/session/services.h"
#include "resp/session/shares.h"

namespace armazem::resp {

class Inbox;
class Monitor;
class Subscriber;
class Tracker;

// CLIENT REPLY SKIP drops its own answer and the next.
enum class Replies : std::uint8_t { on, off, skip_one, skip_two };

class Session {
 public:
  // `used` must outlive the session.
  Session(const Services& used, std::uint64_t number, const PeerAddress& peer, std::size_t loop_index);

  const Services& services;
  const std::uint64_t id;
  Presence presence;
  const bool& ending = presence.ends();
  admission::Requester requester{services.gate, ending};
  Identity identity;
  Shares shares;
  Multi multi{shares};

  Dialect dialect = Dialect::resp2;
  int database = 0;
  std::string name;
  std::string library_name;
  std::string library_version;
  SettingValues queued_settings;  // CONFIG SET has changed them inside an EXEC, and they are not applied yet.
  Replies replies = Replies::on;
  bool quits = false;
  Outlet* outlet = nullptr;  // The connection sets it.
  std::shared_ptr<Subscriber> subscriber;  // It is null while the connection has no subscription.
  std::shared_ptr<Monitor> monitor;  // It is null unless the connection has sent MONITOR.
  std::shared_ptr<Inbox> inbox;  // It is null until the connection tracks, or is the target of a REDIRECT.
  std::shared_ptr<Tracker> tracker;  // It is null while CLIENT TRACKING is off.
  std::shared_ptr<Tracker> tracker_for_others;  // It serves the REDIRECTs that come from other processes.
  Activity activity;
  int plain_sets_rest = 0;  // This many pipelines take no shortcut for SET (execution/plain_sets.h).

  // RESP2 cannot tell messages from answers, so such a connection takes only a few commands.
  [[nodiscard]] bool only_listens() const noexcept { return subscriber && dialect == Dialect::resp2; }
  // Returns true if each command gets its answer, and nothing else is sent or tracked.
  [[nodiscard]] bool only_gets_answers() const noexcept {
    return replies == Replies::on && !subscriber && !monitor && !inbox && !tracker;
  }

  [[nodiscard]] ConnectionChoices choices() const {
    return {database, name, library_name, library_version, queued_settings};
  }
  void choose(ConnectionChoices chosen) noexcept;
  // Does what RESET does.
  void reset();

  // Returns the error if the password is no API key.
  [[nodiscard]] std::optional<std::string> authenticate(std::string_view password);
  // Notices if the API key has been revoked, or has other permissions now.
  void renew_api_key();

  [[nodiscard]] Key key_of(std::string_view key_name, std::optional<int> in_database = {}) const;
  // Returns the deadline for a call to the store that begins now.
  [[nodiscard]] Deadline deadline() const noexcept;
};

}  // namespace armazem::resp
