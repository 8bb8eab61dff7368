#include "http/server/metrics.h"

#include <string>
#include <utility>

#include "http/server/routes.h"

namespace armazem::http {
namespace {

// Of all loops: `of(loop)` is the counter.
template <class Of>
double sum(const ServerMetrics& server, Of of) {
  std::uint64_t total = 0;
  for (const LoopMetrics& loop : server) total += of(loop).read();
  return static_cast<double>(total);
}

void report_answered(const ServerMetrics& server, std::vector<LabelledMetric>& to) {
  LabelledMetric total{Metric::Kind::counter, "armazem_http_requests_total",
                       "Requests answered, by route, method and status."};
  LabelledMetric duration{Metric::Kind::histogram, "armazem_http_request_duration_seconds",
                          "Time from a request's complete headers to its answer."};
  for (std::size_t r = 0; r < route_count; ++r) {
    for (std::size_t m = 0; m < method_count; ++m) {
      LatencyTotal latency;
      for (const LoopMetrics& loop : server) latency.add(loop.latency[r][m]);
      if (latency.count == 0) continue;
      const LabelledMetric::Labels labels{{"route", std::string(to_string(static_cast<Route>(r)))},
                                          {"method", std::string(to_string(static_cast<Method>(m)))}};
      duration.samples.push_back({.labels = labels, .latency = latency});
      for (std::size_t s = 0; s < status_lines.size(); ++s) {
        const double count = sum(server, [&](const LoopMetrics& loop) -> auto& { return loop.requests[r][m][s]; });
        if (count == 0) continue;
        total.samples.push_back({.labels = labels, .value = count});
        total.samples.back().labels.emplace_back("status", std::to_string(status_lines[s].status));
      }
    }
  }
  to.push_back(std::move(total));
  to.push_back(std::move(duration));
}

}  // namespace

void LoopMetrics::count(Route route, Method method, int status, std::uint64_t nanoseconds) noexcept {
  const auto r = static_cast<std::size_t>(route);
  const auto m = static_cast<std::size_t>(method);
  requests[r][m][status_slot(status)].add();
  latency[r][m].observe(nanoseconds);
}

void report_requests(const ServerMetrics& server, std::vector<LabelledMetric>& to) {
  report_answered(server, to);
  to.push_back({Metric::Kind::counter, "armazem_http_rejected_total",
                "Connections and requests turned away before a handler saw them, by reason."});
  for (std::size_t i = 0; i < rejection_count; ++i) {
    const double count = sum(server, [i](const LoopMetrics& loop) -> auto& { return loop.rejected[i]; });
    to.back().samples.push_back({.labels = {{"reason", std::string(rejection_names[i])}}, .value = count});
  }
  const double open = sum(server, [](const LoopMetrics& loop) -> auto& { return loop.connections; });
  to.push_back({Metric::Kind::gauge, "armazem_http_connections", "Open client connections."});
  to.back().samples.push_back({.value = open});
  const double accepted = sum(server, [](const LoopMetrics& loop) -> auto& { return loop.accepted; });
  to.push_back({Metric::Kind::counter, "armazem_http_connections_total", "Client connections accepted."});
  to.back().samples.push_back({.value = accepted});
}

}  // namespace armazem::http
