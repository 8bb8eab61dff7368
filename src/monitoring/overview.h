// What the console shows of the whole service: all processes, the last hour, and slow requests. A thread of its own
// reads /metrics of every process, more often while a console is open.
//
// Thread rule: any thread; the constructor and the destructor on one that is none of the loops.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "async/scope.h"
#include "client/http_client.h"
#include "core/mutex.h"
#include "core/time.h"
#include "io/io_loop.h"
#include "monitoring/health.h"
#include "monitoring/prometheus.h"
#include "monitoring/slow_requests.h"

namespace armazem {

// ---- report.cc: what is known of the whole service at one moment, as values

// The figures of one process as it exposes them at /metrics (Prometheus text).
struct Scrape {
  struct Sample {
    std::string name;
    std::string labels;  // as they stand between the braces
    double value = 0;
  };
  MonotonicTime at;
  std::vector<Sample> samples;

  Scrape(std::string_view text, MonotonicTime when);
  // Of all samples of that name; nullopt if there is none.
  [[nodiscard]] std::optional<double> sum(std::string_view name) const;
};

[[nodiscard]] std::string_view label_of(std::string_view labels, std::string_view name) noexcept;

// Chooses samples by their labels; nullptr: all.
using LabelFilter = std::function<bool(std::string_view labels)>;

// What several processes did, each between two readings. The readings must outlive it.
class Activity {
 public:
  struct Series {
    std::string_view name;
    LabelFilter wanted;
  };

  // Only readings of the same run of a process can be compared.
  void add(const Scrape& before, const Scrape& after);

  // Growth per second, all processes together; nullopt without two readings or such a metric.
  [[nodiscard]] std::optional<double> rate(std::string_view name, const LabelFilter& wanted = nullptr) const;
  // Of a histogram, in the middle of its bucket as histogram_quantile() of Prometheus; nullopt if nothing happened.
  [[nodiscard]] std::optional<double> quantile(double q, std::string_view name,
                                               const LabelFilter& wanted = nullptr) const;
  // Of several histograms with the same buckets.
  [[nodiscard]] std::optional<double> quantile(double q, std::span<const Series> histograms) const;

 private:
  struct Growth {
    std::string_view name;
    std::string_view labels;
    double value;  // of the later reading minus that of the earlier one
    double seconds;  // between them
  };
  std::vector<Growth> growth_;
};

// What the console shows of each process.
struct ServiceMember {
  std::string name;
  std::string address = {};
  bool responds = true;
  std::uint64_t since_ms = 0;  // of its state; 0: not known
};

// A server of another tier, as the load balancer sees it.
struct TierNode : ServiceMember {
  std::string tier = {};
  bool standby = false;
};

// A server or a worker.
struct Process : ServiceMember {
  Endpoint endpoint = {};
  bool worker = name.starts_with("worker");  // until its metrics say it
  bool refuses = false;  // to show its metrics
  int failures = 0;  // in a row
  std::deque<Scrape> scrapes = {};
  std::string slow = "[]";
  double slow_count = -1;

  // Rates and quantiles are those of the last 10 seconds.
  void add(std::string_view metrics, MonotonicTime now) {
    scrapes.emplace_back(metrics, now);
    while (scrapes.size() > 2 && now - scrapes[1].at >= std::chrono::seconds(10)) scrapes.pop_front();
  }
  void add_to(Activity& activity) const {
    if (responds && scrapes.size() > 1) activity.add(scrapes.front(), scrapes.back());
  }
};

// The commands of the Redis protocol that concern data, by their names.
enum class CommandKind : std::uint8_t { read, write };
using CommandKinds = std::map<std::string, CommandKind, std::less<>>;

// Why the loss of one more node would stop writes or lose data, or why this is not known.
struct Risk {
  std::string_view tier;   // a literal
  std::string_view check;  // a literal
  bool is_known = true;
  std::string cause;
  std::string remedy;
};

struct ServiceState {
  CommandKinds commands;
  std::uint64_t now_ms = 0;
  std::list<Process> processes;
  std::vector<TierNode> nodes;
  std::vector<CheckResult> parts;  // the tiers, as this process sees them
  std::vector<Risk> risks;
  std::optional<double> usual_delay;  // of queued writes, in seconds

