// Decides which small writes may pass the large ones that wait before them.
//
// A client that has timed out writes again, and its earlier write should not overwrite that. So this rule lets no
// write pass one that declares the same key.
//
// Thread rule: one thread at a time.
#pragma once

#include <cstddef>
#include <memory>
#include <unordered_set>

#include "core/apply.h"
#include "core/transaction.h"

namespace armazem {

class PassingRule {
 public:
  explicit PassingRule(std::size_t small_bytes_max) noexcept : small_bytes_max_(small_bytes_max) {}

  // Ask in the order of the line. What may not pass is ahead of all that follow.
  [[nodiscard]] bool may_pass(const Mutation& mutation);
  [[nodiscard]] bool may_pass(const std::shared_ptr<Transaction>& transaction);
  void note_ahead(const Mutation& mutation);
  void note_ahead(const Transaction& transaction);

 private:
  [[nodiscard]] bool is_ahead(const Key& key) const;

  std::size_t small_bytes_max_;
  std::unordered_set<std::size_t> keys_ahead_;  // These are hashes, so a collision only makes a write wait.
  bool is_blocked_ = false;  // Any key may be ahead.
};

}  // namespace armazem
