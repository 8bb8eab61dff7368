#include "http/handlers/collections.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "async/line.h"
#include "collections/any_shape.h"
#include "core/text.h"
#include "http/handlers/collection_json.h"
#include "http/handlers/collection_query.h"
#include "http/server/no_room.h"
#include "service/collection_reads.h"

namespace armazem::http {
namespace {

// A read of more members is as much work as a page of a list, so it waits in the same line of its client.
constexpr std::uint64_t members_without_turn_max = 1'000;
constexpr std::size_t members_page_bytes = std::size_t{1} << 20;
constexpr std::chrono::seconds assembling_time{1};

std::uint64_t count_in_head(const Record& head) {
  return count_of_members(head.value.bytes, head.value.content_type, head.value.form).value_or(0);
}

// A member of a sorted set can be in its leaf and in the separators above it, and pages may be nearly empty.
std::size_t loaded_for_one_value(const Services& services) noexcept { return 2 * services.transactor->bytes_max(); }

// `members` decides whether it waits for the client's turn.
Task<Result<ReadAnswer>> read_assembled(const Services& services, const Request& request, const Key& key,
                                        const Record& head, std::uint64_t members, std::size_t bytes_max,
                                        Deadline deadline, StoreMoment* moment) {
  AssemblingRead read(key, bytes_max);
  const Result<Transactor::Done> done =
      co_await read_in_turn(services, request, read, members, loaded_for_one_value(services), deadline, moment);
  if (!done) co_return fail(done.error());
  ReadAnswer answer;
  answer.record = *done == Transactor::Done::yes ? std::move(read.record) : head;
  co_return answer;
}

// The next page begins after the entry before `count`.
void end_page_after(ListPage& page, std::size_t count) {
  const std::string last = page.entries[count - 1].key.text();
  page.entries.erase(page.entries.begin() + static_cast<std::ptrdiff_t>(count), page.entries.end());
  std::erase_if(page.prefixes, [&last](const std::string& prefix) { return prefix > last; });
  page.next_after = last;
}

void append_members_page(std::string& out, const WalkedMembers& page, Shape shape) {
  out.append("{\"type\":").append(json_string(row_of(shape).name));
  out.append(",\"count\":").append(std::to_string(page.count)).append(",\"members\":");
  append_members(out, page.members, shape);
  if (page.next) append_json_member(out, "next", std::to_string(*page.next));
  out.append("}\n");
}

}  // namespace

Task<Result<Transactor::Done>> read_in_turn(const Services& services, const Request& request, Transaction& read,
                                            std::uint64_t members, std::size_t loaded_bytes_max, Deadline deadline,
                                            StoreMoment* moment) {
  std::optional<Line::Places> place;
  if (members > members_without_turn_max && request.list_pages != nullptr) {
    place.emplace(*request.list_pages, 1);
    co_await place->free();
    if (deadline.expired(MonotonicClock::now())) {
      co_return fail(ErrorCode::overloaded, "earlier reads of this client took too long");
    }
  }
  read.client = request.client;
  if (moment == nullptr) co_return co_await services.transactor->read(read, loaded_bytes_max, deadline);
  const Result<Ending> ending = co_await moment->read(read, loaded_bytes_max, deadline);
  if (!ending) co_return fail(ending.error());
  if (*ending == Ending::damaged) co_return fail(ErrorCode::data_damaged, "a stored record fails its checks");
  co_return *ending == Ending::done ? Transactor::Done::yes : Transactor::Done::reads_too_much;
}

Task<Result<ReadAnswer>> assemble(const Services& services, const Request& request, const Key& key, const Record& head,
                                  Deadline deadline) {
  return read_assembled(services, request, key, head, count_in_head(head), services.value_bytes_max, deadline, nullptr);
}

Task<Result<void>> assemble_entries(const Services& services, const Request& request, ListPage& page,
                                    std::size_t bytes_max, Deadline deadline, StoreMoment* moment) {
  const MonotonicTime stop = MonotonicClock::now() + assembling_time;
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < page.entries.size(); ++i) {
    ScanEntry& entry = page.entries[i];
    if (has_head(entry.record)) {
      if (i > 0 && (bytes >= bytes_max || MonotonicClock::now() >= stop)) {
        end_page_after(page, i);
        break;
      }
      Result<ReadAnswer> found = co_await read_assembled(services, request, entry.key, entry.record, 0,
                                                         services.listed_collection_bytes_max(), deadline, moment);
      if (!found) co_return fail(std::move(found.error()));
      entry.record = std::move(found->record).value_or(Record{{}, true, {}, {}, {}});
      entry.value_bytes = has_head(entry.record) ? 0 : entry.record.value.bytes.size();
      co_await others_first(request.turn);
    }
    bytes += has_head(entry.record) ? services.listed_collection_bytes_max()
                                    : entry.value_bytes;  // That much was read of it.
  }
  std::erase_if(page.entries, [](const ScanEntry& entry) { return entry.record.tombstone; });
  co_return Result<void>();
}

Problem collection_too_large(std::uint64_t count, std::size_t limit) {
  Problem problem{"collection-too-large", "the collection has " + std::to_string(count) + " members and more than " +
                                              std::to_string(limit) +
                                              " bytes (--value-max); read it in pages with ?members_after="};
  problem.count = count;
  return std::move(problem).with_limit(limit);
}

Problem collection_too_large(const Record& head, std::size_t limit) {
  return collection_too_large(count_in_head(head), limit);
}

Task<std::optional<Problem>> read_members(const Services& services, Request& request, Response& response) {
  MembersQuery query;
  if (auto problem = parse_members_query(request.query, query)) co_return problem;
  const Key& key = *request.key;  // NOLINT(bugprone-unchecked-optional-access): The router has set it.
  const Deadline deadline = Deadline::after(request.begun, services.store_timeout);
  if (!request.read.at_least.is_nil()) {
    const Result<ReadAnswer> arrived = co_await services.reader->read(key, {false, request.read.at_least}, deadline);
    if (!arrived) co_return problem_of(arrived.error());
  }
  const Direction direction = query.reverse ? Direction::backward : Direction::forward;
  MembersRead read(key, {query.cursor, direction, query.limit, members_page_bytes, WalkRequest::unlimited, true});
  const Result<Transactor::Done> done =
      co_await read_in_turn(services, request, read, query.limit, loaded_for_one_value(services), deadline);
  if (!done) co_return problem_of(done.error());
  if (*done != Transactor::Done::yes) co_return Problem{"internal", "a member is much larger than --value-max allows"};

  ReadAnswer answer;
  answer.record = std::move(read.record);
  if (!answer.record || !passes_conditions(request, answer.record->version)) {
    co_return answer_read(request, std::move(answer), response);
  }
  if (!read.found) co_return Problem{"not-a-collection", "the value has no members; read it without a query"};
  const Shape shape = shape_of(answer.record->value.content_type);
  if (query.reverse && (shape == Shape::hash || shape == Shape::set)) {
    co_return Problem{"query-invalid", "a " + std::string(row_of(shape).name) + " has no order; leave out 'reverse'"};
  }
  if (auto problem = co_await prepare_answer(request, read.found->bytes)) co_return problem;
  append_members_page(response.body, *read.found, shape);
  add_json_headers(request, answer, response);
  co_return std::nullopt;
}

}  // namespace armazem::http
