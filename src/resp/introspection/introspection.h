// What one process knows about its Redis port, for INFO, CLIENT LIST, CLIENT KILL, SLOWLOG and MONITOR (docs/adr/0035).
//
// Thread rule: it is made and destroyed on a thread that is none of the loops. Each part has its own rule.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "resp/introspection/connection_directory.h"
#include "resp/introspection/key_census.h"
#include "resp/introspection/monitors.h"
#include "resp/introspection/slow_commands.h"
#include "resp/metrics.h"

namespace armazem::resp {

struct IntrospectionOptions {
  std::size_t connections_max = 0;
  std::chrono::milliseconds slow_time{0};  // 0 turns the slow log off.
  bool is_shared = false;  // Other processes use the same store.
  std::function<bool()> accepts_writes = nullptr;  // It is null if the store cannot tell at once.
};

class Introspection {
 public:
  // The references must outlive it, and it must outlive all sessions.
  Introspection(io::LoopGroup& loops, Lister& lister, const TimeSource& time, const ServerMetrics& counted,
                IntrospectionOptions given);

  const IntrospectionOptions options;
  const ServerMetrics& metrics;
  const std::string run_id;  // It is 40 random hexadecimal digits.
  ConnectionDirectory connections;
  Monitors monitors;
  SlowCommands slow_commands;
  KeyCensus census;

  // Call it a few times per second, on one executor.
  void tick(TaskScope& scope, MonotonicTime now);

  // ---- from any thread

  [[nodiscard]] std::uint64_t next_connection_id() noexcept { return ++last_connection_id_; }
  [[nodiscard]] std::uint64_t commands_per_second() const noexcept { return commands_per_second_.load(); }

 private:
  std::atomic<std::uint64_t> last_connection_id_;
  std::atomic<std::uint64_t> commands_per_second_{0};
  MonotonicTime sampled_at_;
  std::uint64_t sampled_commands_ = 0;
};

}  // namespace armazem::resp
