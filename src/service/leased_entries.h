// Named entries that a process keeps in the store under a lease. When the process ends or stops renewing the lease,
// another one takes the entries over and removes them (docs/design/changes.md).
//
// Each process has one internal hash for each purpose, which also holds the end of its lease. A register lists these
// hashes. The first `put` creates the hash and registers it in the same transaction, so there is nothing to acquire, and
// no entry is ever without an owner. A process without entries writes nothing.
//
// A process that is alone with its store never renews. It takes over the entries of its predecessors at its start.
//
// Thread rule: the methods that take a view from any thread, inside a transaction. The others on one executor.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "async/scope.h"
#include "collections/members.h"
#include "core/metrics.h"
#include "service/transactor.h"

namespace armazem {

// The entries of one process, while a transaction works on them. It is a value: a transaction may outlive the service.
//
// Changes take effect with TransactionView::commit.
// Texts that are returned point into the view, until the next change.
class LeaseHolder {
 public:
  LeaseHolder(std::string_view purpose, std::string name, std::chrono::milliseconds life, bool is_alone);

  // Declare it with its value. Otherwise it is opened, which costs a round trip on SQL.
  [[nodiscard]] const Key& key() const noexcept { return key_; }

  // Adds or replaces an entry.
  void put(TransactionView& view, std::string_view name, std::string_view value) const;
  // Returns how many of them there were.
  std::size_t erase(TransactionView& view, std::span<const std::string_view> names) const;
  [[nodiscard]] std::optional<std::string_view> find(TransactionView& view, std::string_view name) const;

  // These two read the entries of all processes whose lease has not ended, this one included.
  void find_everywhere(TransactionView& view, std::string_view name,
                       const std::function<void(std::string_view value)>& visit) const;
  void visit_everywhere(TransactionView& view, const std::function<void(CollectionMember)>& visit) const;

 private:
  friend class LeasedEntries;

  [[nodiscard]] Key key_of(std::string_view holder) const;
  void visit_live_hashes(TransactionView& view, const std::function<void(Members&)>& visit) const;

  Key register_key_;
  std::string name_;
  Key key_;
  std::chrono::milliseconds life_;
  bool is_alone_;
};

struct LeaseOptions {
  std::string purpose;  // It is part of the stored keys.
  std::string holder;  // No other process may ever have this name. If it is empty, a random one is drawn.
  bool is_alone = true;  // No other process uses the store.
  std::chrono::milliseconds life{30'000};
  // Gets entries whose process has gone, in the transaction that removes them. They are sorted by name, but more than
  // a thousand, or very large ones, come in several transactions in no order. It must be pure, must not commit, and must
  // own what it uses. If it is null, the entries are only removed.
  std::function<void(TransactionView&, std::span<const CollectionMember>)> take_over = nullptr;
  // Called on the executor after this process has stalled, so that another one may have taken over its entries.
  std::function<void()> on_loss = nullptr;
};

class LeasedEntries {
 public:
  // Both must outlive it.
  LeasedEntries(Transactor& transactor, const TimeSource& time, LeaseOptions options);

  [[nodiscard]] const std::shared_ptr<const LeaseHolder>& holder() const noexcept { return holder_; }

  // To be called a few times per second. It starts `look_after` when that is due.
  void tick(TaskScope& scope, MonotonicTime now);
  // Renews the lease if necessary, and takes over the entries of processes that have gone. After damage it fails, but
  // has done all that the damage allows.
  Task<Result<void>> look_after();
  // Takes over this process's own entries, at its end. If that fails, others do it when the lease has ended.
  Task<Result<void>> release(Deadline deadline);

 private:
  class Survey;
  class Renewal;
  class TakeOver;

  Task<void> run_round();
  Task<Result<void>> run_survey(Survey& survey, Deadline deadline);
  Task<Result<void>> renew();
  Task<Result<void>> take_over(std::string holder, Deadline deadline);
  [[nodiscard]] Deadline store_deadline() const noexcept;

  Transactor& transactor_;
  const TimeSource& time_;
  const LeaseOptions options_;
  const std::shared_ptr<const LeaseHolder> holder_;
  MonotonicTime next_round_ = MonotonicTime::min();
  std::optional<MonotonicTime> looked_at_;  // At this time, its own lease was last found in order or renewed.
  Counter failures_{"armazem_lease_failures_total", "Failed attempts to renew or take over the leases of processes."};
};

}  // namespace armazem
