#include "archive/verification.h"

#include <algorithm>
#include <utility>

#include "archive/chain_reader.h"
#include "archive/search.h"

namespace armazem::archive {
namespace {

void add_span(Verification& found, const Verification::Span& span) {
  if (!found.spans.empty() && found.spans.back().last.number + 1 == span.first.number) {
    found.spans.back().last = span.last;
  } else {
    found.spans.push_back(span);
  }
}

void add_damage(Verification& found, const std::string& damage) {
  constexpr std::size_t reported_max = 10;
  if (found.damage.size() < reported_max && std::ranges::count(found.damage, damage) == 0)
    found.damage.push_back(damage);
}

// Reads from `first` until `last` or the first damage. Returns the number at which it has stopped.
Result<std::uint64_t> read_intact(Bucket& bucket, std::uint64_t first, std::uint64_t last,
                                  const std::function<bool()>& goes_on, Verification& found) {
  ChainReader reader(bucket, first, last);
  for (std::uint64_t number = first; number <= last; ++number) {
    found.is_complete = goes_on();
    if (!found.is_complete) break;
    const Result<OpenedObject> object = reader.next();
    if (!object && object.error().code != ErrorCode::data_damaged) return fail(object.error());
    if (!object) {
      const bool was_pruned = bucket.first_after(0).value_or(std::nullopt) > number;
      was_pruned ? found.spans.clear() : add_damage(found, object.error().message);
      return number;
    }
    if (object->head.restore_from >= first) add_span(found, {object->head, object->head});
  }
  return last;
}

Result<Verification> read_range(Bucket& bucket, std::uint64_t first, std::uint64_t last,
                                const std::function<bool()>& goes_on) {
  Verification found;
  while (first <= last) {
    const Result<std::uint64_t> end = read_intact(bucket, first, last, goes_on, found);
    const auto next = end ? bucket.first_after(*end) : fail(end.error());
    if (!next) return fail(next.error());
    first = next->value_or(last + 1);
  }
  return found;
}

}  // namespace

Result<Verification> verify(Bucket& bucket, const std::function<bool()>& goes_on) {
  const Result<std::uint64_t> newest = newest_number(bucket);
  if (!newest) return fail(newest.error());
  if (*newest == 0) return Verification();
  FoundHead end = last_head(bucket, 1, *newest);
  if (end && *end && (*end)->restore_from == 0) end = find_head(bucket, (*end)->last_restorable);
  if (!end) return fail(end.error());
  const std::uint64_t copy_from = *end ? (*end)->restore_from : *newest;
  Result<Verification> recent = read_range(bucket, copy_from, *newest, [] { return true; });
  if (!recent) return recent;

  // The objects of the newest pass also end states of the pass before it.
  const auto oldest = bucket.first_after(0);
  if (!oldest) return fail(oldest.error());
  const std::uint64_t older_until = recent->spans.empty() ? *newest : recent->spans.front().first.number - 1;
  Result<Verification> all = read_range(bucket, oldest->value_or(copy_from), older_until, goes_on);
  if (!all) return all;
  for (const Verification::Span& span : recent->spans) add_span(*all, span);
  for (const std::string& damage : recent->damage) add_damage(*all, damage);
  if (*oldest > copy_from) add_damage(*all, bad_object(copy_from, "is missing").value().message);
  all->newest = *newest;
  return all;
}

}  // namespace armazem::archive
