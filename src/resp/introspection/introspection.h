// What one process knows about its Redis port, for INFO, CLIENT, SLOWLOG and MONITOR (docs/design/replacing-redis.md).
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
  bool syncs_each_write = true;
  std::function<bool()> accepts_writes = nullptr;  // It is null if the store cannot tell at once.
  KeyLedger* ledger = nullptr;  // It is null if the store has none.
};

// How fast a counter grew between its last two samples. One thread samples, and any may read.
class SampledRate {
 public:
  void sample(std::uint64_t total, std::chrono::duration<double> passed) noexcept {
    per_second_ = static_cast<double>(total - last_total_) / passed.count();
    last_total_ = total;
  }
  [[nodiscard]] double per_second() const noexcept { return per_second_; }

 private:
  std::atomic<double> per_second_{0};
  std::uint64_t last_total_ = 0;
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
  SampledRate command_rate;
  SampledRate input_rate;  // These two count bytes.
  SampledRate output_rate;

  // Call it a few times per second, on one executor.
  void tick(TaskScope& scope, MonotonicTime now);

  // ---- from any thread

  [[nodiscard]] DataLimit data_limit() const {
    return options.ledger != nullptr ? options.ledger->limit() : DataLimit();
  }
  [[nodiscard]] std::uint64_t next_connection_id() noexcept { return ++last_connection_id_; }

 private:
  std::atomic<std::uint64_t> last_connection_id_;
  MonotonicTime sampled_at_;
};

}  // namespace armazem::resp
