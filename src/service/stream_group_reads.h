// Transactions that read the consumer groups of a stream, for Transactor::read. They may find any value or none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/stream_members.h"
#include "core/transaction.h"

namespace armazem {

enum class GroupLookup : std::uint8_t { found, no_key, no_stream, no_group };

// Reads the first groups, in the order of their names.
class GroupsRead final : public Transaction {
 public:
  struct Summary {
    StreamGroup group;
    std::uint64_t consumers = 0;
    std::uint64_t pending = 0;
    std::optional<std::int64_t> lag;  // See StreamProgress::lag_of.
  };

  GroupsRead(const Key& key, std::size_t groups_max) : groups_max_(groups_max) { keys.push_back({key}); }
  void run(TransactionView& view) override;

  GroupLookup lookup = GroupLookup::no_key;
  std::uint64_t count = 0;  // The stream has this many groups.
  std::vector<Summary> groups;

 private:
  const std::size_t groups_max_;
};

// Reads the pending entries of a group that follow an id.
class PendingEntriesRead final : public Transaction {
 public:
  PendingEntriesRead(const Key& key, std::string group, StreamId after, std::size_t entries_max)
      : group_(std::move(group)), after_(after), entries_max_(entries_max) {
    keys.push_back({key});
  }
  void run(TransactionView& view) override;

  GroupLookup lookup = GroupLookup::no_key;
  std::uint64_t count = 0;  // The group has this many pending entries.
  std::vector<PendingEntry> entries;
  bool has_more = false;

 private:
  const std::string group_;
  const StreamId after_;
  const std::size_t entries_max_;
};

}  // namespace armazem
