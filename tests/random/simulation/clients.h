// The clients of one run: they ask what the plan says, remember what they were told, and write it all down.
#pragma once

#include <utility>
#include <vector>

#include "checker/history.h"
#include "simulation/deployment.h"

namespace armazem::sim {

class Clients {
 public:
  Clients(Deployment& deployment, const Plan& plan, checker::History& history);

  // Each does the operations of the plan that are its own, one after the other.
  void start();
  // One of them writes and reads every key.
  void start_to_prove_recovery();
  [[nodiscard]] bool done() const noexcept { return left_ == 0; }
  [[nodiscard]] bool recovered() const noexcept { return !recovery_failed_; }

  // What was answered 202, by key.
  [[nodiscard]] const std::vector<std::pair<std::uint32_t, OpId>>& accepted() const noexcept { return accepted_; }

 private:
  Task<void> work(std::uint32_t client);
  Task<void> prove_recovery();
  Task<void> prove_recovery(std::uint32_t key);
  Task<checker::Outcome> perform(const Operation& operation);
  void learn(const Operation& operation, const Response& response, checker::Event& event, bool any_unknown, Version& seen);
  void count(const Operation& operation);
  void count(const checker::Event& event, const Response& response);

  Deployment& deployment_;
  const Plan& plan_;
  checker::History& history_;
  const Settings& settings_;
  World& world_;
  const std::vector<Key>& keys_;
  const std::vector<Api*>& apis_;
  std::vector<Process*> clients_;
  std::vector<std::vector<Version>> seen_;  // by client and key: the newest version it was told
  std::vector<std::pair<std::uint32_t, OpId>> accepted_;
  std::size_t left_ = 0;
  bool recovery_failed_ = false;
};

}  // namespace armazem::sim
