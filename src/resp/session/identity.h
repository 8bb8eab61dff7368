// Who sends the commands of one connection, and what that client may do. Each denial is counted and logged with the name
// of its command.
//
// Thread rule: the connection's loop.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "access/access.h"
#include "resp/commands/command.h"

namespace armazem::resp {

class Identity {
 public:
  // `access` must outlive the identity.
  Identity(Access& access, const PeerAddress& peer) noexcept : access_(access), peer_(peer) {}

  [[nodiscard]] const PeerAddress& peer() const noexcept { return peer_; }
  // Takes the address that a trusted proxy has named.
  void come_from(const PeerAddress& peer) noexcept { peer_ = peer; }
  [[nodiscard]] bool is_authenticated() const noexcept { return api_key_ || !access_.needs_keys(); }
  // It is null before AUTH, and on a server without API keys.
  [[nodiscard]] const ApiKey* api_key() const noexcept { return api_key_.get(); }
  [[nodiscard]] const std::shared_ptr<const ApiKey>& shared_api_key() const noexcept { return api_key_; }
  // Scripts and cursors belong to this name. It is the id of the API key, or empty.
  [[nodiscard]] std::string_view owner() const noexcept { return api_key_ ? std::string_view(api_key_->id) : ""; }
  [[nodiscard]] Caller caller(std::string_view command, MonotonicTime now = MonotonicClock::now()) const noexcept;

  // ---- Call these through Session, which also tells MULTI and WATCH of the change.

  // Returns the error if the password is no API key. The identity is then unchanged. A server without API keys takes any
  // password, as a user without one does in Redis.
  [[nodiscard]] std::optional<std::string> authenticate(std::string_view password);
  enum class Renewal : std::uint8_t { same_permissions, other_permissions, revoked };
  // Looks the API key up again, because the file of keys may have changed.
  [[nodiscard]] Renewal renew();
  void sign_out() noexcept { api_key_.reset(); }

  // ---- permissions

  // Returns the error for a command that came before AUTH.
  [[nodiscard]] std::string refuse_unauthenticated(std::string_view command);
  // Returns the error if the client may not use scripts.
  [[nodiscard]] std::optional<std::string> script_refusal(std::string_view command);
  [[nodiscard]] bool may(Needs wanted, std::string_view key_name, std::string_view command);
  // Whether the client has any permission on that key.
  [[nodiscard]] bool may_name(std::string_view key_name, std::string_view command);
  // Whether the client has that permission on any key.
  [[nodiscard]] bool may_somewhere(Right right, std::string_view command);
  // Writes the line of the audit log for a command such as FLUSHDB.
  void log_operation(std::string_view command);

 private:
  Access& access_;
  PeerAddress peer_;
  std::shared_ptr<const ApiKey> api_key_;
};

}  // namespace armazem::resp
