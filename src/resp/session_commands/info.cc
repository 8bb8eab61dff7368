// INFO. A figure is measured or absent; docs/reference/redis-monitoring.md says what each one means here.
#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <concepts>
#include <fstream>
#include <string>

#include "io/build_info.h"
#include "resp/commands/call.h"
#include "resp/commands/command.h"
#include "resp/introspection/introspection.h"
#include "resp/protocol/redis_version.h"
#include "resp/protocol/words.h"
#include "resp/pubsub/broker.h"
#include "resp/session/saver.h"
#include "resp/tracking/tracking_hub.h"
#include "service/waiter_lines.h"

namespace armazem::resp {
namespace {

std::string with_decimals(double number, int decimals) {
  std::array<char, 64> digits{};
  return {digits.data(), std::to_chars(digits.begin(), digits.end(), number, std::chars_format::fixed, decimals).ptr};
}

// The lines of one section.
class InfoLines {
 public:
  void add(std::string_view name, std::string_view value) {
    text_.append(name).append(":").append(value).append("\r\n");
  }
  void add(std::string_view name, std::integral auto number) { add(name, std::to_string(number)); }

  // Also adds the line for people, such as used_memory_human:1.50M.
  void add_bytes(const std::string& name, std::uint64_t bytes) {
    constexpr std::string_view units = "KMGT";
    constexpr double factor = 1024;
    double scaled = static_cast<double>(bytes) / factor;
    std::size_t unit = 0;
    for (; scaled >= factor && unit + 1 < units.size(); ++unit) scaled /= factor;
    add(name, bytes);
    add(name + "_human", with_decimals(scaled, 2) + units[unit]);
  }

  [[nodiscard]] const std::string& text() const noexcept { return text_; }

