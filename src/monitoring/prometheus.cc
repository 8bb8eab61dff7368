#include "monitoring/prometheus.h"

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <limits>
#include <map>

#include "io/build_info.h"

namespace armazem {
namespace {

using prometheus::ClientMetric;
using prometheus::MetricFamily;
using prometheus::MetricType;
using Labels = std::vector<ClientMetric::Label>;

constexpr std::array types{MetricType::Counter, MetricType::Gauge, MetricType::Histogram};  // as Metric::Kind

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

// ---- What the protocols report

ClientMetric::Histogram histogram_of(const LatencyTotal& latency) {
  ClientMetric::Histogram histogram;
  std::uint64_t cumulative = 0;
  for (std::size_t b = 0; b <= latency_bounds.size(); ++b) {
    cumulative += latency.buckets[b];
    const double bound = b < latency_bounds.size() ? latency_bounds[b] : std::numeric_limits<double>::infinity();
    histogram.bucket.push_back({cumulative, bound});
  }
  histogram.sample_count = latency.count;
  histogram.sample_sum = latency.sum_seconds;
  return histogram;
}

MetricFamily family_of(const LabelledMetric& metric) {
  MetricFamily family{metric.name, metric.help, types[static_cast<std::size_t>(metric.kind)], {}};
  for (const LabelledMetric::Sample& sample : metric.samples) {
    Labels labels;
    for (const auto& [name, value] : sample.labels) labels.push_back({name, value});
    add_value(family, sample.value, std::move(labels));
    if (metric.kind == Metric::Kind::histogram) family.metric.back().histogram = histogram_of(sample.latency);
  }
  return family;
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

}  // namespace

std::string Exposition::text() const {
  std::vector<LabelledMetric> reported;
  for (const Source& source : sources_) source(reported);
  std::vector<MetricFamily> all;
  std::ranges::transform(reported, std::back_inserter(all), family_of);
  add_process(all);
  add_listed(all);
  return prometheus::TextSerializer().Serialize(all);
}

}  // namespace armazem
