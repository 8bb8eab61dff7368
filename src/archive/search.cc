#include "archive/search.h"

#include <algorithm>
#include <utility>

namespace armazem::archive {
namespace {

constexpr std::string_view oldest_note = "armazem-oldest";
constexpr int single_steps_max = 8;

}  // namespace

Result<ObjectHead> read_head(Bucket& bucket, std::uint64_t number) {
  const auto bytes = bucket.read(number, head_bytes_max);
  if (!bytes) return fail(bytes.error());
  if (!*bytes) return bad_object(number, "is missing");
  return parse_head(number, **bytes);
}

FoundHead find_head(Bucket& bucket, std::uint64_t number) {
  Result<ObjectHead> head = read_head(bucket, number);
  if (head) return std::move(*head);
  if (head.error().code == ErrorCode::data_damaged) return std::nullopt;
  return fail(std::move(head.error()));
}

// The note is only a hint. It may be left of an earlier chain, or the operator may have brought objects back.
Result<std::uint64_t> oldest_number(Bucket& bucket) {
  const std::uint64_t noted = object_number(bucket.read_note(oldest_note).value_or("")).value_or(0);
  if (noted > 1) {
    const auto found = bucket.first_after(noted - 2);
    if (!found) return fail(found.error());
    if (*found >= noted) return **found;
  }
  const auto found = bucket.first_after(0);
  if (!found) return fail(found.error());
  return found->value_or(0);
}

Result<void> note_oldest_number(Bucket& bucket, std::uint64_t number) {
  const Result<bool> written = bucket.write_note(oldest_note, object_name(number));
  return written ? Result<void>() : fail(written.error());
}

// The step doubles until it finds nothing, and is halved from then on.
Result<std::uint64_t> newest_number(Bucket& bucket, std::uint64_t above) {
  Result<std::uint64_t> known = above != 0 ? Result<std::uint64_t>(above) : oldest_number(bucket);
  if (!known || *known == 0) return known;
  std::uint64_t newest = *known;
  bool grows = true;
  for (std::uint64_t step = 1; step > 0; step = grows ? 2 * step : step / 2) {
    const auto found = bucket.first_after(std::min(newest + step - 1, object_number_max));
    if (!found) return fail(found.error());
    newest = found->value_or(newest);
    grows = grows && found->has_value();
  }
  return newest;
}

// Days of objects may be in cold storage. So the steps grow, and begin again when one has reached a readable object.
FoundHead first_head(Bucket& bucket, std::uint64_t low, std::uint64_t high) {
  std::uint64_t skipped = 0;
  for (int misses = 0; low <= high;) {
    const std::uint64_t number = std::min(low + skipped, high);
    FoundHead head = find_head(bucket, number);
    if (!head || (*head && number == low)) return head;
    if (*head) {
      high = number;
      skipped = 0;
      continue;
    }
    const auto next = bucket.first_after(number);
    if (!next) return fail(next.error());
    low = next->value_or(high + 1);
    if (++misses > single_steps_max) skipped = 2 * skipped + 1;
  }
  return std::nullopt;
}

FoundHead last_head(Bucket& bucket, std::uint64_t low, std::uint64_t high) {
  if (low > high) return std::nullopt;
  FoundHead head = find_head(bucket, high);
  if (!head || *head) return head;
  return last_head_where(bucket, low, high, [](const ObjectHead&) { return true; });
}

FoundHead last_head_where(Bucket& bucket, std::uint64_t low, std::uint64_t high,
                          const std::function<bool(const ObjectHead&)>& holds) {
  std::optional<ObjectHead> last;
  while (low <= high) {
    const std::uint64_t middle = low + (high - low) / 2;
    FoundHead head = first_head(bucket, middle, high);
    if (!head) return head;
    if (*head && holds(**head)) {
      last = std::move(*head);
      low = last->number + 1;
    } else {
      high = middle - 1;
    }
  }
  return last;
}

// Times are in order only between two jumps of the clock. A long stop looks like a jump, so a time may also lie in none
// of these spans. Then the closest end before it counts.
FoundHead head_at_time(Bucket& bucket, std::uint64_t low, std::uint64_t high, std::uint64_t time_ms) {
  const auto is_not_later = [time_ms](const ObjectHead& head) { return head.time_ms <= time_ms; };
  std::optional<ObjectHead> latest;
  std::optional<ObjectHead> closest;
  while (true) {
    FoundHead found = last_head(bucket, low, high);
    if (!found) return found;
    if (!*found) return latest ? latest : closest;
    const ObjectHead& end = **found;
    if (end.time_ms >= time_ms) {
      FoundHead inside = last_head_where(bucket, std::max(low, end.clock_from), end.number, is_not_later);
      if (!inside) return inside;
      if (*inside && (*inside)->occasion == Occasion::mark && (*inside)->time_ms == time_ms) return inside;
      if (!latest) latest = std::move(*inside);
    } else if (!closest || end.time_ms > closest->time_ms) {
      closest = end;
    }
    high = end.clock_from - 1;
  }
}

}  // namespace armazem::archive
