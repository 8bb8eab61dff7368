#include "simulation/job_ledger.h"

#include <algorithm>

#include "collections/list.h"

namespace armazem::sim {
namespace {

class QueueAudit final : public Transaction {
 public:
  explicit QueueAudit(const std::vector<Key>& queues) {
    for (const Key& queue : queues) keys.push_back({queue});
  }

  void run(TransactionView& view) override {
    jobs.clear();
    filled.clear();
    for (std::size_t i = 0; i < keys.size(); ++i) {
      List queue(view, i);
      if (queue.empty()) continue;
      filled.insert(keys[i].key);
      for (const CollectionMember& job : queue.read({0, queue.size()})) jobs.emplace(job.name);
    }
  }

  std::multiset<std::string> jobs;
  std::set<Key> filled;
};

}  // namespace

std::optional<checker::Breach> JobLedger::look(StoreServer& store) {
  QueueAudit audit(queues);
  if (store.read(audit, limits::transaction_bytes_max) != Ending::done) breach = {"damage", "a queue cannot be read"};
  if (store.fault_of_pages) breach = {"pages", *store.fault_of_pages};

  // A server that has crashed may have sent a job that returns to its queue.
  std::multiset<std::string> copies = audit.jobs;
  for (const auto& [job, server] : delivered) {
    if (server->alive()) copies.insert(job);
  }
  if (const auto twice = std::ranges::adjacent_find(copies); twice != copies.end()) {
    breach = {"job-repeated", "job " + *twice + " is there twice, although no crash has repeated it"};
  }
  if (breach) return breach;

  for (const std::string& job : acknowledged) {
    if (audit.jobs.contains(job) || delivered.contains(job)) continue;
    return checker::Breach{"job-lost", "job " + job + " was acknowledged, but is neither delivered nor in its queue"};
  }
  const auto is_filled = [&audit](const Key& queue) { return audit.filled.contains(queue); };
  for (const Wait& wait : waits) {
    if (!wait.server->alive() || std::ranges::none_of(wait.queues, is_filled)) continue;
    return checker::Breach{"wake-up-lost", "a worker of " + wait.server->name() + " sleeps beside a job"};
  }
  return std::nullopt;
}

}  // namespace armazem::sim
