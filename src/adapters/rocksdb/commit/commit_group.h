// The staged batches that share one synced write, and its ticket.
//
// Thread rule: the strand adds batches until the committer's thread takes the group. From then on, that thread writes
// them and delivers the events, while the strand may still call `find`.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>

#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "adapters/rocksdb/commit/staged_batch.h"
#include "core/commit_ticket.h"
#include "core/seeded_hash.h"

namespace armazem::rocks {

class CommitGroup {
 public:
  // Returns the last operation on the key's record, tombstone or page, or null. It is valid until the next call.
  [[nodiscard]] const Operation* find(std::string_view key);

  std::vector<std::unique_ptr<StagedBatch>> batches;
  std::size_t bytes = 0;
  CommitTicket ticket;
  std::optional<Error> failure;  // A write of it has failed, so the log may have it.

 private:
  // Only `find` fills the index, so blind writes pay nothing for it.
  boost::unordered_flat_map<std::string_view, Operation, TextHash> index_;
  std::size_t indexed_batches_ = 0;
};

}  // namespace armazem::rocks
