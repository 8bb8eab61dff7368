#include "service/passing_rule.h"

#include <algorithm>

#include "core/seeded_hash.h"

namespace armazem {
namespace {

// The line is locked while its keys are collected.
constexpr std::size_t keys_ahead_max = 16'384;

}  // namespace

bool PassingRule::may_pass(const Mutation& mutation) {
  if (is_blocked_) return false;
  if (mutation.size_bytes() <= small_bytes_max_ && !is_ahead(mutation.key)) return true;
  note_ahead(mutation);
  return false;
}

bool PassingRule::may_pass(const std::shared_ptr<Transaction>& transaction) {
  if (is_blocked_) return false;
  const bool is_small = !transaction->is_large && transaction->size_bytes() <= small_bytes_max_;
  const auto is_behind = [this](const DeclaredKey& one) { return is_ahead(one.key); };
  if (is_small && transaction->names_its_keys() && std::ranges::none_of(transaction->keys, is_behind)) return true;
  note_ahead(*transaction);
  return false;
}

void PassingRule::note_ahead(const Mutation& mutation) { keys_ahead_.insert(TextHash()(mutation.key.text())); }

void PassingRule::note_ahead(const Transaction& transaction) {
  if (keys_ahead_.size() + transaction.keys.size() > keys_ahead_max || !transaction.names_its_keys()) {
    is_blocked_ = true;
    return;
  }
  for (const DeclaredKey& one : transaction.keys) keys_ahead_.insert(TextHash()(one.key.text()));
}

bool PassingRule::is_ahead(const Key& key) const {
  return !keys_ahead_.empty() && keys_ahead_.contains(TextHash()(key.text()));
}

}  // namespace armazem
