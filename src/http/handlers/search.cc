#include "http/handlers/handlers.h"

#include <limits>
#include <utility>

#include "algorithms/pattern.h"
#include "async/turns.h"
#include "core/collection.h"
#include "core/list_cursor.h"
#include "core/text.h"
#include "http/server/no_room.h"

namespace armazem::http {
namespace {

constexpr std::chrono::milliseconds search_step_time{250};
// Other clients get their turn after this many steps of matching, which take about a millisecond.
constexpr std::size_t matching_steps_in_a_row = std::size_t{256} << 10;

class SearchStep {
 public:
  SearchStep(const Services& services, const Request& request)
      : services_(services), request_(request), query_(request.list) {
    found.next_after = query_.after;
  }

  Task<Result<void>> run() {
    const Deadline deadline = Deadline::after(request_.begun, services_.store_timeout);
    ListRequest asked;
    asked.prefix = narrowest_prefix();
    asked.entries_max = limits::scan_entries_max;
    asked.keys_only = true;
    asked.time_max = search_step_time;
    do {
      asked.after = found.next_after;
      Result<ListPage> page = co_await read_list_page(services_, request_, asked, deadline);
      if (!page) co_return fail(std::move(page.error()));
      co_await sift(*page);
      co_await others_first(request_.turn);
    } while (found.next_after && !is_full() && MonotonicClock::now() < stop_);
    co_return Result<void>();
  }

  ListPage found;
  std::size_t examined = 0;

 private:
  [[nodiscard]] std::string narrowest_prefix() const {
    const std::string literal = literal_beginning(query_.match.value_or(""));
    const bool is_inside = literal.starts_with(query_.prefix) && query_.after.value_or(literal).starts_with(literal);
    return is_inside ? literal : query_.prefix;
  }

  [[nodiscard]] bool is_full() const noexcept {
    return found.entries.size() == query_.limit.value_or(limits::list_entries_default);
  }

  [[nodiscard]] bool is_wanted(const ScanEntry& entry) {
    const auto shape = static_cast<unsigned>(shape_of(entry.record.value.content_type));
    if (query_.shapes != 0 && (query_.shapes >> shape & 1U) == 0) return false;
    if (!query_.match) return true;
    std::size_t steps_left = std::numeric_limits<std::size_t>::max();
    const bool matches = matches_pattern(*query_.match, entry.key.text(), steps_left);
    steps_ += std::numeric_limits<std::size_t>::max() - steps_left;
    return matches;
  }

  // Takes the wanted entries of the page, and notes where the search continues.
  Task<void> sift(ListPage& page) {
    for (ScanEntry& entry : page.entries) {
      ++examined;
      if (is_wanted(entry)) found.entries.push_back(entry);
      const bool rests = steps_ >= matching_steps_in_a_row;
      if (rests) {
        steps_ = 0;
        co_await others_first(request_.turn);
      }
      if (&entry != &page.entries.back() && (is_full() || (rests && MonotonicClock::now() >= stop_))) {
        found.next_after = entry.key.text();
        co_return;
      }
    }
    found.next_after = std::move(page.next_after);
  }

  const Services& services_;
  const Request& request_;
  const ListQuery& query_;
  const MonotonicTime stop_ = MonotonicClock::now() + search_step_time;
  std::size_t steps_ = 0;
};

}  // namespace

Task<std::optional<Problem>> search_keys(const Services& services, Request& request, Response& response) {
  SearchStep step(services, request);
  const Result<void> done = co_await step.run();
  if (!done) co_return problem_of(done.error());
  if (auto problem = co_await prepare_answer(request, bytes_of(step.found))) co_return problem;
  std::string& body = response.body;
  body.append("{\"entries\":[");
  for (const ScanEntry& entry : step.found.entries) {
    body.append(&entry == &step.found.entries.front() ? "{" : ",{");
    append_entry_members(body, entry.key.text(), entry.record, entry.value_bytes, EntryValue::left_out);
    body.push_back('}');
  }
  body.append("],\"examined\":").append(std::to_string(step.examined));
  if (const std::optional<std::string>& next = step.found.next_after) {
    append_json_member(body, "next", encode_list_cursor(request.list.prefix, *next));
  }
  body.append("}\n");
  response.headers.append(
      "Content-Type: application/json\r\nCache-Control: no-cache\r\nVary: Accept, Accept-Encoding\r\n"
      "Armazem-Source: store\r\n");
  compress(request.head, "application/json", response);
  co_return std::nullopt;
}

}  // namespace armazem::http
