#include "http/handlers/collection_parts.h"

#include "core/text.h"
#include "http/server/no_room.h"
#include "service/collection_reads.h"

namespace armazem::http {
namespace {

constexpr std::size_t part_bytes = std::size_t{256} << 10;
// In base64 this fits a client's part of the default --answer-bytes.
constexpr std::size_t snapshot_bytes_max = std::size_t{32} << 20;
// A member takes 32 bytes of memory besides its texts.
constexpr std::size_t snapshot_bytes_per_member = 16;

}  // namespace

// Returns the bytes of members that the next snapshot may have.
std::size_t CollectionParts::reserve_room() const {
  std::size_t bytes = snapshot_bytes_max;
  while (bytes > part_bytes && count_answer(request_, bytes + bytes / 2)) bytes /= 2;
  return bytes;
}

Task<std::optional<Problem>> CollectionParts::append_next(std::string& out) {
  const std::size_t bytes = reserve_room();
  MembersRead read(key_, {cursor_, Direction::forward, bytes / snapshot_bytes_per_member, bytes, 2 * bytes});
  read.client = request_.client;
  const Deadline deadline = Deadline::after(MonotonicClock::now(), services_.store_timeout);
  const std::size_t loaded_bytes_max = 2 * (bytes + services_.transactor->bytes_max());
  const Result<Transactor::Done> done = co_await services_.transactor->read(read, loaded_bytes_max, deadline);
  if (!done) co_return problem_of(done.error());
  if (*done != Transactor::Done::yes) co_return Problem{"internal", "a member is much larger than --value-max allows"};
  if (parts_ > 0 && (!read.record || read.record->version != version_)) {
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
  if (request_.answer_share != nullptr) request_.answer_share->release();  // Usually far less was needed.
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
