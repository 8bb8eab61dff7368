// What the Redis protocol works with. All must outlive its connections.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "access/access.h"
#include "access/restore_hint.h"
#include "admission/gate.h"
#include "ports/feed.h"
#include "resp/scripts/running_scripts.h"
#include "resp/scripts/script_store.h"
#include "resp/session/microseconds.h"
#include "resp/session/pop_gate.h"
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
class FlushRelay;
class Introspection;
class TrackingHub;
class Saver;

struct Services {
  Transactor& transactor;
  Feed& feed;
  Lister& lister;
  ScriptStore& scripts;
  Access& access;
  Clients& clients;
  admission::Gate& gate;
  const TimeSource& time;
  std::size_t value_bytes_max = limits::value_bytes_default;
  std::chrono::milliseconds store_timeout{10'000};
  TimeLimits script_time = {};
  bool may_flush_database_0 = false;
  MarkRestorePoint mark_restore_point = nullptr;
  const FlushRelay* flush_relay = nullptr;  // Only a SQL store has one.
  Broker* broker = nullptr;  // It must be set before the first command.
  Introspection* introspection = nullptr;  // It must be set before the first connection.
  TrackingHub* tracking = nullptr;  // CLIENT TRACKING needs it.
  Saver* saver = nullptr;  // Only `armazem redis-server` has one.
  bool is_alone = true;  // No other process uses the store.
  WaiterLines* waiters = nullptr;  // Connections need it.
  HandOver* hand_over = nullptr;  // It is null if the hand-over is turned off.
  MonotonicTime started = MonotonicClock::now();
  std::shared_ptr<SpareCursors> spare_cursors = std::make_shared<SpareCursors>();
  std::shared_ptr<Microseconds> microseconds = std::make_shared<Microseconds>();
  std::shared_ptr<RunningScripts> running_scripts = std::make_shared<RunningScripts>();
  // See ReserveClaim::jobs_out_bytes.
  std::shared_ptr<std::atomic<std::size_t>> jobs_out_bytes = std::make_shared<std::atomic<std::size_t>>(0);
  std::shared_ptr<PopGate> pop_gate = std::make_shared<PopGate>();
};

}  // namespace armazem::resp