 private:
  std::string text_;
};

// It is a connection or a script.
struct InfoReader {
  const Services& services;
  const ApiKey* api_key;
  std::uint16_t port;
};

InfoReader reader_of(const Session& session) noexcept {
  return {session.services, session.identity.api_key(), session.activity.local_port};
}

// The figures cover all clients and all keys, so an API key with a prefix does not get them.
bool may_see_figures(const InfoReader& reader) noexcept {
  const ApiKey* const key = reader.api_key;
  return key == nullptr || key->allows_somewhere(Right::metrics) || key->allows(Right::read, "");
}

std::uint64_t whole_metric(std::string_view name) { return static_cast<std::uint64_t>(metric_value(name)); }

// ---- the sections

void server_section(const InfoReader& reader, InfoLines& lines) {
  const MonotonicClock::duration uptime = MonotonicClock::now() - reader.services.started;
  lines.add("redis_version", redis_version);
  lines.add("armazem_version", build::version);
  lines.add("redis_mode", "standalone");
  lines.add("arch_bits", 8 * sizeof(void*));
  lines.add("tcp_port", reader.port);
  lines.add("uptime_in_seconds", uptime / std::chrono::seconds(1));
  lines.add("uptime_in_days", uptime / std::chrono::days(1));
  if (!may_see_figures(reader)) return;
  lines.add("process_id", ::getpid());
  lines.add("run_id", reader.services.introspection->run_id);
  if (utsname system{}; ::uname(&system) == 0) {
    lines.add("os", std::string(std::data(system.sysname)) + " " + std::data(system.release) + " " +
                        std::data(system.machine));
  }
}

void clients_section(const InfoReader& reader, InfoLines& lines) {
  if (!may_see_figures(reader)) return;
  const Introspection& process = *reader.services.introspection;
  lines.add("connected_clients", sum_of(process.metrics, &LoopMetrics::connections));
  lines.add("maxclients", process.options.connections_max);
  if (reader.services.waiters != nullptr) lines.add("blocked_clients", reader.services.waiters->size());
  lines.add("pubsub_clients", whole_metric("armazem_resp_subscribers"));
  if (const TrackingHub* const hub = reader.services.tracking)
    lines.add("tracking_clients", hub->totals.trackers.load());
}

void memory_section(const InfoReader& reader, InfoLines& lines) {
  const DataLimit limit = reader.services.introspection->data_limit();
  lines.add("maxmemory", limit.bytes_max);
  lines.add("maxmemory_policy", limit.policy.name);
  if (!may_see_figures(reader)) return;
  // Monitors compare it with `maxmemory`, so it is what that bounds.
  if (limit.evicts()) lines.add_bytes("used_memory", whole_metric("armazem_store_limited_bytes"));
  std::ifstream status("/proc/self/status");
  for (std::string word; status >> word;) {
    std::uint64_t kibibytes = 0;
    if (word == "VmHWM:" && status >> kibibytes) lines.add_bytes("used_memory_peak", kibibytes * 1024);
    if (word == "VmRSS:" && status >> kibibytes) {
      if (!limit.evicts()) lines.add_bytes("used_memory", kibibytes * 1024);
      lines.add_bytes("used_memory_rss", kibibytes * 1024);
    }
  }
  const std::int64_t system_bytes = ::sysconf(_SC_PHYS_PAGES) * ::sysconf(_SC_PAGESIZE);
  if (system_bytes > 0) lines.add_bytes("total_system_memory", static_cast<std::uint64_t>(system_bytes));
}

void persistence_section(const InfoReader& reader, InfoLines& lines) {
  lines.add("loading", 0);
  const Saver::State dump = reader.services.saver != nullptr ? reader.services.saver->state() : Saver::State();
  lines.add("rdb_bgsave_in_progress", dump.is_saving ? 1 : 0);
  if (reader.services.saver != nullptr) {
    lines.add("rdb_last_save_time", dump.saved_at_seconds);
    lines.add("rdb_last_bgsave_status", dump.has_last_failed ? "err" : "ok");
    lines.add("rdb_last_bgsave_time_sec", dump.last_duration_seconds);
    lines.add("rdb_saves", dump.saves);
  }
  // It agrees with CONFIG GET, because programs set that and then wait for this. Writes are durable either way.
  const SettingValues settings = reader.services.broker->settings().values();
  const auto append_only = settings.find("appendonly");
  lines.add("aof_enabled", append_only == settings.end() || append_only->second == "yes" ? 1 : 0);
  lines.add("aof_rewrite_in_progress", 0);
  const std::function<bool()>& accepts_writes = reader.services.introspection->options.accepts_writes;
  if (accepts_writes) lines.add("aof_last_write_status", accepts_writes() ? "ok" : "err");
}

void add_state_of_counts(const KeyCensus::Counts& counts, InfoLines& lines) {
  const MonotonicTime now = MonotonicClock::now();
  std::optional<MonotonicTime> oldest;
  bool is_complete = true;
  for (const std::optional<KeyCensus::Count>& count : counts) {
    is_complete = is_complete && count && count->is_complete;
    if (count) oldest = std::min(oldest.value_or(now), count->begun);
  }
  lines.add("armazem_key_counts_complete", is_complete ? 1 : 0);
  if (oldest) lines.add("armazem_key_counts_age", (now - *oldest) / std::chrono::seconds(1));
}

void stats_section(const InfoReader& reader, InfoLines& lines) {
  if (!may_see_figures(reader)) return;
  Introspection& process = *reader.services.introspection;
  const SubscriberCounts& subscriptions = reader.services.broker->counts();
  lines.add("total_connections_received", sum_of(process.metrics, &LoopMetrics::accepted));
  lines.add("total_commands_processed", command_count_of(process.metrics));
  lines.add("instantaneous_ops_per_sec", static_cast<std::uint64_t>(process.command_rate.per_second()));
  lines.add("total_net_input_bytes", sum_of(process.metrics, &LoopMetrics::input_bytes));
  lines.add("total_net_output_bytes", sum_of(process.metrics, &LoopMetrics::output_bytes));
  lines.add("instantaneous_input_kbps", with_decimals(process.input_rate.per_second() / 1024, 2));
  lines.add("instantaneous_output_kbps", with_decimals(process.output_rate.per_second() / 1024, 2));
  lines.add("rejected_connections", sum_of(process.metrics, &LoopMetrics::refused));
  // On a shared store, any process may be the one that sweeps.
  if (reader.services.is_alone) lines.add("expired_keys", whole_metric("armazem_expired_total"));
  lines.add("evicted_keys", whole_metric("armazem_evicted_total"));
  lines.add("keyspace_hits", sum_of(process.metrics, &LoopMetrics::hits));
  lines.add("keyspace_misses", sum_of(process.metrics, &LoopMetrics::misses));
  lines.add("pubsub_channels", subscriptions.names_here(SubscriptionKind::channel));
  lines.add("pubsub_patterns", subscriptions.names_here(SubscriptionKind::pattern));
  lines.add("pubsubshard_channels", subscriptions.names_here(SubscriptionKind::shard));
  if (const TrackingHub* const hub = reader.services.tracking)
    lines.add("tracking_total_items", hub->totals.keys.load());
  add_state_of_counts(process.census.counts(), lines);
}

void replication_section(const InfoReader& /*reader*/, InfoLines& lines) {
  lines.add("role", "master");
  lines.add("connected_slaves", 0);
}

void cpu_section(const InfoReader& reader, InfoLines& lines) {
  constexpr int decimals = 6;
  rusage usage{};
  if (!may_see_figures(reader) || ::getrusage(RUSAGE_SELF, &usage) != 0) return;
  const auto seconds = [](const timeval& time) {
    return with_decimals(static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6, decimals);
  };
  lines.add("used_cpu_sys", seconds(usage.ru_stime));
  lines.add("used_cpu_user", seconds(usage.ru_utime));
}

void commandstats_section(const InfoReader& reader, InfoLines& lines) {
  if (!may_see_figures(reader)) return;
  for (const Command& command : all_commands()) {
    const LatencyTotal total = latency_of(reader.services.introspection->metrics, command.index);
    if (total.count == 0) continue;
    const double microseconds = total.sum_seconds * 1e6;
    lines.add("cmdstat_" + std::string(command.name),
              "calls=" + std::to_string(total.count) + ",usec=" + with_decimals(microseconds, 0) +
                  ",usec_per_call=" + with_decimals(microseconds / static_cast<double>(total.count), 2));
  }
}

void cluster_section(const InfoReader& /*reader*/, InfoLines& lines) { lines.add("cluster_enabled", 0); }

// Returns false if nothing is known. The heading alone would say that all databases are empty.
bool add_key_counts(const InfoReader& reader, InfoLines& lines) {
  if (!may_see_figures(reader)) return false;
  const KeyCensus::Counts counts = reader.services.introspection->census.counts();
  const auto now_ms = static_cast<double>(reader.services.time.wall_ms());
  for (std::size_t database = 0; database < counts.size(); ++database) {
    const KeyCensus::Count count = counts[database].value_or(KeyCensus::Count());
    if (count.keys == 0) continue;
    const double left_ms = count.expiring > 0 ? count.expiry_sum_ms / static_cast<double>(count.expiring) - now_ms : 0;
    lines.add("db" + std::to_string(database), "keys=" + std::to_string(count.keys) +
                                                   ",expires=" + std::to_string(count.expiring) +
                                                   ",avg_ttl=" + with_decimals(std::max(left_ms, 0.0), 0));
  }
  return counts.front().has_value();
}

// ---- the command

struct InfoSection {
  std::string_view heading;
  void (*fill)(const InfoReader&, InfoLines&) = nullptr;
  bool is_default = true;
};

constexpr auto info_sections = std::to_array<InfoSection>({
    {"Server", server_section},
    {"Clients", clients_section},
    {"Memory", memory_section},
    {"Persistence", persistence_section},
    {"Stats", stats_section},
    {"Replication", replication_section},
    {"CPU", cpu_section},
    {"Commandstats", commandstats_section, false},
    {"Cluster", cluster_section},
});

bool names_section(Arguments arguments, std::string_view name) noexcept {
  return std::ranges::any_of(arguments.subspan(1), [name](std::string_view asked) {
    return is_word(asked, name) || is_word(asked, "all") || is_word(asked, "everything");
  });
}

bool asks_for_default(Arguments arguments) noexcept {
  return arguments.size() == 1 || names_section(arguments, "default");
}

Task<void> count_keys_for_info(Session& session, Arguments arguments) {
  KeyCensus& census = session.services.introspection->census;
  const bool is_named = names_section(arguments, "keyspace");
  const bool needs_counts = is_named || (asks_for_default(arguments) && !census.is_recent());
  if (!needs_counts || !may_see_figures(reader_of(session))) co_return;
  // A script that writes holds up the ledger.
  if (session.services.introspection->options.ledger != nullptr && session.services.running_scripts->delay_writes()) {
    co_return;
  }
  const std::chrono::milliseconds timeout = session.services.transactor.store_timeout();
  if (is_named) {
    co_await census.refresh(Deadline::after(MonotonicClock::now(), timeout));
    census.want_all();
  } else {
    co_await census.refresh_briefly(timeout);
  }
}

std::string info_sections_text(const InfoReader& reader, Arguments arguments) {
  std::string text;
  const auto append = [&text](std::string_view heading, const InfoLines& lines) {
    text.append(text.empty() ? "# " : "\r\n# ").append(heading).append("\r\n").append(lines.text());
  };
  const bool is_default = asks_for_default(arguments);
  for (const InfoSection& section : info_sections) {
    if (!(is_default && section.is_default) && !names_section(arguments, in_lower_case(section.heading))) continue;
    InfoLines lines;
    section.fill(reader, lines);
    if (!lines.text().empty()) append(section.heading, lines);
  }
  InfoLines counts;
  if ((is_default || names_section(arguments, "keyspace")) && add_key_counts(reader, counts))
    append("Keyspace", counts);
  return text;
}

void info(Session& session, Arguments arguments, Reply& reply) {
  reply.text(info_sections_text(reader_of(session), arguments));
}

// It has the last count of the keys.
void info_in_script(Call& call) {
  const ScriptContext& script = *call.script;
  call.reply.bulk(info_sections_text({*script.services, script.api_key.get(), script.local_port}, call.arguments));
}

constexpr auto info_rows = std::to_array<Command>({
    {.name = "info", .arity = -1, .on_session = info, .in_script = info_in_script, .prepare = count_keys_for_info},
});

}  // namespace

std::span<const Command> info_commands() { return info_rows; }

}  // namespace armazem::resp
