// What the Redis protocol counts: one shard for each loop, which only that loop writes.
#pragma once

#include <deque>
#include <vector>

#include "monitoring/loop_counters.h"
#include "monitoring/prometheus.h"
#include "resp/commands/command.h"

namespace armazem::resp {

struct alignas(64) LoopMetrics {
  std::vector<LatencyHistogram> commands = std::vector<LatencyHistogram>(all_commands().size() + 1);  // last: unknown
  LoopCounter failed;  // commands, by the store
  std::vector<LoopCounter> failed_by_command = std::vector<LoopCounter>(commands.size());
  LoopCounter connections;  // open now
  LoopCounter accepted;  // connections
  LoopCounter refused;  // connections
  LoopCounter malformed;
  LoopCounter input_bytes;
  LoopCounter output_bytes;
  LoopCounter hits;  // See Run::Lookups.
  LoopCounter misses;

  void count(const Command* command, std::uint64_t nanoseconds) noexcept {
    commands[command != nullptr ? command->index : commands.size() - 1].observe(nanoseconds);
  }
  void count_failure(const Command* command) noexcept {
    failed.add();
    failed_by_command[command != nullptr ? command->index : commands.size() - 1].add();
  }
};
using ServerMetrics = std::deque<LoopMetrics>;

// These add up the loops.
[[nodiscard]] std::uint64_t sum_of(const ServerMetrics& server, LoopCounter LoopMetrics::* counter) noexcept;
[[nodiscard]] LatencyTotal latency_of(const ServerMetrics& server, std::size_t command_index) noexcept;
[[nodiscard]] std::uint64_t command_count_of(const ServerMetrics& server);

void report_commands(const ServerMetrics& server, std::vector<LabelledMetric>& to);

}  // namespace armazem::resp
