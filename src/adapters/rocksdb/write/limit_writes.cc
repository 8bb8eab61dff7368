// How RecordWriter writes a batch for which no eviction can make room (limit/eviction.h).
#include <algorithm>
#include <utility>

#include "adapters/rocksdb/write/record_writer.h"
#include "ports/limit_claim.h"

namespace armazem::rocks {

// The hand-over only returns what a pop has taken.
bool RecordWriter::only_drains(const StepRequest& request) {
  const Batch& batch = request.batch;
  return std::ranges::all_of(request.items, [&batch](std::uint32_t item) {
    if (item < batch.mutations.size()) return false;
    const Transaction& transaction = *batch.transactions[item - batch.mutations.size()];
    const auto* const claim = dynamic_cast<const LimitClaim*>(&transaction);
    return claim != nullptr ? claim->drains : transaction.reserve.sender == ReserveClaim::Sender::hand_over;
  });
}

// Nobody knows whose bytes are too many, so each item gets a step of its own. Those that are refused need no sync.
Result<BatchResult> RecordWriter::write_singly(const Batch& batch, ApplyGuard guard, Deadline deadline) {
  BatchResult result(batch);
  result.refusal = over_limit_error();
  bool has_written = false;
  for (const std::uint32_t item : step_order(batch)) {
    Result<StepEnd> end = write_step({batch, {&item, 1}, guard, deadline, false}, result);
    if (!end && has_written) end.error().code = ErrorCode::outcome_unknown;
    if (!end) return fail(std::move(end.error()));
    has_written = has_written || *end == StepEnd::written;
    if (*end == StepEnd::written) continue;
    if (*end == StepEnd::lacks_room) result.refusal = refusal();
    if (item < batch.mutations.size()) {
      result.outcomes[item] = refused_outcome();
    } else {
      result.endings[item - batch.mutations.size()] = Ending::refused;
    }
  }
  // A refusal, too, must rest on durable data.
  if (auto admitted = committer_.drained().admit_write(); !admitted && !has_written) return fail(admitted.error());
  return result;
}

}  // namespace armazem::rocks
