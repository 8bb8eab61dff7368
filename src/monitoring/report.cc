#include "monitoring/overview.h"

#include <boost/algorithm/string/replace.hpp>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <format>
#include <limits>
#include <map>
#include <set>
#include <utility>

#include "core/calendar.h"
#include "core/text.h"
#include "io/build_info.h"
#include "monitoring/traffic.h"

namespace armazem {
namespace {

double number_of(std::string_view text) noexcept {
  if (text == "+Inf") return std::numeric_limits<double>::infinity();
  double value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

// Begins the object of a process or node.
void append_member(std::string& out, const ServiceMember& member) {
  out.append(",{\"name\":").append(json_string(member.name));
  if (!member.address.empty()) append_json_member(out, "address", member.address);
  append_json_member(out, "state", member.responds ? "healthy" : "unavailable");
  if (member.since_ms != 0) append_json_member(out, "since", rfc3339(member.since_ms));
}

std::optional<double> ratio(std::optional<double> part, std::optional<double> whole) {
  return part && whole && *whole > 0 ? std::optional(*part / *whole) : std::nullopt;
}

// Appends `,"name":value`, or nothing.
void append_figure(std::string& out, std::string_view name, std::optional<double> value) {
  if (!value || !std::isfinite(*value)) return;
  out.append(",\"").append(name).append("\":");
  append_number(out, value);
}

// What is wrong, the worst first. `guide` is where the operations guide says what to do.
void append_problems(std::string& out, const ServiceState& state) {
  std::string all;
  const auto add = [&](std::string_view problem, std::string_view tier, std::string_view guide) {
    all.append(",{\"problem\":").append(json_string(problem));
    append_json_member(all, "tier", tier);
    append_json_member(all, "guide", "/ui/guide/operations.html#" + std::string(guide));
  };
  const bool alone = state.parts.size() < 2;
  for (const auto& [check, part] : state.parts) {
    if (part.ok) continue;
    add(alone ? "store-unhealthy" : "tier-unavailable", check.name,
        check.name == "store"   ? (alone ? "armazemstoreunhealthy" : "the-sql-store-fails")
        : check.name == "queue" ? "armazemqueuebypassed"
                                : "armazemcacheaway");
    append_json_member(all, "detail", part.detail);
    all.append("}");
  }
  for (const Risk& risk : state.risks) {
    if (risk.check == "archive") {
      add("archive-behind", risk.tier, "armazemarchivebehind");
    } else {
      add(risk.is_known ? "degraded" : "redundancy-unknown", risk.tier,
          risk.is_known ? "armazemdegraded" : "armazemredundancyunknown");
    }
    append_json_member(all, "check", risk.check);
    append_json_member(all, "detail", risk.cause);
    append_json_member(all, "remedy", risk.remedy);
    all.append("}");
  }
  const auto add_unavailable = [&](const ServiceMember& member, std::string_view tier, std::string_view guide) {
    if (member.responds) return;
    add("process-unavailable", tier, guide);
    append_json_member(all, "process", member.name);
    append_json_member(all, "since", rfc3339(member.since_ms));
    all.append("}");
  };
  for (const Process& process : state.processes) {
    if (process.worker) add_unavailable(process, "workers", "armazemworkerdown");
    else add_unavailable(process, "api", "armazemapidown");
  }
  for (const TierNode& node : state.nodes) add_unavailable(node, node.tier, "when-a-tier-fails");
  const auto above = [&](std::string_view problem, std::string_view tier, std::string_view guide,
                         std::string_view figure, std::optional<double> value, double limit) {
    if (value.value_or(0) <= limit) return;
    add(problem, tier, guide);
    append_figure(all, figure, value);
    all.append("}");
  };
  constexpr double free_bytes_min = 1e9;
  constexpr double backlog_min = 10'000;
  const std::optional<double> free = state.largest("armazem_store_free_bytes");
  if (free && *free < free_bytes_min) above("disk-filling", "store", "armazemdiskfilling", "free_bytes", free, -1);
  above("dead-letters", "queue", "armazemdeadletters", "messages", state.largest("armazem_queue_dead_letters"), 0);
  above("queue-backlog", "queue", "armazemqueuebacklog", "messages", state.largest("armazem_queue_depth"), backlog_min);
  const Activity servers = state.activity(false);
  const Traffic traffic(servers, state.commands);
  above("errors", "api", "armazemerrors", "errors_per_second", traffic.errors_per_second(),
        traffic.per_second().value_or(0) / 100);
  append_list(out, "problems", all);
}

void append_process(std::string& out, const ServiceState& state, const Process& process) {
  append_member(out, process);
  if (!process.scrapes.empty()) {
    const Scrape& now = process.scrapes.back();
    Activity recent;
    process.add_to(recent);
    append_figure(out, "memory_bytes", now.sum("process_resident_memory_bytes"));
    append_figure(out, "uptime_seconds",
                  static_cast<double>(state.now_ms) / 1000 - now.sum("process_start_time_seconds").value_or(0));
    append_figure(out, "cpu_ratio", recent.rate("process_cpu_seconds_total"));
    if (process.worker) {
      append_figure(out, "requests_per_second", recent.rate("armazem_worker_mutations_total"));
      append_figure(out, "p99_seconds", recent.quantile(0.99, "armazem_worker_batch_seconds"));
    } else {
      const Traffic traffic(recent, state.commands);
      append_figure(out, "connections",
                    now.sum("armazem_http_connections").value_or(0) + now.sum("armazem_resp_connections").value_or(0));
      append_figure(out, "requests_per_second", traffic.per_second());
      append_figure(out, "p99_seconds", traffic.quantile(0.99));
    }
  }
  out.append("}");
}

void append_tier(std::string& out, const ServiceState& state, std::string_view tier) {
  const auto part = std::ranges::find_if(state.parts, [&](const CheckResult& one) { return one.check.name == tier; });
  std::string members;
  for (const Process& process : state.processes) {
    if (tier == (process.worker ? "workers" : "api")) append_process(members, state, process);
  }
  const bool replicated =
      std::ranges::any_of(state.nodes, [&](const TierNode& node) { return node.tier == tier && node.standby; });
  for (const TierNode& node : state.nodes) {
    if (node.tier != tier) continue;
    append_member(members, node);
    if (replicated && node.responds) append_json_member(members, "role", node.standby ? "replica" : "primary");
    members.append("}");
  }
  if (members.empty() && part == state.parts.end()) return;
  out.append(",{\"tier\":").append(json_string(tier));
  if (part != state.parts.end()) {
    const auto& [ok, detail] = part->state;
    append_json_member(out, "state", ok ? "healthy" : "unavailable");
    // "RocksDB in ./data", "PostgreSQL 15.1 at 10.0.0.1:5432"
    const std::size_t end = std::min({detail.find(" in "), detail.find(" at "), detail.size()});
    if (tier == "store" && ok) append_json_member(out, "software", detail.substr(0, end));
    if (end != detail.size()) append_json_member(out, "place", detail.substr(end + 4));
  }
  if (tier == "cache") {
    append_json_member(out, "software", "Redis Cluster");
    const Activity servers = state.activity(false);
    constexpr std::string_view lookups = "armazem_cache_lookups_total";
    const auto is_hit = [](std::string_view labels) { return label_of(labels, "result").ends_with("hit"); };
    append_figure(out, "hit_ratio", ratio(servers.rate(lookups, is_hit), servers.rate(lookups)));
  } else if (tier == "queue") {
    append_json_member(out, "software", "RabbitMQ");
    append_figure(out, "messages", state.largest("armazem_queue_depth"));
  } else if (tier == "store") {
    append_figure(out, "records", state.largest("armazem_store_keys"));
    const auto tables = state.largest("armazem_store_live_data_bytes");
    if (tables) append_figure(out, "used_bytes", *tables + state.largest("armazem_store_memtable_bytes").value_or(0));
    append_figure(out, "free_bytes", state.largest("armazem_store_free_bytes"));
    append_figure(out, "archive_lag_seconds", state.largest("armazem_archive_lag_seconds"));
  }
  append_list(out, "processes", members);
  out.append("}");
}

// How much goes from one tier to the next, and how long each takes on average.
void append_flows(std::string& out, const ServiceState& state) {
  struct Flow {
    std::string_view name;
    std::string_view count;
    std::string_view time;  // in seconds, of `timed`
    std::string_view timed;
  };
  constexpr std::array<Flow, 4> flows{{
      {"misses", "armazem_reader_store_reads_total", "armazem_sql_get_round_seconds_total",
       "armazem_sql_get_rounds_total"},
      {"deliveries", "armazem_worker_mutations_total", "armazem_worker_delay_seconds_sum",
       "armazem_worker_delay_seconds_count"},
      {"transactions", "armazem_sql_transactions_total", "armazem_sql_transaction_seconds_total",
       "armazem_sql_transactions_total"},
      {"syncs", "armazem_store_sync_seconds_count", "armazem_store_sync_seconds_sum",
       "armazem_store_sync_seconds_count"},
  }};
  const Activity all = state.activity();
  std::string items;
  constexpr std::array<std::pair<std::string_view, Traffic::Part>, 3> parts{
      {{"requests", Traffic::Part::all}, {"reads", Traffic::Part::reads}, {"writes", Traffic::Part::writes}}};
  for (const auto& [name, part] : parts) {
    const Traffic traffic(all, state.commands, part);
    if (!traffic.per_second()) continue;
    items.append(",{\"flow\":").append(json_string(name));
    append_figure(items, "per_second", traffic.per_second());
    append_figure(items, "seconds", traffic.mean_seconds());
    items.append("}");
  }
  for (const Flow& flow : flows) {
    const std::optional<double> rate = all.rate(flow.count);
    if (!rate) continue;
    items.append(",{\"flow\":").append(json_string(flow.name));
    append_figure(items, "per_second", rate);
    const std::optional<double> took = ratio(all.rate(flow.time), all.rate(flow.timed));
    append_figure(items, "seconds", took);
    const double much_longer = std::max(0.02, 4 * state.usual_delay.value_or(std::numeric_limits<double>::infinity()));
    if (flow.name == "deliveries" && took.value_or(0) > much_longer) {
      append_figure(items, "usual_seconds", state.usual_delay);
    }
    items.append("}");
  }
  append_list(out, "flows", items);
}

// Of the requests with these labels.
void append_quality(std::string& out, const Activity& servers, const LabelFilter& wanted) {
  const auto fails = [&](std::string_view labels) { return wanted(labels) && is_failed_request(labels); };
  append_figure(out, "errors_per_second", servers.rate(request_counts, fails));
  append_figure(out, "p50_seconds", servers.quantile(0.5, request_durations, wanted));
  append_figure(out, "p99_seconds", servers.quantile(0.99, request_durations, wanted));
}

void append_requests(std::string& out, const ServiceState& state) {
  std::set<std::pair<std::string_view, std::string_view>> kinds;
  for (const Process& process : state.processes) {
    if (process.scrapes.empty()) continue;
    for (const Scrape::Sample& sample : process.scrapes.back().samples) {
      if (sample.name != request_counts || !is_data_request(sample.labels)) continue;
      kinds.emplace(label_of(sample.labels, "method"), label_of(sample.labels, "route"));
    }
  }
  const Activity servers = state.activity(false);
  std::string items;
  for (const auto& [method, route] : kinds) {
    items.append(",{\"method\":").append(json_string(method));
    append_json_member(items, "route", route);
    const auto same = [&](std::string_view labels) {
      return label_of(labels, "method") == method && label_of(labels, "route") == route;
    };
    append_figure(items, "per_second", servers.rate(request_counts, same));
    append_quality(items, servers, same);
    items.append("}");
  }
  append_list(out, "requests", items);
}

// Those of the Redis protocol that were ever used.
void append_commands(std::string& out, const ServiceState& state) {
  std::set<std::string_view> names;
  for (const Process& process : state.processes) {
    if (process.scrapes.empty()) continue;
    for (const Scrape::Sample& sample : process.scrapes.back().samples) {
      if (sample.name == command_counts) names.insert(label_of(sample.labels, "command"));
    }
  }
  if (names.empty()) return;
  const Activity servers = state.activity(false);
  std::string items;
  for (const std::string_view name : names) {
    items.append(",{\"command\":").append(json_string(name));
    if (const auto found = state.commands.find(name); found != state.commands.end()) {
      append_json_member(items, "kind", found->second == CommandKind::read ? "read" : "write");
    }
    const auto same = [name](std::string_view labels) { return label_of(labels, "command") == name; };
    append_figure(items, "per_second", servers.rate(command_counts, same));
    append_figure(items, "p50_seconds", servers.quantile(0.5, command_durations, same));
    append_figure(items, "p99_seconds", servers.quantile(0.99, command_durations, same));
    append_figure(items, "errors_per_second", servers.rate("armazem_resp_command_failures_total", same));
    items.append("}");
  }
  append_list(out, "commands", items);
}

}  // namespace

Scrape::Scrape(std::string_view text, MonotonicTime when) : at(when) {
  for (const std::string_view line : split(text, '\n')) {
    const std::size_t space = line.rfind(' ');
    if (line.starts_with('#') || space == line.npos) continue;
    const std::size_t brace = std::min(line.find('{'), space);
    const std::string_view labels = brace == space ? "" : line.substr(brace + 1, space - brace - 2);
    samples.push_back({std::string(line.substr(0, brace)), std::string(labels), number_of(line.substr(space + 1))});
  }
}

std::optional<double> Scrape::sum(std::string_view name) const {
  std::optional<double> total;
  for (const Sample& sample : samples) {
    if (sample.name == name) total = total.value_or(0) + sample.value;
  }
  return total;
}

std::string_view label_of(std::string_view labels, std::string_view name) noexcept {
  const std::string beginning = std::string(name) + "=\"";
  const std::size_t at = labels.find(beginning);
  if (at == labels.npos) return {};
  labels.remove_prefix(at + beginning.size());
  return labels.substr(0, labels.find('"'));
}

void Activity::add(const Scrape& before, const Scrape& after) {
  constexpr std::string_view start = "process_start_time_seconds";
  if (before.at >= after.at || before.sum(start) != after.sum(start)) return;
  const double seconds = std::chrono::duration<double>(after.at - before.at).count();
  // Each sample for itself: rounded sums of large numbers would make an idle process appear to do something.
  std::map<std::pair<std::string_view, std::string_view>, double> earlier;
  for (const Scrape::Sample& sample : before.samples) earlier[{sample.name, sample.labels}] = sample.value;
  for (const Scrape::Sample& sample : after.samples) {
    growth_.push_back({sample.name, sample.labels, sample.value - earlier[{sample.name, sample.labels}], seconds});
  }
}

std::optional<double> Activity::rate(std::string_view name, const LabelFilter& wanted) const {
  std::optional<double> total;
  for (const auto& [metric, labels, value, seconds] : growth_) {
    if (metric == name) total = total.value_or(0) + (!wanted || wanted(labels) ? value / seconds : 0);
  }
  return total;
}

std::optional<double> Activity::quantile(double q, std::string_view name, const LabelFilter& wanted) const {
  const Series only{name, wanted};
  return quantile(q, std::span(&only, 1));
}

std::optional<double> Activity::quantile(double q, std::span<const Series> histograms) const {
  std::map<double, double> buckets;  // cumulative, by upper bound
  for (const auto& [name, wanted] : histograms) {
    const std::string bucket = std::string(name) + "_bucket";
    for (const auto& [metric, labels, value, seconds] : growth_) {
      if (metric == bucket && (!wanted || wanted(labels))) buckets[number_of(label_of(labels, "le"))] += value;
    }
  }
  if (buckets.empty() || buckets.rbegin()->second <= 0) return std::nullopt;
  const double rank = q * buckets.rbegin()->second;
  double lower = 0;
  double below = 0;
  for (const auto& [bound, count] : buckets) {
    if (count >= rank) {
      if (bound == std::numeric_limits<double>::infinity()) return lower;
      return lower + (bound - lower) * (rank - below) / std::max(count - below, 1e-9);
    }
    lower = bound;
    below = count;
  }
  return lower;
}

void append_number(std::string& out, std::optional<double> value) {
  out.append(value ? std::format("{:.5g}", *value) : "null");
}

void append_list(std::string& out, std::string_view name, std::string_view items) {
  out.append(",\"").append(name).append("\":[").append(items.substr(items.empty() ? 0 : 1)).append("]");
}

Activity ServiceState::activity(bool with_workers) const {
  Activity all;
  for (const Process& process : processes) {
    if (with_workers || !process.worker) process.add_to(all);
  }
  return all;
}

std::optional<double> ServiceState::largest(std::string_view metric) const {
  std::optional<double> most;
  for (const Process& process : processes) {
    if (process.scrapes.empty()) continue;
    const std::optional<double> value = process.scrapes.back().sum(metric);
    if (value) most = std::max(*value, most.value_or(*value));
  }
  return most;
}

std::string ServiceState::total(std::initializer_list<std::string_view> metrics, bool with_workers) const {
  double total = 0;
  for (const Process& process : processes) {
    if (process.scrapes.empty() || (process.worker && !with_workers)) continue;
    for (const std::string_view metric : metrics) total += process.scrapes.back().sum(metric).value_or(0);
  }
  return std::to_string(static_cast<std::uint64_t>(total));
}

HistoryValues history_values(const ServiceState& state) {
  const Activity all = state.activity();
  constexpr std::string_view delay = "armazem_worker_delay_seconds";
  constexpr std::string_view sync = "armazem_store_sync_seconds";
  const Traffic both(all, state.commands);
  const Traffic reads(all, state.commands, Traffic::Part::reads);
  const Traffic writes(all, state.commands, Traffic::Part::writes);
  return {{reads.per_second(), writes.per_second(), both.quantile(0.5), both.quantile(0.99),
           state.largest("armazem_queue_depth"), all.quantile(0.5, delay), all.quantile(0.99, delay),
           all.quantile(0.5, sync), all.quantile(0.99, sync)}};
}

std::string cluster_text(const ServiceState& state) {
  const Activity servers = state.activity(false);
  std::string out = "{\"at\":" + json_string(rfc3339(state.now_ms));
  append_json_member(out, "version", build::version);
  append_problems(out, state);
  out.append(",\"totals\":{\"connections\":");
  out.append(state.total({"armazem_http_connections", "armazem_resp_connections"}, false));
  const Traffic traffic(servers, state.commands);
  append_figure(out, "requests_per_second", traffic.per_second());
  append_figure(out, "errors_per_second", traffic.errors_per_second());
  append_figure(out, "p50_seconds", traffic.quantile(0.5));
  append_figure(out, "p99_seconds", traffic.quantile(0.99));
  out.append("}");
  std::string tiers;
  for (const std::string_view tier : {"api", "cache", "queue", "workers", "store"}) append_tier(tiers, state, tier);
  append_list(out, "tiers", tiers);
  append_flows(out, state);
  append_requests(out, state);
  append_commands(out, state);
  return out + "}\n";
}

std::string slow_requests_text(const ServiceState& state, std::chrono::milliseconds limit) {
  std::string items;
  for (const Process& process : state.processes) {
    // Each request begins with its time. In a string, the quotes would be escaped.
    const std::string name = "{\"process\":" + json_string(process.name);
    const std::string requests = boost::replace_all_copy(process.slow, "{\"at\":", name + ",\"at\":");
    if (process.slow.starts_with("[{")) items.append(",").append(requests, 1, requests.rfind(']') - 1);
  }
  std::string out = "{\"limit_seconds\":";
  append_number(out, std::chrono::duration<double>(limit).count());
  out.append(",\"requests\":").append(state.total({request_counts, command_counts}));
  append_list(out, "slow", items);
  return out + "}\n";
}

}  // namespace armazem
