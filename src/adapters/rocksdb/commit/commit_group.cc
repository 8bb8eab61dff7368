#include "adapters/rocksdb/commit/commit_group.h"

#include <boost/unordered/unordered_flat_set.hpp>

#include <algorithm>
#include <array>
#include <utility>

#include "adapters/rocksdb/commit/batch_operations.h"

namespace armazem::rocks {
namespace {

struct FamilyKey {
  std::uint32_t family_id;
  std::string_view key;

  bool operator==(const FamilyKey&) const = default;
  struct Hash {
    std::size_t operator()(const FamilyKey& one) const noexcept { return TextHash()(one.key) + one.family_id; }
  };
};

}  // namespace

// A delete stages the tombstone after the removal of the record, so the last operation on either family counts.
std::optional<std::string_view> CommitGroup::find(const Engine& engine, std::string_view key) {
  for (; indexed_batches_ < batches.size(); ++indexed_batches_) {
    const std::uint32_t records = engine.records()->GetID();
    const std::uint32_t tombstones = engine.tombstones()->GetID();
    const rocksdb::WriteBatch& batch = batches[indexed_batches_]->operations;
    if (index_.empty()) index_.reserve(2 * std::size_t{batch.Count()});
    for_each_operation(batch, [&](const BatchOperation& one) {
      if (one.family_id == records || one.family_id == tombstones) index_[one.key] = one.value.value_or("");
    });
  }
  const auto found = index_.find(key);
  return found != index_.end() ? std::optional(found->second) : std::nullopt;
}

// The operations keep their order, because the hot table has one entry for a record and its tombstone.
rocksdb::WriteBatch& CommitGroup::merged(const Engine& engine, rocksdb::WriteBatch& buffer) const {
  if (batches.size() == 1) return batches.front()->operations;
  std::vector<BatchOperation> all;
  for (const auto& batch : batches) {
    for_each_operation(batch->operations, [&all](const BatchOperation& one) { all.push_back(one); });
  }
  boost::unordered_flat_set<FamilyKey, FamilyKey::Hash> seen;
  seen.reserve(all.size());
  std::size_t first_kept = all.size();
  for (std::size_t i = all.size(); i-- > 0;) {
    if (seen.insert({all[i].family_id, all[i].key}).second) all[--first_kept] = all[i];
  }
  buffer.Clear();
  for (const BatchOperation& one : std::span(all).subspan(first_kept)) {
    auto* const family = *std::ranges::find(engine.families, one.family_id, &rocksdb::ColumnFamilyHandle::GetID);
    one.value ? buffer.Put(family, one.key, *one.value) : buffer.Delete(family, one.key);
  }
  return buffer;
}

}  // namespace armazem::rocks
