// What the commands of one connection have in common: who sends them, and what earlier ones have chosen.
//
// Thread rule: the connection's loop.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "resp/run.h"
#include "resp/session/services.h"

namespace armazem::resp {

// All other writes wait for one command, or for one EXEC.
inline constexpr std::size_t command_keys_max = 20'000;
inline constexpr std::size_t queued_commands_max = 20'000;
inline constexpr std::size_t watched_keys_max = 1'000;

// SHA-256.
[[nodiscard]] std::array<char, 32> name_digest(std::string_view name);

// A command that has been checked.
struct QueuedCommand {
  const Command* command = nullptr;
  Request request = {};
  ScriptStore::Found script = nullptr;
  std::string error = {};  // not empty: its answer
};

// Between MULTI and EXEC.
struct Multi {
  std::vector<QueuedCommand> commands;
  std::size_t weight = 0;  // against `queued_commands_max`
  std::size_t bytes = 0;
  bool refused = false;  // one of its commands, so EXEC will fail

  void refuse() {
    refused = true;
    commands = std::vector<QueuedCommand>();
  }
};

class Session {
 public:
  // `ending` says that the server stops or the client is gone. It and `used` must outlive the session.
  Session(const Services& used, const PeerAddress& peer, std::size_t loop_index, const bool& ending);

  const Services& services;
  const std::uint64_t id;
  Dialect dialect = Dialect::resp2;
  int database = 0;
  std::string name;
  std::string library_name;
  std::string library_version;
  std::optional<Multi> multi;
  std::vector<Watched> watched;
  bool watch_failed = false;
  bool quits = false;
  std::size_t planned_answer_bytes = 0;  // since the last run: of answers that the planner has made, and of scripts

  [[nodiscard]] ConnectionChoices choices() const { return {database, name, library_name, library_version}; }
  void choose(ConnectionChoices chosen) noexcept;
  void unwatch() noexcept;
  // As a new connection.
  void reset();

  [[nodiscard]] Key key_of(std::string_view key_name, std::optional<int> in_database = {}) const;
  [[nodiscard]] Deadline deadline() const noexcept;

  // ---- who it is. Denials are counted and logged, with the name of the command.

  [[nodiscard]] const PeerAddress& peer() const noexcept { return peer_; }
  // A trusted proxy names its client.
  void come_from(const PeerAddress& peer) noexcept { peer_ = peer; }
  [[nodiscard]] bool is_authenticated() const noexcept { return api_key_ || !services.access.needs_keys(); }
  [[nodiscard]] const ApiKey* api_key() const noexcept { return api_key_.get(); }
  [[nodiscard]] const std::shared_ptr<const ApiKey>& shared_api_key() const noexcept { return api_key_; }
  // Of scripts.
  [[nodiscard]] std::string_view owner() const noexcept { return api_key_ ? std::string_view(api_key_->id) : ""; }
  // These three return the error.
  [[nodiscard]] std::optional<std::string> authenticate(std::string_view password);
  [[nodiscard]] std::string refuse_stranger(std::string_view command);
  [[nodiscard]] std::optional<std::string> script_refusal(std::string_view command);
  // The API key may have been revoked, or may do less now.
  void renew_api_key();
  [[nodiscard]] bool may(Needs wanted, std::string_view key_name, std::string_view command);
  // Whether it has any permission on that key.
  [[nodiscard]] bool may_name(std::string_view key_name, std::string_view command);
  [[nodiscard]] bool may_somewhere(Right right, std::string_view command);
  void log_operation(std::string_view command);

  // ---- its share of the server

  std::shared_ptr<Client> client;
  Turn* turn = nullptr;  // of `client` on this loop

  // After a change of API key or address.
  void find_client();
  // Counts commands against the client's rates. False: it is over one, and must `pay_for` them.
  [[nodiscard]] bool counts(std::size_t commands, MonotonicTime now);
  // Over a rate, a client waits: Redis has no error that clients would take for that.
  Task<void> pay_for(std::size_t commands);
  // These say how much the connection holds now. False: the client or the server has no room for it.
  [[nodiscard]] bool hold_input(std::size_t bytes);
  [[nodiscard]] bool hold_answer(std::size_t bytes);
  void release_answers() noexcept { answers_.release(); }
  // These return the error if there is no room.
  [[nodiscard]] std::optional<std::string> make_room_to_watch(std::span<const DeclaredKey> more);
  [[nodiscard]] std::optional<std::string> make_room_in_multi(std::size_t bytes);
  [[nodiscard]] std::optional<std::string> make_room_in_multi(const Command& command, const Request& request);
  void release_multi() noexcept;

 private:
  [[nodiscard]] Caller caller(std::string_view command, MonotonicTime now = MonotonicClock::now()) const noexcept;

  const std::size_t loop_index_;
  const bool& ending_;
  PeerAddress peer_;
  std::shared_ptr<const ApiKey> api_key_;
  ClientId client_id_{};
  BudgetShare input_;
  BudgetShare queue_;
  BudgetShare watches_;
  BudgetShare answers_;
};

}  // namespace armazem::resp
