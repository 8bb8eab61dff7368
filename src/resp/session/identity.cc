#include "resp/session/identity.h"

#include <utility>

#include "resp/permissions.h"

namespace armazem::resp {

Caller Identity::caller(std::string_view command, MonotonicTime now) const noexcept {
  constexpr std::string_view route_in_logs = "redis";
  return {peer_, api_key_.get(), now, command, route_in_logs};
}

std::optional<std::string> Identity::authenticate(std::string_view password) {
  if (!access_.needs_keys()) return std::nullopt;
  Access::Authenticated key = access_.authenticate(caller("auth"), password, "the password is an API key");
  if (key) {
    api_key_ = std::move(*key);
    return std::nullopt;
  }
  const Denial::Kind kind = key.error().kind;
  const bool may_be_right = kind == Denial::Kind::bad_keys_rate && access_.has_password();
  if (kind == Denial::Kind::key_rate || may_be_right) return "TRYAGAIN " + key.error().detail;
  return "WRONGPASS invalid username-password pair or user is disabled.";
}

Identity::Renewal Identity::renew() {
  if (!api_key_) return Renewal::same_permissions;
  const std::shared_ptr<const ApiKey> before = std::exchange(api_key_, access_.renew(*api_key_));
  if (!api_key_) return Renewal::revoked;
  return api_key_ == before || api_key_->scopes == before->scopes ? Renewal::same_permissions
                                                                  : Renewal::other_permissions;
}

std::string Identity::refuse_unauthenticated(std::string_view command) {
  return access_.deny_without_key(caller(command), "NOAUTH Authentication required.").detail;
}

std::optional<std::string> Identity::script_refusal(std::string_view command) {
  if (may_somewhere(Right::script, command)) return std::nullopt;
  return no_permission_for_command(command, "'script'");
}

bool Identity::may(Needs wanted, std::string_view key_name, std::string_view command) {
  const std::optional<Right> missing = missing_right(api_key_.get(), wanted, key_name);
  return !missing || !access_.check(caller(command), *missing, key_name);
}

bool Identity::may_name(std::string_view key_name, std::string_view command) {
  const auto has = [&](Needs wanted) { return !missing_right(api_key_.get(), wanted, key_name); };
  return has(needs::write) || has(needs::removal) || may(needs::sight, key_name, command);
}

bool Identity::may_somewhere(Right right, std::string_view command) {
  return !api_key_ || !access_.check_somewhere(caller(command), right);
}

void Identity::log_operation(std::string_view command) { access_.log_admin_operation(caller(command), command); }

}  // namespace armazem::resp
