#include "archive/auditor.h"

#include <algorithm>

#include "archive/search.h"

namespace armazem::archive {
namespace {

constexpr std::chrono::minutes state_list_interval{30};
constexpr std::chrono::days whole_list_interval{1};

// Returns the highest number up to `last` that no run has, or 0.
std::uint64_t last_hole(const std::vector<ObjectRun>& runs, std::uint64_t last) {
  const auto run = std::ranges::lower_bound(runs, last, {}, &ObjectRun::last);
  return run != runs.end() && run->first <= last ? run->first - 1 : last;
}

}  // namespace

Result<void> Auditor::step() {
  const MonotonicTime now = time_.now();
  if (now >= next_list_of_state_ && outbox_.state().sent.follows_changes()) {
    if (Result<void> checked = check_newest_state(); !checked) return checked;
    next_list_of_state_ = now + state_list_interval;
  } else if (Result<void> checked = check_new_objects(); !checked) {
    return checked;
  }

  if (Result<void> updated = update_inventory(); !updated) return updated;
  std::uint64_t bytes = 0;
  for (const ObjectRun& run : inventory_.runs()) bytes += run.bytes;
  bytes_ = bytes;
  return knows_oldest_time_ ? Result<void>() : find_oldest_time();
}

Result<void> Auditor::check_new_objects() { return check_from(listed_until_ + 1); }

Result<void> Auditor::check_newest_state() {
  const ObjectHead sent = outbox_.state().sent;
  if (!sent.follows_changes()) return {};
  return check_from(std::min(sent.restore_from != 0 ? sent.restore_from : sent.pass_from, listed_until_ + 1));
}

Result<void> Auditor::check_from(std::uint64_t first) {
  const ObjectHead sent = outbox_.state().sent;
  if (first > sent.number) return {};
  if (Result<void> listed = inventory_.refresh(bucket_, first, sent.number); !listed) return listed;
  const std::vector<ObjectRun> runs = inventory_.runs();
  for (auto hole = last_hole(runs, sent.number); hole >= first && sent.needs(hole); hole = last_hole(runs, hole - 1)) {
    // The lists of some storage lag behind its objects.
    const FoundHead head = find_head(bucket_, hole);
    if (!head) return fail(head.error());
    if (*head) continue;
    outbox_.note_lost(hole);
    break;
  }
  listed_until_ = sent.number;
  return {};
}

Result<void> Auditor::update_inventory() {
  const std::uint64_t prunings = prunings_;
  const std::uint64_t lost = outbox_.state().lost;
  const bool lists_all = time_.now() >= next_list_of_all_ || lost != known_lost_;
  if (!lists_all && prunings == known_prunings_) return {};
  const Result<std::uint64_t> oldest = oldest_number(bucket_);
  if (!oldest) return fail(oldest.error());
  Result<void> listed = inventory_.begin_at(bucket_, *oldest);
  if (listed && lists_all) listed = inventory_.refresh(bucket_, *oldest, std::max(*oldest, listed_until_));
  if (!listed) return listed;
  if (lists_all) next_list_of_all_ = time_.now() + whole_list_interval;
  known_prunings_ = prunings;
  known_lost_ = lost;
  knows_oldest_time_ = false;
  return {};
}

Result<void> Auditor::find_oldest_time() {
  for (const ObjectRun& run : inventory_.runs()) {
    const auto spans = spans_of(bucket_, run);
    if (!spans) return fail(spans.error());
    if (spans->empty()) continue;
    oldest_ms_ = spans->front().first.time_ms;
    knows_oldest_time_ = true;
    return {};
  }
  oldest_ms_ = 0;
  return {};
}

}  // namespace armazem::archive
