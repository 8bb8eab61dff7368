// How RecordWriter writes a batch that needs the reserve of the disk (reserve_rules.h).
//
// What a transaction does is known only after it has run. So each gets a step of its own, which is dropped if it is refused.
#include <algorithm>
#include <utility>

#include "adapters/rocksdb/record_writer.h"
#include "collections/any_shape.h"
#include "core/stamps.h"

namespace armazem::rocks {
namespace {

// Each step has its own sync. After this time, the remaining transactions wait for the next batch.
constexpr std::chrono::milliseconds reserve_batch_time{20};
// A batch may reach this far into the reserve. So when ordinary writes are refused, the health check says so, too.
constexpr std::uint64_t overdraft_bytes_max = std::uint64_t{2} << 20;
// A blocking pop keeps a copy of its job, and adds at most this much to it.
constexpr std::int64_t hand_over_bytes_max = 4096;
// Other writes leave the room that the jobs that are out need, and that for handing out one of this size.
constexpr std::uint64_t next_job_bytes = std::uint64_t{2} << 20;
// Workers need small writes, such as locks and the pending entries of streams. These leave only a quarter of that room.
constexpr std::int64_t lock_or_claim_bytes_max = 8192;

void set_ending(BatchResult& result, std::uint32_t item, Ending ending) {
  result.endings[item - result.outcomes.size()] = ending;
}

void refuse_item(BatchResult& result, std::uint32_t item) {
  if (item >= result.outcomes.size()) return set_ending(result, item, Ending::refused);
  result.outcomes[item] = {Verdict::refused, {}, {}, {}, false};
}

JobTransaction* job_transaction_at(const Batch& batch, std::uint32_t item) {
  if (item < batch.mutations.size()) return nullptr;
  return dynamic_cast<JobTransaction*>(batch.transactions[item - batch.mutations.size()].get());
}

}  // namespace

Result<BatchResult> RecordWriter::write_in_reserve(const Batch& batch, ApplyGuard guard, Deadline deadline) {
  BatchResult result(batch);
  const MonotonicTime stop = time_.now() + reserve_batch_time;
  std::vector<std::uint32_t> items;
  std::size_t deletes = 0;
  for (const std::uint32_t item : step_order(batch)) {
    refuse_item(result, item);
    const bool is_mutation = item < batch.mutations.size();
    if (is_mutation && batch.mutations[item].kind == Mutation::Kind::put) continue;
    items.push_back(item);
    deletes += is_mutation ? 1 : 0;
  }

  bool refuses_all = true;
  std::span<const std::uint32_t> rest = items;
  for (std::size_t count = std::max<std::size_t>(deletes, 1); !rest.empty(); count = 1) {
    Result<bool> written = write_step({batch, rest.first(count), guard, deadline, true}, result);
    if (!written && !refuses_all) written.error().code = ErrorCode::outcome_unknown;
    if (!written) return fail(std::move(written.error()));
    for (std::size_t i = 0; !*written && i < count; ++i) refuse_item(result, rest[i]);
    refuses_all = refuses_all && !*written;
    rest = rest.subspan(count);
    if (time_.now() >= stop) break;
  }
  if (refuses_all && rest.empty()) return fail(database_.disk().full_error());
  for (const std::uint32_t item : rest) set_ending(result, item, Ending::postponed);
  result.refusal = database_.disk().full_error();
  return result;
}

// The batch is written twice, to the log and to tables.
bool RecordWriter::claim_room(Workspace& workspace, const StepRequest& request) {
  std::uint64_t bytes = 2 * batch_.GetDataSize();
  if (!uses_reserve_) return bytes <= overdraft_bytes_max || database_.disk().has_spare(bytes);
  if (batch_.Count() == 0) return true;
  reserve_.limit_growth(database_.disk().used_reserve_bytes());
  const Footprint footprint = footprint_of(workspace);
  JobTransaction* const job = job_transaction_at(request.batch, request.items.front());
  if (job != nullptr && job->taking.bytes > 0 && !job->taking.is_certain) job->taking.taken = footprint.taken();
  PutsBack puts_back = job != nullptr ? job->puts_back : PutsBack::no;
  if (job != nullptr && job->taking.hands_out()) {
    if (!reserve_.admits_handing_out()) return false;
    bytes += reserve_.room_to_put_back(job->taking.bytes);
    if (footprint.growth() <= hand_over_bytes_max) puts_back = PutsBack::yes;
  } else if (puts_back != PutsBack::yes && footprint.growth() > 0 && footprint.kind() != Footprint::Kind::removal) {
    bytes += reserve_.room_to_put_back(next_job_bytes) / (footprint.growth() <= lock_or_claim_bytes_max ? 4 : 1);
  }
  if (!reserve_.admits(footprint, puts_back) || !database_.wait_for_room(bytes, request.deadline)) return false;
  reserve_.charge(footprint);
  return true;
}

std::optional<ValueOutline> RecordWriter::outline_of(const Record& record, std::string_view bytes) {
  if (record.tombstone) return std::nullopt;
  const Value& value = record.value;
  return ValueOutline{shape_of(value.content_type), count_of_members(bytes, value.content_type, value.form).value_or(0),
                      record.expires_at_ms.has_value(), stamps::is_edit(record.version.op())};
}

Footprint RecordWriter::footprint_of(Workspace& workspace) {
  Footprint footprint;
  workspace.for_each_slot([&](const Slot& slot) {
    if (!slot.changed || !slot.record) return;
    const std::string& key = slot.key->text();
    const Before& before = before_[slot.index];
    const std::optional<ValueOutline> after = outline_of(*slot.record, slot.bytes());
    footprint.add_bytes(before.outline ? key.size() + before.value_bytes : 0,
                        after ? key.size() + slot.bytes().size() : 0);
    if (!Key::is_internal(key)) footprint.add_key(before.outline, after);
  });
  workspace.for_each_page([&](const PageSlot& page) {
    if (page.fate == PageSlot::Fate::dropped) return;  // The sweep counts it.
    const bool stays = page.fate == PageSlot::Fate::stays;
    if (page.changed || !stays) footprint.add_bytes(page_bytes_before_[page.name], stays ? page.bytes.size() : 0);
  });
  return footprint;
}

}  // namespace armazem::rocks
