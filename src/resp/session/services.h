// What the Redis protocol works with. All must outlive its connections.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "access/access.h"
#include "ports/feed.h"
#include "resp/scripts/script_store.h"
#include "resp/session/spare_cursors.h"
#include "server/clients.h"
#include "service/lister.h"
#include "service/transactor.h"

namespace armazem {
class HandOver;
class WaiterLines;
}  // namespace armazem

namespace armazem::resp {

class Broker;
class Introspection;

struct Services {
  Transactor& transactor;
  Feed& feed;
  Lister& lister;
  ScriptStore& scripts;
  Access& access;
  Clients& clients;
  Budgets& budgets;
  const TimeSource& time;
  std::size_t value_bytes_max = limits::value_bytes_default;
  std::chrono::milliseconds store_timeout{4'000};  // less than most clients wait before they send a command again
  std::chrono::milliseconds script_time_max = script_limits::time_default;
  bool may_flush_database_0 = false;
  Broker* broker = nullptr;  // It must be set before the first command.
  Introspection* introspection = nullptr;  // It must be set before the first connection.
  bool is_alone = true;  // No other process uses the store.
  WaiterLines* waiters = nullptr;  // Connections need it.
  HandOver* hand_over = nullptr;  // It is null if the hand-over is turned off.
  MonotonicTime started = MonotonicClock::now();
  std::shared_ptr<SpareCursors> spare_cursors = std::make_shared<SpareCursors>();
};

}  // namespace armazem::resp
