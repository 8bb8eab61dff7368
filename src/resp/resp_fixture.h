// What the tests of this folder share: a store in memory, and clients that plan and run commands without a socket.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "adapters/memory/memory_store.h"
#include "resp/execution/planner.h"
#include "resp/execution/runner.h"
#include "resp/introspection/introspection.h"
#include "resp/pubsub/broker.h"
#include "service/applier.h"
#include "support/faulty_store.h"
#include "support/run_task.h"

namespace armazem::resp {

// Each line is a command as redis-cli takes it.
using Lines = std::vector<std::string>;

inline Request request_of(const std::string& line) {
  const std::vector<std::string> words = split_inline(line).value_or(Lines());
  return Request(std::vector<std::string_view>(words.begin(), words.end()));
}

inline std::string bulk_of(std::string_view bytes) {
  std::string answer;
  Reply(answer, Dialect::resp2).bulk(bytes);
  return answer;
}

class TestClient final : private Outlet {
 public:
  // Both must outlive the client.
  TestClient(const Services& services, test::TestExecutor& executor)
      : session(services, 1, {}, 0), executor_(executor) {
    session.outlet = this;
  }

  Session session;
  Planner planner{session};
  Runner runner{session};

  // Adds the command to the run. Returns false if it must wait for the run.
  bool plan(const std::string& line, Run& run) {
    Request request = request_of(line);
    return planner.plan(request, run);
  }
  void plan_waiting(const std::string& line, Run& run) { executor_.run(plan_exclusive(line, run)); }
  // Only the first command may be one that waits.
  std::shared_ptr<Run> plan_all(const Lines& lines) {
    auto run = std::make_shared<Run>();
    for (const std::string& line : lines) {
      if (plan(line, *run)) continue;
      EXPECT_TRUE(run->steps.empty()) << line;
      plan_waiting(line, *run);
    }
    return run;
  }

  Runner::Progress advance(std::shared_ptr<Run> run, std::string& out, std::size_t unsent = 0) {
    return executor_.run(runner.advance(std::move(run), out, unsent));
  }
  // Returns the answers of all steps.
  std::string finish(std::shared_ptr<Run> run) {
    std::string out;
    while (run) run = advance(run, out).rest;
    session.multi.settle_memory();
    session.shares.hold_unsent(0);
    return out;
  }
  std::string ask(const std::string& line) { return finish(plan_all({line})); }
  // Sends the commands one at a time, and returns the last answer.
  std::string ask_in_turn(const Lines& lines) {
    std::string last;
    for (const std::string& line : lines) last = ask(line);
    return last;
  }

 private:
  Task<bool> plan_exclusive(std::string line, Run& run) {
    co_await planner.plan_exclusive(request_of(line), run);
    co_return true;
  }

  [[nodiscard]] std::string& push_buffer() noexcept override { return pushed_; }
  std::size_t send_pushed() override { return 0; }
  void disconnect() override { session.presence.end(); }
  void end_after_answers() override { session.presence.end(); }
  [[nodiscard]] std::size_t unsent() const noexcept override { return 0; }
  [[nodiscard]] bool stays_open() const noexcept override { return !session.ending; }

  test::TestExecutor& executor_;
  std::string pushed_;
};

// Takes all that requests can have of the pool, and the overdraft.
class AllMemory {
 public:
  explicit AllMemory(admission::Gate& gate) : requester_(gate, stops_), rest_(gate, admission::MemoryUse::commands) {
    EXPECT_TRUE(most_.grow_to(most_.max()));
    EXPECT_TRUE(rest_.grow_to(gate.budget_bytes() / 8 - gate.used(admission::MemoryUse::requests)));
  }
  void release() {
    most_.release();
    rest_.release();
  }

 private:
  const bool stops_ = false;
  admission::Requester requester_;
  admission::Permit most_{requester_, admission::MemoryUse::commands};
  admission::Permit rest_;
};

class RespTest : public testing::Test {
 protected:
  static constexpr std::size_t transaction_bytes_max = std::size_t{1} << 20;
  static constexpr std::size_t budget_bytes = std::size_t{64} << 20;
  static constexpr std::chrono::seconds store_timeout{60};

  RespTest() {
    services_.broker = &broker_;
    services_.introspection = &introspection_;
    take_turns_in(own_turns_);
  }

  // Turns belong to one thread. A test that runs its sessions on the loop passes the loop's turns.
  void take_turns_in(Turns& turns) {
    Turn& turn = client_.session.shares.turn();  // All sessions are one client, so they share it.
    std::destroy_at(&turn);
    std::construct_at(&turn, turns);
  }

  SystemTime time_;
  io::LoopGroup loops_{"test", 1};
  MemoryStore memory_{time_};
  FaultyStore store_{memory_};
  HybridClock clock_{time_};
  Applier applier_{store_, nullptr, time_};
  GroupCommit group_commit_{applier_, loops_[0], time_, {.transaction_bytes_max = transaction_bytes_max}};
  Transactor transactor_{store_, group_commit_, clock_, time_};
  Broker broker_{loops_, memory_.feed(), transactor_, time_, false};
  Lister lister_{store_, time_};
  ServerMetrics metrics_{1};
  Introspection introspection_{loops_, lister_, time_, metrics_, {}};
  ScriptStore scripts_{transactor_};
  Access access_{nullptr, {}, time_};
  Turns own_turns_;  // These are for the test's thread. Nothing runs their lines.
  Clients clients_{loops_};
  admission::Gate gate_{{.bytes = budget_bytes}};  // Nothing waits for it.
  Services services_{transactor_, memory_.feed(),        lister_,      scripts_, access_, clients_, gate_,
                     time_,       transaction_bytes_max, store_timeout};
  test::TestExecutor executor_;
  TestClient client_{services_, executor_};
  TestClient other_{services_, executor_};
};

}  // namespace armazem::resp
