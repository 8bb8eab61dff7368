#include "adapters/rocksdb/commit/commit_group.h"

namespace armazem::rocks {

const Operation* CommitGroup::find(std::string_view key) {
  for (; indexed_batches_ < batches.size(); ++indexed_batches_) {
    batches[indexed_batches_]->operations.for_each([this](const Operation& one) {
      if (space_of(one.kind) == KeySpace::records) index_[one.key] = one;
    });
  }
  const auto found = index_.find(key);
  return found != index_.end() ? &found->second : nullptr;
}

}  // namespace armazem::rocks
