// The clients of transactions: they run the errands of a plan, and keep a ledger of what they were told.
#pragma once

#include <vector>

#include "checker/ledger.h"
#include "simulation/deployment.h"

namespace armazem::sim {

class LedgerClients {
 public:
  LedgerClients(Deployment& deployment, const std::vector<Errand>& errands);

  void start();
  [[nodiscard]] bool done() const noexcept { return left_ == 0; }
  // Judges what they were told, and what the store holds now.
  [[nodiscard]] std::vector<checker::Breach> finish();

 private:
  struct Told {
    checker::Ledger::Span span;
    checker::Outcome outcome = checker::Outcome::unknown;
    Response response;
  };

  Task<void> work(std::uint32_t client);
  Task<void> perform(const Errand& errand);
  Task<Told> ask(const Errand& errand, Request request);
  Task<void> transfer(const Errand& errand);
  Task<void> audit(const Errand& errand);
  Task<void> count(const Errand& errand);
  Task<void> lock(const Errand& errand);
  Task<void> create_one_of_a_pair(const Errand& errand);
  Task<void> put(const Errand& errand);
  Task<void> edit(const Errand& errand);
  Task<Told> ask_about_elements(const Errand& errand, ElementJob::Kind kind);
  Task<void> move_elements(const Errand& errand);
  Task<void> look_at_elements(const Errand& errand);
  void judge_collections();
  // nullopt: the key has no value.
  [[nodiscard]] std::optional<std::int64_t> stored(const Key& key);

  Deployment& deployment_;
  World& world_;
  const std::vector<Errand>& errands_;
  Process home_;
  checker::Ledger ledger_;
  std::vector<checker::Breach> breaches_;  // These concern collections, which the ledger does not know.
  std::size_t left_ = errand_clients;
};

}  // namespace armazem::sim
