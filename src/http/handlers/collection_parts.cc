#include "http/handlers/collection_parts.h"

#include "core/text.h"
#include "http/handlers/collections.h"
#include "http/server/no_room.h"
#include "service/collection_reads.h"

namespace armazem::http {
namespace {

constexpr std::size_t part_bytes = std::size_t{256} << 10;
// For each byte of its members, a snapshot holds that byte, up to one of CollectionMember, and up to two of pages. The
// lines later take the place of the pages.
constexpr std::size_t held_per_snapshot_byte = 4;
// What it holds then fits a client's part of the memory budget.
constexpr std::size_t snapshot_bytes_max = std::size_t{16} << 20;

}  // namespace

// Returns the bytes of members that the next snapshot may have.
std::size_t CollectionParts::reserve_room() {
  std::size_t bytes = snapshot_bytes_max;
  for (; bytes > part_bytes; bytes /= 2) {
    const std::size_t held = held_per_snapshot_byte * bytes;
    std::optional<Problem> refusal = count_answer(request_, held);
    if (!refusal) break;
    if (held <= request_.answer_permit->limit()) no_room_ = std::move(refusal);
  }
  return bytes;
}

Task<std::optional<Problem>> CollectionParts::append_next(std::string& out) {
  const std::size_t bytes = reserve_room();
  const std::size_t members = bytes / sizeof(CollectionMember);
  MembersRead read(key_, {cursor_, Direction::forward, members, bytes, 2 * bytes});
  read.is_large = true;
  const Deadline deadline = Deadline::after(MonotonicClock::now(), services_.store_timeout);
  const std::size_t loaded_bytes_max = 2 * (bytes + services_.transactor->bytes_max());
  const Result<Transactor::Done> done =
      co_await read_in_turn(services_, request_, read, members, loaded_bytes_max, deadline, moment_);
  if (!done) co_return problem_of(done.error());
  if (*done != Transactor::Done::yes) co_return Problem{"internal", "a member is much larger than --value-max allows"};
  if (parts_ > 0 && (!read.record || read.record->version != version_)) {
    if (no_room_) co_return no_room_;  // It may fit one snapshot later.
    co_return Problem{"precondition-failed", "the collection " + json_string(key_.text()) +
                                                 " is too large for one snapshot, and has changed while it was read; "
                                                 "pause its writers, or make a backup"};
  }
  if (!read.record) {
    state_ = State::deleted;
  } else if (read.found) {
    version_ = read.record->version;
    co_await append_parts(out, std::move(*read.record), *read.found);
  } else {
    state_ = State::complete;
    out.push_back('{');
    append_entry_members(out, key_.text(), *read.record, read.record->value.bytes.size(), EntryValue::base64);
    out.append("}\n");
  }
  if (request_.answer_permit != nullptr) request_.answer_permit->release();  // Usually far less was needed.
  co_return count_answer(request_, out.size());
}

Task<void> CollectionParts::append_parts(std::string& out, Record record, const WalkedMembers& found) {
  const Shape shape = shape_of(record.value.content_type);
  for (auto first = found.members.begin(); first != found.members.end();) {
    auto end = first + 1;
    for (std::size_t bytes = flat_size_of(*first, shape); end != found.members.end(); ++end) {
      bytes += flat_size_of(*end, shape);
      if (bytes > part_bytes) break;
    }
    record.value = encode_walked(Collection(first, end), shape);
    first = end;
    out.push_back('{');
    append_entry_members(out, key_.text(), record, record.value.bytes.size(), EntryValue::base64);
    out.append(",\"part\":").append(std::to_string(parts_++));
    out.append(end == found.members.end() && !found.next ? ",\"last\":true}\n" : "}\n");
    co_await others_first(request_.turn);
  }
  cursor_ = found.next.value_or(0);
  if (!found.next) state_ = State::complete;
}

}  // namespace armazem::http
