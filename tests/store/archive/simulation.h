// The real parts of the archive, with a simulated store, bucket and time. A broken promise throws.
//
// simulation.cc lets the days pass, with crashes, reboots, failed calls, torn uploads, outages, lost logs, a full disk, a
// clock that jumps and lost disks. incidents.cc has what operators and storage do now and then.
#pragma once

#include <deque>
#include <memory>
#include <random>
#include <set>

#include "archive/model_server.h"
#include "support/test_time.h"

namespace armazem::test {

class Simulation {
 public:
  using Incident = void (Simulation::*)();

  // With an even seed, the store is almost idle. With every third, the bucket forbids overwriting, and tears nothing.
  explicit Simulation(std::uint64_t seed);

  // Each day has random faults, and ends with one of the incidents.
  void run_days(int days, const std::vector<Incident>& incidents);

  void drill();
  void drill_during_reboot();
  void late_upload_after_reboot();
  void late_mount_after_reboot();
  void archive_loses_a_takeover();
  void rolling_deployment();
  void copy_of_running_server();
  void staging_gets_the_url();
  void recovery_without_flags();
  void time_without_archive();
  void flush_and_wrong_clock();
  void quota();
  void lost_object();

 private:
  using Server = std::unique_ptr<ModelServer>;
  static constexpr std::chrono::minutes tick_time{4};
  static constexpr int ticks_per_hour = std::chrono::hours(1) / tick_time;
  static constexpr int ticks_per_day = 24 * ticks_per_hour;
  struct Promise {
    archive::ObjectHead head;
    MonotonicTime at;
  };

  bool one_in(int cases) { return random_() % static_cast<unsigned>(cases) == 0; }
  bool every_days(int days) { return one_in(days * ticks_per_day); }
  Server new_server(ModelStore store);
  Server copy_of_server();
  // Starts a server with --restore-if-empty. Returns null if it does not get the archive.
  Server take_over(const archive::Options& flags, const std::function<void()>& meanwhile);

  void write(ModelServer& server);
  void tick(bool writes = true);
  void pass_ticks(int count, bool writes = true);
  // Lets the server work for Claim::step_interval.
  void moment();
  bool send();
  void stop_server();
  void strike();
  void lose_disk();
  void let_old_server_return();
  // Lets a second server work until it exits, or for a while. It must leave the archive as it is.
  void expect_no_upload(ModelServer& second, bool first_runs);
  void expect_exit(ModelServer& second, bool first_runs);
  void forget_promises();
  // Ends the faults, and checks that the archive gets all writes.
  void recover();
  Result<Content> restore(const archive::ObjectHead& last);
  void check_restore(const archive::ObjectHead& head);

  std::mt19937_64 random_;
  const bool is_busy_;
  TestTime time_;
  archive::Options options_;
  bool is_calm_ = true;
  bool is_down_ = false;
  std::uint64_t jumps_ = 0;
  std::uint64_t harmed_until_ = 0;
  MonotonicTime next_answer_;
  FaultyBucket link_;
  MemoryBucket& bucket_ = link_.stored;
  std::uint64_t writes_ = 0;
  std::set<std::size_t> states_;  // Only the archive's owner adds to them.
  std::deque<Promise> promised_;  // The first is the state at the beginning of `keep`.
  Server server_;
  Server old_;
};

}  // namespace armazem::test
