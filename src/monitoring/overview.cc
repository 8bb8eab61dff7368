#include "monitoring/overview.h"

#include <algorithm>
#include <set>
#include <utility>

#include "core/calendar.h"
#include "core/text.h"
#include "io/log.h"
#include "io/passwords.h"

namespace armazem {
namespace {

constexpr std::chrono::seconds timeout{1};
constexpr std::chrono::seconds pause_watched{2};  // between two looks while a console is open
constexpr std::chrono::seconds pause_unwatched{9};  // less than a step of the history
constexpr std::chrono::seconds watched_for{30};  // after a request of a console
constexpr std::uint64_t step_ms = 10'000;  // between two points of the history
constexpr std::size_t points_max = 361;    // an hour
constexpr std::size_t answer_bytes_max = std::size_t{8} << 20;

// By the name of its section in HAProxy's configuration.
std::string_view tier_of(std::string_view section) {
  using Names = std::pair<std::string_view, std::string_view>;
  constexpr Names names[] = {{"rabbit", "queue"}, {"amqp", "queue"}, {"queue", "queue"},     {"redis", "cache"},
                             {"cache", "cache"},  {"sql", "store"},  {"cockroach", "store"}, {"store", "store"}};
  for (const auto& [part, tier] : names) {
    if (section.find(part) != section.npos) return tier;
  }
  return {};
}

}  // namespace

Overview::Overview(OverviewOptions options, CommandKinds commands, const Health& parts, const Exposition& metrics,
                   const SlowRequests& slow, Executor& server_loop, const TimeSource& time)
    : options_(std::move(options)),
      headers_(options_.peer_key.empty() ? "" : "Authorization: Bearer " + options_.peer_key + "\r\n"),
      parts_of_this_(parts),
      metrics_(metrics),
      slow_(slow),
      server_loop_(server_loop),
      time_(time) {
  state_.commands = std::move(commands);
  background_.start(loops_[0], run());
}

Overview::~Overview() {
  stopping_.store(true);
  background_.wait();
}

void Overview::note_shown() { last_shown_.store(time_.now().time_since_epoch().count()); }

std::string Overview::cluster() {
  note_shown();
  const MutexLock lock(mutex_);
  return cluster_text_;
}

std::string Overview::history(std::uint64_t since_ms) {
  note_shown();
  const MutexLock lock(mutex_);
  return history_text(since_ms);
}

std::string Overview::slow() {
  note_shown();
  const MutexLock lock(mutex_);
  return slow_text_;
}

Task<void> Overview::run() {
  constexpr std::chrono::milliseconds interval{100};
  std::optional<MonotonicTime> begun;
  while (!stopping_.load()) {
    const MonotonicTime shown{MonotonicClock::duration(last_shown_.load())};
    const bool watched = shown != MonotonicTime() && time_.now() - shown < watched_for;
    if (!begun || time_.now() - *begun >= (watched ? pause_watched : pause_unwatched)) {
      begun = time_.now();
      co_await look();
    }
    co_await sleep_until(time_.now() + interval);
  }
}

Task<void> Overview::look() {
  Sweeper sweeper(time_);
  TaskScope sweeping(loops_[0]);
  TaskScope asking(loops_[0]);
  if (!options_.peers.empty() || !options_.balancer.empty()) sweeping.spawn(sweeper.run());
  asking.spawn(ask_parts());
  if (!options_.balancer.empty()) asking.spawn(ask_balancer(sweeper));
  if (options_.peers.empty()) {
    if (state_.processes.empty()) state_.processes.push_back({{.name = "armazem"}});
    state_.processes.front().add(metrics_.text(), time_.now());
    state_.processes.front().slow = slow_.text();
  } else {
    co_await find_peers();
    for (Process& process : state_.processes) asking.spawn(ask_peer(process, sweeper));
  }
  co_await asking.join();
  sweeper.finish();
  co_await sweeping.join();
  add_point();
  if (options_.risks) state_.risks = options_.risks();
  state_.now_ms = time_.wall_ms();
  std::string now = cluster_text(state_);
  std::string slow = slow_requests_text(state_, slow_.limit());
  const MutexLock lock(mutex_);
  cluster_text_ = std::move(now);
  slow_text_ = std::move(slow);
}

Task<void> Overview::ask_parts() {
  auto asking = parts_of_this_.check();
  std::vector<CheckResult> parts = co_await run_at(server_loop_, std::move(asking));
  // What fails only once may still be connecting.
  for (std::size_t i = 0; i < std::min(parts.size(), state_.parts.size()); ++i) {
    const auto& [check, now] = parts[i];
    const bool failed_before = !state_.parts[i].state.ok;
    if (now.ok && unavailable_.erase(check.name) > 0) {
      log::info(check.name + ": available again");
    } else if (!now.ok && failed_before && unavailable_.insert(check.name).second) {
      log::warn(check.name + ": unavailable", {{"reason", now.detail}});
    }
  }
  state_.parts = std::move(parts);
}

// A name may have several addresses, and they may change: each is a process.
Task<void> Overview::find_peers() {
  std::set<std::string> found;
  for (const std::string& peer : options_.peers) {
    if (stopping_.load()) co_return;
    const std::size_t url = peer.find('=') + 1;  // 0: it has no name
    const std::string name = peer.substr(0, std::max<std::size_t>(url, 1) - 1);
    Result<Endpoint> endpoint = endpoint_of(std::string_view(peer).substr(url), "");
    if (!endpoint) continue;  // checked at the start
    const auto addresses = co_await resolver_.resolve(endpoint->name);
    if (!addresses) continue;
    for (const io::SocketAddress& address : *addresses) {
      const std::string text = io::HostPort{address.host_text(), endpoint->name.port}.text();
      found.insert(text);
      if (std::ranges::find(state_.processes, text, &Process::address) != state_.processes.end()) continue;
      endpoint->addresses = {address};
      if (!endpoint->tls) endpoint->name.host = address.host_text();  // a name would need --hosts there
      state_.processes.push_back({{addresses->size() > 1 || name.empty() ? text : name, text}, *endpoint});
    }
  }
  if (found.empty()) co_return;  // the name server does not answer
  // A name server forgets a process that ended, so it is shown for another minute.
  std::erase_if(state_.processes, [&](const Process& process) {
    return !found.contains(process.address) && !process.responds && time_.wall_ms() - process.since_ms > 60'000;
  });
}

Task<void> Overview::ask_peer(Process& process, Sweeper& sweeper) {
  HttpClient client(loops_[0], sweeper, process.endpoint, answer_bytes_max);
  HttpAnswer answer;
  const Deadline deadline = Deadline::after(time_.now(), timeout);
  const Result<void> done = co_await client.exchange({.target = "/metrics", .headers = headers_}, deadline, answer);
  if (!done) {
    note(process, false, !client.timed_out() && !process.scrapes.empty());  // else it may still be starting
    co_return;
  }
  note(process, true, true);
  if (answer.status != 200) {
    if (!std::exchange(process.refuses, true)) {
      log::warn("a peer does not show its metrics; see --peer-key",
                {{"peer", process.name}, {"status", answer.status}});
    }
    co_return;
  }
  process.refuses = false;
  process.add(answer.body, time_.now());
  const Scrape& now = process.scrapes.back();
  process.worker = now.sum("armazem_worker_lanes").has_value();
  const double slow_count = now.sum("armazem_http_slow_requests_total").value_or(-1);
  if (slow_count == process.slow_count) co_return;
  const Result<void> asked = co_await client.exchange({.target = "/slow?local", .headers = headers_}, deadline, answer);
  if (!asked || answer.status != 200) co_return;
  process.slow = std::move(answer.body);
  process.slow_count = slow_count;
}

// A process that is only late is lost when it is late again.
void Overview::note(Process& process, bool responds, bool for_certain) {
  process.failures = responds ? 0 : process.failures + 1;
  if (process.responds == responds || (!responds && !for_certain && process.failures < 2)) return;
  process.responds = responds;
  process.since_ms = responds ? 0 : time_.wall_ms();
  if (!responds) process.scrapes.clear();
  std::string event = ",{\"at\":" + json_string(rfc3339(time_.wall_ms()));
  append_json_member(event, "process", process.name);
  append_json_member(event, "event", responds ? "healthy" : "unavailable");
  const MutexLock lock(mutex_);
  events_.push_back(event + "}");
  if (events_.size() > 100) events_.pop_front();
}

// HAProxy's statistics as CSV: the first line names the columns.
Task<void> Overview::ask_balancer(Sweeper& sweeper) {
  state_.nodes.clear();
  const std::size_t scheme = options_.balancer.find("://") + 3;
  const std::size_t slash = std::min(options_.balancer.find('/', scheme), options_.balancer.size());
  Result<Endpoint> endpoint = endpoint_of(std::string_view(options_.balancer).substr(0, slash), "");
  if (!endpoint) co_return;
  auto addresses = co_await resolver_.resolve(endpoint->name);
  if (!addresses) co_return;
  endpoint->addresses = std::move(*addresses);
  HttpClient client(loops_[0], sweeper, *endpoint, answer_bytes_max);
  HttpAnswer answer;
  std::string target = options_.balancer.substr(slash);
  target.append(target.empty() ? "/;csv" : ";csv");
  const Deadline deadline = Deadline::after(time_.now(), timeout);
  const Result<void> done = co_await client.exchange({.target = target}, deadline, answer);
  if (!done || answer.status != 200 || !answer.body.starts_with("# ")) {
    if (!std::exchange(balancer_fails_, true)) {
      const std::string url = io::without_password(options_.balancer, options_.balancer);
      log::warn("--balancer-stats: no statistics", {{"status", answer.status}, {"url", url}});
    }
    co_return;
  }
  balancer_fails_ = false;
  const std::vector<std::string_view> lines = split(std::string_view(answer.body).substr(2), '\n');
  const std::vector<std::string_view> names = split(lines.front(), ',');
  for (const std::string_view line : std::span(lines).subspan(1)) {
    const std::vector<std::string_view> values = split(line, ',');
    const auto value = [&](std::string_view name) {
      const auto at = static_cast<std::size_t>(std::ranges::find(names, name) - names.begin());
      return at < values.size() ? values[at] : std::string_view();
    };
    const std::string_view server = value("svname");
    const std::string_view tier = tier_of(value("pxname"));
    if (tier.empty() || server == "FRONTEND" || server == "BACKEND") continue;
    const bool up = value("status").starts_with("UP") || value("status") == "no check";
    // A standby of PostgreSQL answers the check, but refuses writes.
    const bool standby = !up && value("check_status").starts_with("L7STS") && server.starts_with("postgres");
    const std::uint64_t since = parse_digits<std::uint64_t>(value("lastchg")).value_or(0);
    state_.nodes.push_back(
        {{std::string(server), std::string(value("addr")), up || standby, time_.wall_ms() - since * 1000},
         std::string(tier),
         standby});
  }
}

void Overview::add_point() {
  const MutexLock lock(mutex_);
  const std::uint64_t steps = time_.wall_ms() / step_ms - newest_step_;  // very many if the clock was set back
  if (steps == 0) return;
  if (steps < points_max) points_.resize(points_.size() + steps - 1);  // the machine was asleep
  else points_.clear();
  points_.push_back(history_values(state_));
  newest_step_ += steps;
  while (points_.size() > points_max) points_.pop_front();
  std::vector<double> delays;
  constexpr auto column = std::ranges::find(history_columns, "apply_p50_seconds") - history_columns.begin();
  for (const HistoryValues& point : points_) {
    if (point[column]) delays.push_back(*point[column]);
  }
  if (delays.size() < 6) return;
  std::ranges::nth_element(delays, delays.begin() + static_cast<std::ptrdiff_t>(delays.size() / 2));
  state_.usual_delay = delays[delays.size() / 2];
}

std::string Overview::history_text(std::uint64_t since_ms) {
  if (points_.empty()) return {};
  const std::uint64_t oldest = newest_step_ + 1 - points_.size();
  const std::uint64_t from = std::clamp(since_ms / step_ms + 1, oldest, newest_step_ + 1);
  std::string out = "{\"from\":" + json_string(rfc3339(from * step_ms));
  out.append(",\"step_seconds\":").append(std::to_string(step_ms / 1000));
  for (std::size_t column = 0; column < history_columns.size(); ++column) {
    std::string values;
    for (std::size_t i = from - oldest; i < points_.size(); ++i) {
      values.push_back(',');
      append_number(values, points_[i][column]);
    }
    append_list(out, history_columns[column], values);
  }
  std::string events;
  for (const std::string& event : events_) events.append(event);
  append_list(out, "events", events);
  return out + "}\n";
}

}  // namespace armazem
