// Transactions that read a collection on one snapshot, for Transactor::read. A head and its pages must never come from
// two moments, so they read the key again, and may find any value or none.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "collections/member_walk.h"
#include "core/transaction.h"

namespace armazem {

// Reads a key's value, with the flat form in place of a head.
class AssemblingRead final : public Transaction {
 public:
  AssemblingRead(const Key& key, std::size_t value_bytes_max) : value_bytes_max_(value_bytes_max) {
    keys.push_back({key});
  }
  void run(TransactionView& view) override;

  // It is live, and has no history. It has the head if the flat form is larger than `value_bytes_max`.
  std::optional<Record> record;

 private:
  const std::size_t value_bytes_max_;
};

// Reads some members of a collection.
class MembersRead final : public Transaction {
 public:
  MembersRead(const Key& key, const WalkRequest& request) : request_(request) { keys.push_back({key}); }
  void run(TransactionView& view) override;

  std::optional<Record> record;  // It is live, and has no history. Its bytes are left out if `found` is set.
  std::optional<WalkedMembers> found;  // It is set if the value is a collection. The members point into this object.

 private:
  const WalkRequest request_;
  std::string texts_;
};

}  // namespace armazem
