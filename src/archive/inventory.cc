#include "archive/inventory.h"

#include <algorithm>
#include <utility>

#include "archive/search.h"

namespace armazem::archive {
namespace {

constexpr std::uint64_t block_objects = Bucket::page_objects_max / 2;

void append_run(std::vector<ObjectRun>& runs, const ObjectRun& run) {
  if (runs.empty() || runs.back().last + 1 != run.first) return runs.push_back(run);
  runs.back().last = run.last;
  runs.back().bytes += run.bytes;
}

// Goes back from copy to copy. Returns the first state of the span of `head` that needs no object below `low`.
Result<ObjectHead> beginning_of_span(Bucket& bucket, ObjectHead head, std::uint64_t low) {
  const auto lacks_copy = [low](const ObjectHead& one) { return one.restore_from < low; };
  while (head.number > low) {
    const std::uint64_t number = std::min(head.restore_from, head.number - 1);
    FoundHead earlier = find_head(bucket, number);
    if (!earlier) return fail(std::move(earlier.error()));
    if (!*earlier) break;
    if (lacks_copy(**earlier)) {
      FoundHead edge = last_head_where(bucket, number, head.number, lacks_copy);
      if (edge && *edge) edge = first_head(bucket, (*edge)->number + 1, head.number);
      if (!edge) return fail(std::move(edge.error()));
      return edge->value_or(head);
    }
    head = std::move(**earlier);
  }
  return head;
}

}  // namespace

Result<void> Inventory::refresh(Bucket& bucket, std::uint64_t first, std::uint64_t last) {
  const std::uint64_t first_block = first / block_objects;
  const std::uint64_t last_block = last / block_objects;
  std::map<std::uint64_t, std::vector<ObjectRun>> found;
  for (std::uint64_t after = std::max<std::uint64_t>(first_block * block_objects, 1) - 1; after < last;) {
    const auto page = bucket.list(after, Bucket::page_objects_max);
    if (!page) return fail(page.error());
    for (const auto& [number, bytes] : *page) {
      if (bytes < bytes_min_) continue;
      if (number / block_objects <= last_block) append_run(found[number / block_objects], {number, number, bytes});
    }
    after = page->empty() ? last : page->back().number;
  }
  blocks_.erase(blocks_.lower_bound(first_block), blocks_.upper_bound(last_block));
  blocks_.merge(found);
  return {};
}

Result<void> Inventory::begin_at(Bucket& bucket, std::uint64_t oldest) {
  const std::uint64_t block = oldest / block_objects;
  blocks_.erase(blocks_.begin(), blocks_.lower_bound(block));
  return refresh(bucket, oldest, (block + 1) * block_objects - 1);
}

std::vector<ObjectRun> Inventory::runs() const {
  std::vector<ObjectRun> runs;
  for (const auto& [block, parts] : blocks_) {
    for (const ObjectRun& part : parts) append_run(runs, part);
  }
  return runs;
}

Result<std::vector<RestorableSpan>> spans_of(Bucket& bucket, const ObjectRun& run) {
  const FoundHead readable = first_head(bucket, run.first, run.last);
  if (!readable) return fail(readable.error());
  std::vector<RestorableSpan> spans;
  if (!*readable) return spans;
  const std::uint64_t low = (*readable)->number;
  for (std::uint64_t high = run.last; high >= low;) {
    const FoundHead found = last_head(bucket, low, high);
    if (!found) return fail(found.error());
    if (!*found) break;
    const ObjectHead& last = **found;
    if (last.restore_from == 0) {
      high = (last.pass_from != 0 ? last.pass_from : last.number) - 1;
      continue;
    }
    if (last.restore_from < low) break;
    Result<ObjectHead> first = beginning_of_span(bucket, last, low);
    if (!first) return fail(std::move(first.error()));
    high = first->number - 1;
    spans.push_back({std::move(*first), last});
  }
  std::ranges::reverse(spans);
  return spans;
}

}  // namespace armazem::archive
