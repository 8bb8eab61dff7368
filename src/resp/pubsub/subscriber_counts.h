// How many subscribers each channel and pattern has, in all processes. Socket.IO waits for as many replies as PUBSUB
// NUMSUB says, so the numbers of one process would not do.
//
// If the store is shared, each process copies its numbers into leased entries (service/leased_entries.h). Those of a
// process that has crashed still count until its lease ends.
//
// Thread rule: any thread, but `tick` and `release` on one executor.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "async/line.h"
#include "core/mutex.h"
#include "resp/protocol/request_parser.h"
#include "resp/pubsub/subscription_table.h"
#include "service/leased_entries.h"

namespace armazem::resp {

class SubscriberCounts {
 public:
  // `is_shared`: other processes use the same store. The references must outlive the counts.
  SubscriberCounts(Transactor& transactor, const TimeSource& time, bool is_shared);

  void add(SubscriptionKind kind, std::string_view name);
  void remove(SubscriptionKind kind, std::string_view name);
  // Stores all changes until now. Concurrent calls share their writes. If the store fails, `tick` tries again.
  Task<void> share(Deadline deadline);

  // `names` must live until the task has ended.
  Task<Result<std::vector<std::uint64_t>>> count(SubscriptionKind kind, Arguments names, Deadline deadline);
  // Returns the names that have a subscriber, in order.
  Task<Result<std::vector<std::string>>> list(SubscriptionKind kind, Deadline deadline);
  // These two do the same inside a transaction.
  [[nodiscard]] std::uint64_t count_in(TransactionView& view, SubscriptionKind kind, std::string_view name) const;
  [[nodiscard]] std::vector<std::string> list_in(TransactionView& view, SubscriptionKind kind) const;
  // Returns how many names have a subscriber in this process.
  [[nodiscard]] std::size_t names_here(SubscriptionKind kind) const;

  // Call it a few times per second.
  void tick(TaskScope& scope, MonotonicTime now);
  // Removes this process's numbers from the store, after its last subscriber has gone.
  Task<void> release(Deadline deadline);

 private:
  struct Entry {
    std::uint64_t subscribers = 0;
    bool may_be_stored = false;
  };
  struct Update;

  [[nodiscard]] bool has_changes() const;
  // Returns null if all changes up to this one are stored.
  [[nodiscard]] std::shared_ptr<Update> take_update(std::uint64_t wanted);
  void end_update(const Update& update, bool is_stored);
  void store_all_again();
  Task<void> share_in_background();
  Task<Result<void>> read_from_store(Transaction& reading, Deadline deadline);
  [[nodiscard]] std::uint64_t count_here(const std::string& field) const;
  [[nodiscard]] std::vector<std::string> list_here(SubscriptionKind kind) const;

  Transactor& transactor_;
  std::optional<LeasedEntries> leased_;  // It is empty unless the store is shared.
  Line writer_{1};
  bool is_sharing_in_background_ = false;
  mutable Mutex mutex_;
  // A field is a letter for the kind, and the name.
  std::map<std::string, Entry> entries_ GUARDED_BY(mutex_);
  std::array<std::size_t, subscription_kinds> names_here_ GUARDED_BY(mutex_){};
  std::set<std::string> changed_ GUARDED_BY(mutex_);
  std::set<std::string> failed_ GUARDED_BY(mutex_);  // These fields were in the last write, which has failed.
  std::uint64_t changes_ GUARDED_BY(mutex_) = 0;
  std::uint64_t stored_changes_ GUARDED_BY(mutex_) = 0;
  bool has_written_ GUARDED_BY(mutex_) = false;
};

}  // namespace armazem::resp
