// Keeps passwords out of messages that may repeat a URL or a connection string, or any part of one.
//
// A password whose '@', '/' or '?' is not percent-encoded ends up in the host, port, path or query of its URL. So these
// functions do not parse: they hide all that may belong to a password.
#pragma once

#include <string>
#include <string_view>

namespace armazem::io {

// Whether `given` has a login before an '@', or a parameter like password=….
[[nodiscard]] bool may_hold_password(std::string_view given);

// Whether an '@' after the hosts may end a password. Then a parser takes parts of that password for hosts and options.
// The URL may also be right: amqp://user:password@host/team@shop.
[[nodiscard]] bool may_have_raw_password(std::string_view url);

// `message` with *** for each part of `given` that may belong to a password, also where it was percent-decoded.
[[nodiscard]] std::string without_password(std::string message, std::string_view given);

}  // namespace armazem::io