  [[nodiscard]] Activity activity(bool with_workers = true) const;
  // Of these figures now, as a whole number.
  [[nodiscard]] std::string total(std::initializer_list<std::string_view> metrics, bool with_workers = true) const;
  // Of a figure that several processes see alike.
  [[nodiscard]] std::optional<double> largest(std::string_view metric) const;
};

// The columns of the history, and their values now.
inline constexpr std::array<std::string_view, 9> history_columns{
    "reads_per_second",  "writes_per_second", "p50_seconds",      "p99_seconds",     "queue_messages",
    "apply_p50_seconds", "apply_p99_seconds", "sync_p50_seconds", "sync_p99_seconds"};
using HistoryValues = std::array<std::optional<double>, history_columns.size()>;
[[nodiscard]] HistoryValues history_values(const ServiceState& state);

void append_number(std::string& out, std::optional<double> value);  // or null
// Appends `,"name":[items]`. Each item begins with a comma.
void append_list(std::string& out, std::string_view name, std::string_view items);

[[nodiscard]] std::string cluster_text(const ServiceState& state);
[[nodiscard]] std::string slow_requests_text(const ServiceState& state, std::chrono::milliseconds limit);

// ---- overview.cc

struct OverviewOptions {
  std::vector<std::string> peers;  // URLs of all processes, this one included; empty: only this one
  std::string peer_key;            // an API key that may read their metrics
  std::string balancer;            // URL of HAProxy's statistics page; empty: none
  std::function<std::vector<Risk>()> risks = nullptr;  // must not block
};

class Overview {
 public:
  // All must outlive it. `server_loop`: where `parts` is asked.
  Overview(OverviewOptions options, CommandKinds commands, const Health& parts, const Exposition& metrics,
           const SlowRequests& slow, Executor& server_loop, const TimeSource& time);
  ~Overview();

  // JSON for /cluster, /cluster/history and /slow. Empty: the first figures are still being collected.
  [[nodiscard]] std::string cluster();
  [[nodiscard]] std::string history(std::uint64_t since_ms);
  [[nodiscard]] std::string slow();
  // Of this process alone, for a peer.
  [[nodiscard]] std::string slow_here() const { return slow_.text(); }

 private:
  Task<void> run();
  Task<void> look();
  Task<void> ask_parts();
  Task<void> find_peers();
  Task<void> ask_peer(Process& process, Sweeper& sweeper);
  Task<void> ask_balancer(Sweeper& sweeper);
  void note(Process& process, bool responds, bool for_certain);
  void add_point();
  [[nodiscard]] std::string history_text(std::uint64_t since_ms) REQUIRES(mutex_);
  void note_shown();

  const OverviewOptions options_;
  const std::string headers_;  // of requests to peers
  const Health& parts_of_this_;
  const Exposition& metrics_;
  const SlowRequests& slow_;
  Executor& server_loop_;
  const TimeSource& time_;
  io::Resolver resolver_;
  std::atomic<MonotonicClock::rep> last_shown_{0};
  std::atomic<bool> stopping_{false};

  ServiceState state_;  // of the thread `overview`
  std::set<std::string> unavailable_;  // tiers that the log says are unavailable
  bool balancer_fails_ = false;

  Mutex mutex_;
  std::string cluster_text_ GUARDED_BY(mutex_);
  std::string slow_text_ GUARDED_BY(mutex_);
  std::deque<HistoryValues> points_ GUARDED_BY(mutex_);  // one for each step
  std::uint64_t newest_step_ GUARDED_BY(mutex_) = 0;  // the time of the last one, in steps
  std::deque<std::string> events_ GUARDED_BY(mutex_);  // as JSON: processes that were lost or came back

  io::LoopGroup loops_{"overview", 1};
  BackgroundTasks background_;
};

}  // namespace armazem
