#include "archive/verification.h"

#include <algorithm>
#include <map>
#include <utility>

#include "archive/chain_reader.h"
#include "archive/search.h"

namespace armazem::archive {
namespace {

using Damage = std::map<std::uint64_t, std::string>;

// Reads the objects of `run` while `goes_on` returns true. Returns whether it has read all.
Result<bool> read_run(Bucket& bucket, const ObjectRun& run, const std::function<bool()>& goes_on, std::launch launch,
                      Damage& damage) {
  std::optional<ChainReader> reader;
  for (std::uint64_t number = run.first; number <= run.last; ++number) {
    if (!goes_on()) return false;
    if (!reader) reader.emplace(bucket, number, run.last, launch);
    const Result<OpenedObject> object = reader->next();
    if (object) continue;
    if (object.error().code != ErrorCode::data_damaged) return fail(object.error());
    damage[number] = object.error().message;
  }
  return true;
}

std::string missing_text(std::uint64_t first, std::uint64_t last) {
  if (first == last) return bad_object(first, "is missing").error().message;
  return "objects " + object_name(first) + " to " + object_name(last) + " are missing";
}

// Names the holes and the damage from `oldest` on. Returns the runs that lie between them.
std::vector<ObjectRun> intact_runs(const std::vector<ObjectRun>& runs, const Damage& damage, std::uint64_t oldest,
                                   Verification& found) {
  std::vector<ObjectRun> intact;
  std::uint64_t next = oldest;
  for (const ObjectRun& run : runs) {
    if (run.last < next) continue;
    if (run.first > next) found.damage.push_back(missing_text(next, run.first - 1));
    next = std::max(next, run.first);
    for (auto bad = damage.lower_bound(next); bad != damage.end() && bad->first <= run.last;
         bad = damage.lower_bound(next)) {
      if (bad->first > next) intact.push_back({next, bad->first - 1});
      next = bad->first + 1;
      while (damage.contains(next)) ++next;
      const std::string more = next > bad->first + 1 ? ". The damage reaches to " + object_name(next - 1) : "";
      found.damage.push_back(bad->second + more);
    }
    if (next <= run.last) intact.push_back({next, run.last});
    next = run.last + 1;
  }
  return intact;
}

// Pruning leaves a state that is as old as the retention. A first span that begins later must follow a gap, or begin
// with the oldest object's copy.
bool lacks_beginning(Bucket& bucket, const Verification& found, std::uint64_t oldest) {
  if (found.spans.empty()) return false;
  const ObjectHead& first = found.spans.front().first;
  const ObjectHead& last = found.spans.back().last;
  if (first.restore_from == oldest || first.age_ms + last.keep_ms <= last.age_ms + silence_ms_max) return false;
  const std::uint64_t needed = read_head(bucket, first.number - 1).value_or(ObjectHead()).restore_from;
  return needed != 0 && needed < oldest;
}

// Returns the first object that the last state which can be restored needs.
Result<std::uint64_t> newest_copy(Bucket& bucket, std::uint64_t oldest, std::uint64_t newest) {
  FoundHead end = last_head(bucket, oldest, newest);
  if (end && *end && (*end)->restore_from == 0) end = find_head(bucket, (*end)->last_restorable);
  if (!end) return fail(end.error());
  return *end ? (*end)->restore_from : newest;
}

}  // namespace

Result<Verification> verify(Bucket& bucket, const std::function<bool()>& goes_on, std::launch launch) {
  Result<std::uint64_t> oldest = oldest_number(bucket);
  if (!oldest) return fail(oldest.error());
  Inventory inventory;
  if (Result<void> listed = inventory.refresh(bucket, *oldest, object_number_max); !listed) return fail(listed.error());
  const std::vector<ObjectRun> runs = inventory.runs();
  Verification found;
  if (runs.empty()) return found;
  found.newest = runs.back().last;
  const Result<std::uint64_t> copy_from = newest_copy(bucket, runs.front().first, found.newest);
  if (!copy_from) return fail(copy_from.error());

  Damage damage;
  for (const ObjectRun& run : runs) {
    found.bytes += run.bytes;
    const auto read =
        read_run(bucket, {std::max(run.first, *copy_from), run.last}, [] { return true; }, launch, damage);
    if (!read) return fail(read.error());
  }
  for (const ObjectRun& run : runs) {
    const auto read = read_run(bucket, {run.first, std::min(run.last, *copy_from - 1)}, goes_on, launch, damage);
    if (!read) return fail(read.error());
    found.is_complete = found.is_complete && *read;
  }

  oldest = oldest_number(bucket);  // What was pruned meanwhile is no damage.
  if (!oldest) return fail(oldest.error());
  for (const ObjectRun& run : intact_runs(runs, damage, std::min(*oldest, *copy_from), found)) {
    const auto spans = spans_of(bucket, run);
    if (!spans) return fail(spans.error());
    found.spans.insert(found.spans.end(), spans->begin(), spans->end());
  }
  if (lacks_beginning(bucket, found, *oldest)) {
    found.damage.push_back("objects before " + object_name(*oldest) +
                           " are missing, although the retention needs them");
  }
  return found;
}

}  // namespace armazem::archive
