// How RecordWriter writes a batch that needs the reserve of the disk (reserve_pass.h).
#include <algorithm>
#include <fstream>
#include <thread>
#include <utility>

#include "adapters/rocksdb/write/record_writer.h"
#include "io/log.h"

namespace armazem::rocks {
namespace {

// A batch may reach this far into the reserve. So when ordinary writes are refused, the health check says so, too.
constexpr std::uint64_t overshoot_bytes_max = std::uint64_t{2} << 20;
constexpr std::chrono::minutes pause_warning_interval{1};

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

  result.refusal = refusal();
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
    ReserveRules& rules = stager_.reserve;
    const DiskSpace& disk = committer_.space().disk();
    rules.note_disk(disk.used_reserve_bytes(), disk.grown_bytes());
    const ReserveRules::Sums sums_before = rules.sums;
    ReservePass pass(committer_.space(), rules, request.batch, result, request.deadline, time_.now());
    reserve_pass_ = &pass;
    const Result<StepEnd> end = write_step(request, result);
    Result<bool> written = end ? Result<bool>(*end == StepEnd::written) : fail(end.error());
    reserve_pass_ = nullptr;
    if (!written || !*written) rules.sums = sums_before;
    report_paused_pops(pass.refused_pops());
    if (!written || *written) return written;
    admitted = pass.admitted();
    request.items = admitted;
  }
  return false;
}

Error RecordWriter::refusal() {
  Error error = committer_.space().disk().full_error();
  const ReserveRules& rules = stager_.reserve;
  const bool is_paused = rules.is_paused(time_.now());
  error.message += is_paused ? "; pops are paused, too: " : "; ";
  error.message += is_paused && !rules.is_used_up() ? "stop the producers for 5 s" : "delete keys";
  error.message += ", or make room";
  return error;
}

// The mark is only a hint for the next start, so it is not synced, and a failure is ignored.
void RecordWriter::note_pops(const Batch& batch) {
  const auto pops = [](const auto& transaction) { return transaction->reserve.pop != ReserveClaim::Pop::none; };
  if (std::ranges::none_of(batch.transactions, pops)) return;
  stager_.reserve.note_pop(time_.now());
  if (!std::exchange(has_pop_mark_, true)) std::ofstream(pop_mark_).close();
}

void RecordWriter::report_paused_pops(std::uint64_t count) {
  paused_pops_.add(count);
  if (count == 0 || time_.now() < next_pause_warning_) return;
  next_pause_warning_ = time_.now() + pause_warning_interval;
  log::warn("pops are paused, because their jobs could not return", {{"reason", refusal().message}});
}

bool RecordWriter::claim_room() {
  const LogBatch& staged = committer_.batch().operations;
  if (reserve_pass_ == nullptr) {
    const std::uint64_t bytes = copies_on_disk * (staged.bytes() + committer_.deferred_bytes());
    return bytes <= overshoot_bytes_max || committer_.space().disk().has_spare(bytes);
  }
  if (!staged.empty()) reserve_pass_->judge_size(staged.bytes());
  return !reserve_pass_->is_dropped();
}

}  // namespace armazem::rocks
