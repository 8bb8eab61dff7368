// How RecordWriter writes a batch that needs the reserve of the disk (reserve_pass.h).
#include <algorithm>
#include <thread>
#include <utility>

#include "adapters/rocksdb/write/record_writer.h"

namespace armazem::rocks {
namespace {

// A batch may reach this far into the reserve. So when ordinary writes are refused, the health check says so, too.
constexpr std::uint64_t overdraft_bytes_max = std::uint64_t{2} << 20;

}  // namespace

// A put never gets the reserve. The deletes have their own step, because they cannot be postponed.
Result<BatchResult> RecordWriter::write_in_reserve(const Batch& batch, ApplyGuard guard, Deadline deadline) {
  // A refusal, too, must rest on durable data and on the real free space.
  if (auto admitted = committer_.drained().admit_write(); !admitted) return fail(std::move(admitted.error()));
  BatchResult result(batch);
  std::ranges::fill(result.outcomes, refused_outcome());
  std::vector<std::uint32_t> deletes;
  std::vector<std::uint32_t> transactions;
  for (const std::uint32_t item : step_order(batch)) {
    if (item >= batch.mutations.size()) {
      transactions.push_back(item);
    } else if (batch.mutations[item].kind != Mutation::Kind::put) {
      deletes.push_back(item);
    }
  }
  const Result<bool> has_deleted = write_admitted({batch, deletes, guard, deadline}, result);
  if (!has_deleted) return fail(has_deleted.error());
  Result<bool> has_written = write_admitted({batch, transactions, guard, deadline}, result);
  if (!has_written && *has_deleted) has_written.error().code = ErrorCode::outcome_unknown;
  if (!has_written) return fail(std::move(has_written.error()));

  result.refusal = committer_.space().disk().full_error();
  if (*has_deleted || *has_written) return result;
  const auto all_are = [&result](Ending ending) {
    return std::ranges::count(result.endings, ending) == std::ssize(result.endings);
  };
  if (all_are(Ending::refused)) return fail(*result.refusal);
  if (all_are(Ending::postponed)) std::this_thread::sleep_for(WriteSpace::room_poll);  // They return at once.
  return result;
}

Result<bool> RecordWriter::write_admitted(StepRequest request, BatchResult& result) {
  std::vector<std::uint32_t> admitted;
  while (!request.items.empty()) {
    ReservePass pass(committer_.space(), stager_.reserve, request.batch, result, request.deadline);
    reserve_pass_ = &pass;
    Result<bool> written = write_step(request, result);
    reserve_pass_ = nullptr;
    if (!written || *written) return written;
    admitted = pass.admitted();
    request.items = admitted;
  }
  return false;
}

bool RecordWriter::claim_room() {
  const rocksdb::WriteBatch& staged = committer_.batch().operations;
  if (reserve_pass_ == nullptr) {
    const std::uint64_t bytes = copies_on_disk * (staged.GetDataSize() + committer_.deferred_bytes());
    return bytes <= overdraft_bytes_max || committer_.space().disk().has_spare(bytes);
  }
  if (staged.Count() > 0) reserve_pass_->judge_size(staged.GetDataSize());
  if (!reserve_pass_->is_dropped()) stager_.reserve = reserve_pass_->rules();
  return !reserve_pass_->is_dropped();
}

}  // namespace armazem::rocks
