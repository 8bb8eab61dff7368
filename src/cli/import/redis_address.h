// The Redis server that an import reads or an export writes: what its URL, the flags and the environment say.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "cli/client.h"
#include "io/socket.h"
#include "io/tls.h"

namespace armazem::cli {

// A Failure has the exit code, which an Error lacks.
template <class T>
using OrFailure = std::expected<T, Failure>;

struct RedisAddress {
  io::HostPort host;
  std::shared_ptr<const io::TlsContext> tls;  // nullptr: none
  std::string user;
  std::string password;
  std::optional<int> database;  // nullopt: all
  std::string flag = {};        // It is "--from" or "--to", for messages.

  // For messages: without user and password.
  [[nodiscard]] std::string text() const;
};

// Also if it is malformed: as the name of a file, it would be shown with its password.
[[nodiscard]] bool is_redis_url(std::string_view path);
// A failure shows no part of the URL.
[[nodiscard]] OrFailure<RedisAddress> redis_address_of(const ClientOptions& options);

}  // namespace armazem::cli
