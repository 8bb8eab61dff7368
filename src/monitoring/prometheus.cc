#include "http/server/metrics.h"

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <limits>
#include <map>

#include "core/limits.h"
#include "core/text.h"
#include "core/time.h"
#include "http/protocol/field_values.h"
#include "http/protocol/problem.h"
#include "io/build_info.h"
#include "io/log.h"

namespace armazem::http {
namespace {

using prometheus::ClientMetric;
using prometheus::MetricFamily;
using prometheus::MetricType;
using Labels = std::vector<ClientMetric::Label>;

void add_value(MetricFamily& to, double value, Labels labels = {}) {
  ClientMetric metric;
  metric.label = std::move(labels);
  metric.counter.value = value;
  metric.gauge.value = value;
  to.metric.push_back(std::move(metric));
}

// A family of one. By convention the names of counters, and no others, end in _total.
void add_single(std::vector<MetricFamily>& all, std::string name, std::string help, double value, Labels labels = {}) {
  const MetricType type = name.ends_with("_total") ? MetricType::Counter : MetricType::Gauge;
  all.push_back({std::move(name), std::move(help), type, {}});
  add_value(all.back(), value, std::move(labels));
}

// ---- Requests

// Of all loops: `of(loop)` is the counter.
template <class Of>
double sum(const ServerMetrics& server, Of of) {
  std::uint64_t total = 0;
  for (const LoopMetrics& loop : server) total += of(loop).read();
  return static_cast<double>(total);
}

ClientMetric latency_of(const ServerMetrics& server, std::size_t route, std::size_t method) {
  ClientMetric metric;
  std::uint64_t cumulative = 0;
  for (std::size_t b = 0; b <= latency_bounds.size(); ++b) {
    for (const LoopMetrics& loop : server) cumulative += loop.latency[route][method].bucket(b);
    const double bound = b < latency_bounds.size() ? latency_bounds[b] : std::numeric_limits<double>::infinity();
    metric.histogram.bucket.push_back({cumulative, bound});
  }
  metric.histogram.sample_count = cumulative;
  for (const LoopMetrics& loop : server) metric.histogram.sample_sum += loop.latency[route][method].sum_seconds();
  return metric;
}

void add_requests(const ServerMetrics& server, std::vector<MetricFamily>& all) {
  MetricFamily total{
      "armazem_http_requests_total", "Requests answered, by route, method and status.", MetricType::Counter, {}};
  MetricFamily duration{"armazem_http_request_duration_seconds",
                        "Time from a request's complete headers to its answer.",
                        MetricType::Histogram,
                        {}};
  for (std::size_t r = 0; r < route_count; ++r) {
    for (std::size_t m = 0; m < method_count; ++m) {
      ClientMetric latency = latency_of(server, r, m);
      if (latency.histogram.sample_count == 0) continue;
      latency.label = {{"route", std::string(to_string(static_cast<Route>(r)))},
                       {"method", std::string(to_string(static_cast<Method>(m)))}};
      for (std::size_t s = 0; s < status_lines.size(); ++s) {
        const double count = sum(server, [&](const LoopMetrics& loop) -> auto& { return loop.requests[r][m][s]; });
        if (count == 0) continue;
        Labels labels = latency.label;
        labels.push_back({"status", std::to_string(status_lines[s].status)});
        add_value(total, count, std::move(labels));
      }
      duration.metric.push_back(std::move(latency));
    }
  }
  all.push_back(std::move(total));
  all.push_back(std::move(duration));
  all.push_back({"armazem_http_rejected_total",
                 "Connections and requests turned away before a handler saw them, by reason.",
                 MetricType::Counter,
                 {}});
  for (std::size_t i = 0; i < rejection_count; ++i) {
    add_value(all.back(), sum(server, [i](const LoopMetrics& loop) -> auto& { return loop.rejected[i]; }),
              {{"reason", std::string(rejection_names[i])}});
  }
  add_single(all, "armazem_http_connections", "Open client connections.",
             sum(server, [](const LoopMetrics& loop) -> auto& { return loop.connections; }));
  add_single(all, "armazem_http_connections_total", "Client connections accepted.",
             sum(server, [](const LoopMetrics& loop) -> auto& { return loop.accepted; }));
}

// ---- What is declared with core/metrics.h

void add_to(ClientMetric& to, const Metric& from) {
  to.counter.value += from.value();
  to.gauge.value = to.counter.value;
  if (from.kind() != Metric::Kind::histogram) return;
  to.histogram.sample_sum = to.counter.value;
  to.histogram.bucket.resize(from.bounds().size() + 1);
  std::uint64_t cumulative = 0;
  for (std::size_t i = 0; i < to.histogram.bucket.size(); ++i) {
    cumulative += from.bucket(i);
    to.histogram.bucket[i].cumulative_count += cumulative;
    to.histogram.bucket[i].upper_bound =
        i < from.bounds().size() ? from.bounds()[i] : std::numeric_limits<double>::infinity();
  }
  to.histogram.sample_count += cumulative;
}

// By name and label, so that what several objects count is added up.
void add_listed(std::vector<MetricFamily>& all) {
  constexpr std::array types{MetricType::Counter, MetricType::Gauge, MetricType::Histogram};  // as Metric::Kind
  std::map<std::string_view, std::pair<MetricFamily, std::map<std::string_view, ClientMetric>>> families;
  for_each_metric([&](const Metric& metric) {
    auto& [result, by_label] = families[metric.name()];
    if (result.name.empty()) {
      const MetricType type = types[static_cast<std::size_t>(metric.kind())];
      result = {std::string(metric.name()), std::string(metric.help()), type, {}};
    }
    ClientMetric& one = by_label[metric.label().value];
    if (one.label.empty() && !metric.label().name.empty()) {
      one.label = {{std::string(metric.label().name), std::string(metric.label().value)}};
    }
    add_to(one, metric);
  });
  for (auto& [name, listed] : families) {
    auto& [result, by_label] = listed;
    for (auto& [label, one] : by_label) result.metric.push_back(std::move(one));
    all.push_back(std::move(result));
  }
}

// ---- The process

const std::chrono::duration<double> process_start = std::chrono::system_clock::now().time_since_epoch();

void add_process(std::vector<MetricFamily>& all) {
  add_single(all, "process_cpu_seconds_total", "User and system CPU time spent.",
             static_cast<double>(std::clock()) / CLOCKS_PER_SEC);
  std::ifstream memory("/proc/self/statm");
  double virtual_pages = 0;
  double resident_pages = 0;
  memory >> virtual_pages >> resident_pages;
  const auto page = static_cast<double>(sysconf(_SC_PAGESIZE));
  add_single(all, "process_resident_memory_bytes", "Resident memory.", resident_pages * page);
  add_single(all, "process_virtual_memory_bytes", "Virtual memory.", virtual_pages * page);
  std::error_code none_is_free;
  const auto open_fds = std::distance(std::filesystem::directory_iterator("/proc/self/fd", none_is_free), {});
  add_single(all, "process_open_fds", "Open file descriptors.", static_cast<double>(open_fds));
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  add_single(all, "process_max_fds", "Bound on open file descriptors.", static_cast<double>(limit.rlim_cur));
  add_single(all, "process_start_time_seconds", "Start, in seconds since the Unix epoch.", process_start.count());
  add_single(all, "armazem_build_info", "Always 1; version and commit are in the labels.", 1,
             {{"version", std::string(build::version)}, {"commit", std::string(build::commit)}});
}

// ---- Slow requests

constexpr std::uint64_t an_hour_ms = 3'600'000;

void append_seconds(std::string& out, std::string_view name, std::chrono::nanoseconds time) {
  char text[32];
  std::snprintf(text, sizeof text, "%.6f", std::chrono::duration<double>(time).count());
  out.append(out.back() == '{' ? "\"" : ",\"").append(name).append("\":").append(text);
}

// The folder of the key.
std::string prefix_of(const Request& request) {
  // A handler may have taken the key, but the path is still there.
  constexpr std::string_view store = "/store/";
  const std::string key = request.route == Route::store_key
                              ? percent_decode(request.path.substr(store.size())).value_or("")
                              : request.list.prefix;
  return key.size() > limits::key_bytes_max || !is_utf8(key) ? "" : key.substr(0, key.rfind('/') + 1);
}

}  // namespace

void LatencyHistogram::observe(std::uint64_t nanoseconds) noexcept {
  const double seconds = static_cast<double>(nanoseconds) / 1e9;  // divided, so that a bound is met exactly
  std::size_t i = 0;
  while (i < latency_bounds.size() && seconds > latency_bounds[i]) ++i;
  buckets_[i].add();
  nanoseconds_.add(nanoseconds);
}

void LoopMetrics::count(Route route, Method method, int status, std::uint64_t nanoseconds) noexcept {
  const auto r = static_cast<std::size_t>(route);
  const auto m = static_cast<std::size_t>(method);
  requests[r][m][status_slot(status)].add();
  latency[r][m].observe(nanoseconds);
}

std::string expose(const ServerMetrics& server) {
  std::vector<MetricFamily> all;
  add_requests(server, all);
  add_process(all);
  add_listed(all);
  return prometheus::TextSerializer().Serialize(all);
}

void SlowRequests::add(const Request& request, const Response& response, std::string_view request_id,
                       const Times& times, bool also_log) {
  const std::chrono::nanoseconds total = times.answered - request.begun;
  const MonotonicTime complete = std::max(request.begun, times.body_came);
  const MonotonicTime handled = std::max(complete, times.handled);
  const std::chrono::nanoseconds waited = handled - complete;
  std::chrono::nanoseconds client = complete - request.begun;
  if (waited.count() > 0) client += times.answered - handled;
  const std::string id = request_id.empty() ? new_request_id() : std::string(request_id);
  const std::string_view given = request.head.header(Header::traceparent).value_or("");
  const std::string_view trace = is_request_id(given) ? given : "";
  if (also_log) {
    log::info("slow request", {{"method", to_string(request.head.method)},
                               {"route", to_string(request.route)},
                               {"status", response.status},
                               {"request_id", id},
                               {"trace", trace},
                               {"ms", total.count() / 1'000'000},
                               {"client_ms", client.count() / 1'000'000},
                               {"waited_for", response.waited_for},
                               {"waited_ms", waited.count() / 1'000'000}});
  }
  const std::uint64_t now_ms = SystemTime().wall_ms();
  std::string json = "{\"at\":" + json_string(rfc3339(now_ms));
  append_json_member(json, "method", to_string(request.head.method));
  append_json_member(json, "route", to_string(request.route));
  append_json_member(json, "prefix", prefix_of(request));
  json.append(",\"status\":").append(std::to_string(response.status));
  append_seconds(json, "seconds", total);
  json.append(",\"parts\":{");
  if (client.count() > 0) append_seconds(json, "client", client);
  if (waited.count() > 0) append_seconds(json, response.waited_for, waited);
  append_seconds(json, "server", total - client - waited);
  json.append("}");
  append_json_member(json, "request_id", id);
  if (!trace.empty()) append_json_member(json, "traceparent", trace);
  json.append("}");
  count_.add();
  const MutexLock lock(mutex_);
  last_.emplace_front(now_ms, std::move(json));
  if (last_.size() > kept_max) last_.pop_back();
}

std::string SlowRequests::text() const {
  std::string out = "[";
  const MutexLock lock(mutex_);
  const std::uint64_t now_ms = SystemTime().wall_ms();
  for (const auto& [at_ms, json] : last_) {
    if (at_ms + an_hour_ms < now_ms) break;
    out.append(out.size() > 1 ? "," : "").append(json);
  }
  return out + "]";
}

}  // namespace armazem::http
