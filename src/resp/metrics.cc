#include "resp/metrics.h"

#include <string>
#include <utility>

#include "resp/commands/refusals.h"

namespace armazem::resp {

std::uint64_t sum_of(const ServerMetrics& server, LoopCounter LoopMetrics::* counter) noexcept {
  std::uint64_t sum = 0;
  for (const LoopMetrics& loop : server) sum += (loop.*counter).read();
  return sum;
}

LatencyTotal latency_of(const ServerMetrics& server, std::size_t command_index) noexcept {
  LatencyTotal latency;
  for (const LoopMetrics& loop : server) latency.add(loop.commands[command_index]);
  return latency;
}

std::uint64_t command_count_of(const ServerMetrics& server) {
  std::uint64_t count = 0;
  for (const Command& command : all_commands()) count += latency_of(server, command.index).count;
  return count;
}

void report_commands(const ServerMetrics& server, std::vector<LabelledMetric>& to) {
  LabelledMetric total{Metric::Kind::counter, "armazem_resp_commands_total", "Commands of the Redis protocol."};
  LabelledMetric duration{Metric::Kind::histogram, "armazem_resp_command_duration_seconds",
                          "Time from a command's arrival to its answer. Those of a pipeline share it."};
  LabelledMetric failures{Metric::Kind::counter, "armazem_resp_command_failures_total",
                          "Commands that the store did not answer, by name."};
  for (std::size_t i = 0; i <= all_commands().size(); ++i) {
    const LatencyTotal latency = latency_of(server, i);
    if (latency.count == 0) continue;
    const std::string name(i < all_commands().size() ? all_commands()[i].name : "other");
    total.samples.push_back({{{"command", name}}, static_cast<double>(latency.count)});
    duration.samples.push_back({{{"command", name}}, 0, latency});
    std::uint64_t failed = 0;
    for (const LoopMetrics& loop : server) failed += loop.failed_by_command[i].read();
    failures.samples.push_back({{{"command", name}}, static_cast<double>(failed)});
  }
  to.push_back(refused_commands_metric());
  to.push_back(std::move(failures));
  to.push_back(std::move(total));
  to.push_back(std::move(duration));
  const auto add = [&](Metric::Kind kind, const char* name, const char* help, LoopCounter LoopMetrics::* counter) {
    to.push_back({kind, name, help, {{{}, static_cast<double>(sum_of(server, counter))}}});
  };
  add(Metric::Kind::counter, "armazem_resp_failed_total", "Commands that the store did not answer.",
      &LoopMetrics::failed);
  add(Metric::Kind::gauge, "armazem_resp_connections", "Open connections of Redis clients.", &LoopMetrics::connections);
  add(Metric::Kind::counter, "armazem_resp_refused_total", "Connections for which there was no room.",
      &LoopMetrics::refused);
  add(Metric::Kind::counter, "armazem_resp_malformed_total", "Connections closed for an error of the protocol.",
      &LoopMetrics::malformed);
}

}  // namespace armazem::resp
