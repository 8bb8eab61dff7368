// From a request to its handler. The router decides by the headers alone: everything that can be refused before the
// body is read is refused there.
//
// Thread rule: any thread; stateless.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string_view>

#include "core/hybrid_clock.h"
#include "http/handlers/handlers.h"
#include "http/server/access.h"
#include "http/server/routes.h"

namespace armazem::http {

// What a listener answers besides health checks.
struct Served {
  bool store = true;  // keys and values
  bool metrics = true;  // also /cluster, /slow and Swagger UI
  bool pages = true;  // the console and the OpenAPI document. False: only metrics, as a worker
  const std::atomic<std::uint16_t>* other_port = nullptr;  // of the listener for the rest; 0: not open yet
};

struct Router {
  std::size_t value_bytes_max;
  HybridClock& clock;
  const HostNames* hosts;  // the names to answer to; nullptr: all, for listeners that ask for a key
  armazem::Access* access = nullptr;  // without it every request is allowed
  Served served = {};

  // Fills route, key, path, query, write headers and body limits, or refuses.
  std::optional<Problem> admit(Request& request) const;
  // GET /access: what this listener answers, and what the API key of the request allows.
  void show_access(const Request& request, Response& response) const;
};

// What the server asks of the application. Called by every loop at the same time; a request is handled on the loop that
// owns its connection.
struct Api {
  Router router;  // asked before a body is read
  Services services;
  AdminHandlers& admin;

  // Fills `response`, unless it returns a problem. Ready if nothing had to wait. Both parameters outlive the task.
  Task<std::optional<Problem>> handle(Request& request, Response& response);
};

}  // namespace armazem::http
