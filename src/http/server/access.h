// access/access.h for HTTP: a request is the caller, and a denial is a problem.
//
// Thread rule: any thread.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "access/access.h"
#include "http/protocol/message.h"
#include "http/protocol/problem.h"

namespace armazem::http {

struct Access {
  // For the router, by route, method and headers alone. Fills request.identity.
  [[nodiscard]] static std::optional<Problem> admit(armazem::Access& access, Request& request);

  // ---- For handlers. While keys are off, all is allowed.

  // nullopt when the request may do that with this key, or with all keys that have this prefix.
  [[nodiscard]] static std::optional<Problem> check(const Request& request, Right right,
                                                    std::string_view key_or_prefix);
  // For a request whose body will name the key: nullopt when it may do that with some key.
  [[nodiscard]] static std::optional<Problem> check_somewhere(const Request& request, Right right);
  // nullopt when a batch of that many operations may be done now. Each counts as a request; `admit` counted the first.
  [[nodiscard]] static std::optional<Problem> check_rate(const Request& request, std::size_t operations);
  static void log_admin_operation(const Request& request, std::string_view operation);
  // For long answers, now and then: false when the key has been revoked, has expired, or may do less now.
  [[nodiscard]] static bool still_allowed(const Identity& identity, Right right, std::string_view key_or_prefix);
};

[[nodiscard]] inline ClientId client_of(const Request& request) noexcept {
  return armazem::client_of({.address = request.peer, .key = request.identity.key.get()});
}

}  // namespace armazem::http
