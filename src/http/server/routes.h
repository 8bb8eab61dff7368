// All routes, once: routes.cc has a row for each, with everything that the router knows about it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "access/key_ring.h"
#include "async/task.h"
#include "core/hybrid_clock.h"
#include "http/protocol/message.h"
#include "http/protocol/problem.h"

namespace armazem::http {

struct Api;

// Decides which listeners answer a route (`Served` in api.h).
enum class Part : std::uint8_t {
  store,    // keys and values
  admin,    // moves to --admin-listen
  metrics,  // likewise, and a worker has it too
  pages,    // every listener of a server
  health,   // every listener; no rate limits it
};

// Whether a request needs an API key, if the server has keys.
enum class KeyNeed : std::uint8_t {
  always,
  if_sent,      // answered without one, but a wrong one is refused
  for_details,  // always answered, with details only for the right `metrics`
  never,
};

// What the client must be allowed to do.
struct Permission {
  Right right;
  bool in_handler = false;  // the handler checks it, on each key that it finds; else Action::admit does
};

// What one method does at a route.
struct Action {
  std::optional<Permission> permission = {};
  // Before the body is read. Only with a permission.
  std::optional<Problem> (*admit)(Request&, Right, HybridClock&) = nullptr;
  // nullptr: the method is not allowed.
  Task<std::optional<Problem>> (*handle)(Api&, Request&, Response&) = nullptr;
  // The largest body. nullptr: a body means nothing, and is dropped.
  std::size_t (*body_bytes_max)(std::size_t value_bytes_max) = nullptr;
};

struct RouteRow {
  Route route;
  std::string_view path;        // also its label in metrics and logs
  std::string_view below = {};  // if set, all paths that begin like this belong to the route, too
  Part part = Part::store;
  KeyNeed key = KeyNeed::always;
  bool strict = false;  // refuses what a client sends to protect its data and the server does not obey (refusals.h)
  Action read = {};     // GET and HEAD
  Action put = {};
  Action post = {};
  Action remove = {};

  // nullptr: the method is not allowed, or is OPTIONS.
  [[nodiscard]] const Action* action(Method method) const noexcept {
    const Action* found = nullptr;
    if (method == Method::get || method == Method::head) found = &read;
    if (method == Method::put) found = &put;
    if (method == Method::post) found = &post;
    if (method == Method::remove) found = &remove;
    return found != nullptr && found->handle != nullptr ? found : nullptr;
  }
};

extern const std::array<RouteRow, route_count> route_table;

[[nodiscard]] inline const RouteRow& row_of(Route route) noexcept {
  return route_table[static_cast<std::size_t>(route)];
}
[[nodiscard]] inline std::string_view to_string(Route route) noexcept { return row_of(route).path; }
[[nodiscard]] Route route_of(std::string_view path) noexcept;
// The rest of the path after RouteRow::below, still percent-encoded.
[[nodiscard]] inline std::string_view path_below(const Request& request) {
  return request.path.substr(row_of(request.route).below.size());
}
// For the header Allow.
[[nodiscard]] std::string allowed_methods(Route route);

}  // namespace armazem::http
