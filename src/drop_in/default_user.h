// ACL rules that describe only the default user with all permissions mean no more than a password.
#pragma once

#include <string>

#include "drop_in/config_reader.h"

namespace armazem::drop_in {

// Returns the password that clients need by these `user` lines and `requirepass`; empty: none. The error says what cannot
// be kept, and repeats no rule.
[[nodiscard]] Result<std::string> password_by_acl(const Directives& users, const std::string& requirepass);

}  // namespace armazem::drop_in
