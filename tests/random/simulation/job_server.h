// The part of an API process that serves job queues: the real lines of waiters, hand-over and leases, on a simulated feed.
//
// A blocking pop takes the steps of resp/execution/blocking_runner.cc, without its parser, permissions and socket.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "service/hand_over.h"
#include "service/waiter_lines.h"
#include "simulation/job_ledger.h"
#include "simulation/processes.h"
#include "simulation/simulated_feed.h"

namespace armazem::sim {

inline constexpr std::chrono::seconds job_lease_life{8};

// One transaction adds the jobs, and publishes a message for each.
struct JobPush {
  Key queue;
  std::vector<std::string> jobs;
  bool rolls_back = false;  // It does so at its end, like a script that exceeds a limit.
};

struct JobPop {
  std::vector<Key> queues;
  std::optional<Microseconds> timeout = {};
  std::optional<Microseconds> closes_after = {};  // The client closes its connection after this time.
  bool joins_first = false;
  bool looks_first = true;
  std::function<void()> on_end = nullptr;  // It is not called if the server dies.
};

class JobServer final : private FeedListener {
 public:
  // `life` is different for each process of the run.
  JobServer(World& world, StoreServer& store, Api& api, JobLedger& ledger, std::size_t life);

  // These do nothing if the process has died.
  void push(JobPush request);
  void pop(JobPop request);
  void subscribe();

 private:
  class Popping;
  // It lives until the end of the run, because its alarms may ring late.
  struct OpenPop {
    JobPop request;
    armazem::Event event = {};
    bool has_timed_out = false;
    bool is_closed = false;
  };
  struct Tried {
    bool has_failed = false;
    std::optional<std::string> job = {};
    std::size_t queue = 0;
    std::uint64_t left = 0;
    HandOver::EntryId entry = 0;
  };

  Task<void> tick();
  Task<void> run_push(JobPush request);
  Task<void> run_pop(OpenPop& open);
  Task<Tried> wait_for_job(OpenPop& open);
  Task<Tried> try_pop(const JobPop& request);
  void send_job(const std::string& job, HandOver::EntryId entry, bool is_closed);
  [[nodiscard]] Deadline store_deadline() const;

  void on_events(std::span<const FeedEvent> events) override;
  void on_gap(FeedGap /*gap*/) override {}

  World& world_;
  StoreServer& store_;
  Api& api_;
  JobLedger& ledger_;
  SimulatedFeed feed_;
  WaiterLines lines_{feed_};
  HandOver hand_over_;
  std::optional<FeedDemand> subscription_;
  std::set<std::string> heard_;
};

}  // namespace armazem::sim
