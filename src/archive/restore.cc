#include "archive/restore.h"

#include <algorithm>
#include <string>
#include <utility>

#include "archive/chain_reader.h"
#include "archive/search.h"
#include "core/calendar.h"

namespace armazem::archive {
namespace {

constexpr std::string_view ask_the_doctor = ". 'armazem doctor --archive URL' lists the times that can be restored";

// Adds the last state before the object `obstacle` to an error that is about the archive's content.
std::unexpected<Error> with_earlier_state(Bucket& bucket, Error error, std::uint64_t obstacle) {
  if (error.code != ErrorCode::data_damaged) return fail(std::move(error));
  const std::uint64_t oldest = std::max<std::uint64_t>(oldest_number(bucket).value_or(0), 1);
  auto head = last_head(bucket, oldest, obstacle - 1).value_or(std::nullopt);
  if (head && head->restore_from == 0) head = find_head(bucket, head->last_restorable).value_or(std::nullopt);
  if (head && read_head(bucket, head->restore_from)) {
    error.message += ". The last state before it is of " + rfc3339(head->time_ms) + ": use 'armazem restore --at " +
                     object_name(head->number) + "'";
  } else {
    error.message += ask_the_doctor;
  }
  return fail(std::move(error));
}

Result<std::uint64_t> number_of_point(Bucket& bucket, const RestorePoint& point) {
  if (point.number) return *point.number;
  const Result<std::uint64_t> oldest = oldest_number(bucket);
  if (!oldest) return fail(oldest.error());
  if (*oldest == 0) return fail(ErrorCode::precondition, "the archive is empty. Check its URL");
  Result<std::uint64_t> newest = newest_number(bucket, *oldest);
  if (!newest || !point.time_ms) return newest;
  const FoundHead head = head_at_time(bucket, *oldest, *newest, *point.time_ms);
  if (!head) return fail(head.error());
  if (!*head) {
    return fail(ErrorCode::precondition,
                "the archive begins after " + rfc3339(*point.time_ms) + std::string(ask_the_doctor));
  }
  const std::uint64_t number = (*head)->number;
  if (number == *newest || (*head)->time_ms == *point.time_ms) return number;
  // If the next object cannot be read, it may be the one that was asked for.
  const Result<ObjectHead> next = read_head(bucket, number + 1);
  if (!next) return with_earlier_state(bucket, next.error(), number + 1);
  // The gap may have begun long before it was marked.
  return next->restore_from == 0 ? next->number : number;
}

}  // namespace

Result<ObjectHead> choose_state(Bucket& bucket, const RestorePoint& point) {
  const Result<std::uint64_t> number = number_of_point(bucket, point);
  if (!number) return fail(number.error());
  Result<ObjectHead> head = read_head(bucket, *number);
  if (head && head->restore_from == 0) head = bad_object(*number, "is of a time when the archive had no complete copy");
  if (!head) return with_earlier_state(bucket, std::move(head.error()), *number);
  return head;
}

Result<void> read_state(Bucket& bucket, const ObjectHead& last,
                        const std::function<Result<void>(const OpenedObject&)>& apply, std::launch launch) {
  ChainReader reader(bucket, last.restore_from, last.number, launch);
  for (std::uint64_t number = last.restore_from; !reader.has_ended(); ++number) {
    Result<OpenedObject> object = reader.next();
    if (!object) return with_earlier_state(bucket, std::move(object.error()), number);
    if (number == last.number && object->head.hash != last.hash) return bad_object(number, "was replaced meanwhile");
    if (Result<void> applied = apply(*object); !applied) return applied;
  }
  return {};
}

}  // namespace armazem::archive
