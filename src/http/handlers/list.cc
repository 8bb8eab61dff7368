#include "http/handlers/handlers.h"

#include <algorithm>
#include <utility>

#include "access/restore_hint.h"
#include "async/line.h"
#include "async/scope.h"
#include "core/list_cursor.h"
#include "core/text.h"
#include "http/handlers/collection_parts.h"
#include "http/handlers/collections.h"
#include "http/protocol/field_values.h"
#include "http/server/access.h"
#include "http/server/no_room.h"
#include "service/deletion.h"

namespace armazem::http {
namespace {

// Other connections of the loop get their turn after each such piece of a page.
constexpr std::size_t bytes_in_a_row_max = 256 * 1024;
// Of a stream: large enough to pay for a call of the store, small enough that a thousand readers fit.
constexpr std::size_t piece_bytes = 256 * 1024;
// With Prefer: progress, a stream that finds only deleted keys says so after this time.
constexpr std::chrono::milliseconds progress_interval{10};

ListRequest list_request(const ListQuery& query) {
  return {.prefix = query.prefix,
          .after = query.after,
          .entries_max = query.limit.value_or(limits::list_entries_default),
          .keys_only = query.keys_only,
          .delimiter = query.delimiter,
          .prefixes_only = query.prefixes_only};
}

void append_scanned(std::string& out, const ScanEntry& entry, const ListQuery& query) {
  const EntryValue value = query.keys_only ? EntryValue::left_out
                           : query.base64  ? EntryValue::base64
                                           : EntryValue::readable;
  out.push_back('{');
  append_entry_members(out, entry.key.text(), entry.record, entry.value_bytes, value);
  out.push_back('}');
}

void append_next(std::string& out, std::string_view prefix, const std::optional<std::string>& after) {
  if (after) append_json_member(out, "next", encode_list_cursor(prefix, *after));
}

void append_prefixes(std::string& out, const std::vector<std::string>& prefixes) {
  out.append("\"prefixes\":[");
  for (const std::string& prefix : prefixes) {
    if (&prefix != &prefixes.front()) out.push_back(',');
    append_json_string(out, prefix);
  }
  out.push_back(']');
}

void add_list_headers(std::string_view type, Response& response) {
  response.add_header("Content-Type", type);
  response.headers.append("Cache-Control: no-cache\r\nVary: Accept, Accept-Encoding\r\nArmazem-Source: store\r\n");
}

// With values=base64, a client expects all bytes of every key. It might take a missing value for an empty one.
Problem too_large_to_list(const ScanEntry& entry, std::size_t limit, std::string_view alternative) {
  Problem problem = collection_too_large(entry.record, limit);
  problem.detail = "key " + json_string(entry.key.text()) + ": " + problem.detail + ", or " + std::string(alternative);
  return problem;
}

std::optional<Problem> check_values(const Request& request, const ListPage& page, std::size_t limit) {
  if (!request.list.base64 || request.list.keys_only) return std::nullopt;
  const auto large = std::ranges::find_if(page.entries, [](const ScanEntry& one) { return has_head(one.record); });
  if (large == page.entries.end() || parse_prefer(request.head.header(Header::prefer).value_or("")).omit_large) {
    return std::nullopt;
  }
  return too_large_to_list(*large, limit, "list it without its value, with 'Prefer: omit-large'");
}

// A whole list as lines of JSON, made page by page while it is sent: memory is one piece, however long the list is.
//
//   {"key":…}                               one entry per line
//   {"key":…,"part":0}                      with values=parts, several for one collection (collection_parts.h)
//   {"progress":true,"next":"…"}            between them, if asked for: so far there were only deleted keys
//   {"end":true,"entries":N,"next":"…"?}    the end; with `next` more follows: `limit` is reached, or the server stops
//   {"problem":{…}}                         instead, when the store fails or the API key may no longer read; the
//                                           connection is then cut
class ListStream final : public BodyStream {
 public:
  // Both must outlive the stream. Without a `moment`, each page shows its own.
  ListStream(const Services& services, const Request& request, std::unique_ptr<StoreMoment> moment)
      : services_(services),
        request_(request),
        moment_(std::move(moment)),
        query_(request.list),
        request_id_(request_id_or_new(request.head)) {}

  // The next page, or the end line. The first one is read before the answer begins, so that a store that is unavailable
  // is still answered with a problem of its own.
  Task<std::optional<Problem>> read_page() {
    const std::size_t left = query_.limit ? *query_.limit - entries_ : limits::scan_entries_max;
    if (!large_ && (stopped_ || !more_ || left == 0)) {
      ended_ = true;
      piece_.append("{\"end\":true,\"entries\":").append(std::to_string(entries_));
      if (more_) append_next(piece_, query_.prefix, query_.after);
      piece_.append("}\n");
      co_return std::nullopt;
    }
    if (!Access::still_allowed(request_.identity, Right::read, query_.prefix)) {
      co_return Problem{"forbidden",
                        "the API key was revoked, has expired or may do less now; the list is not complete"};
    }
    if (large_) co_return co_await read_large();
    ListRequest asked = list_request(query_);
    asked.entries_max = std::min(left, limits::scan_entries_max);
    asked.bytes_max = piece_bytes;
    asked.moment = moment_.get();
    if (shows_progress_) asked.time_max = progress_interval;
    const Deadline deadline = Deadline::after(MonotonicClock::now(), services_.store_timeout);
    Result<ListPage> page = co_await read_list_page(services_, request_, std::move(asked), deadline);
    if (!page) co_return problem_of(page.error());
    if (query_.base64 && !query_.keys_only) end_at_large_collection(*page);
    if (auto problem = co_await prepare_answer(request_, bytes_of(*page))) co_return problem;
    for (const ScanEntry& entry : page->entries) {
      append_scanned(piece_, entry, query_);
      piece_.push_back('\n');
    }
    entries_ += page->entries.size();
    more_ = page->next_after.has_value();
    if (more_) query_.after = page->next_after;
    if (more_ && shows_progress_ && page->entries.empty() && !large_) {
      piece_.append("{\"progress\":true");
      append_next(piece_, query_.prefix, query_.after);
      piece_.append("}\n");
    }
    co_return std::nullopt;
  }

  Task<Result<std::string>> next() override {
    if (failed_) co_return fail(ErrorCode::unavailable, "the store failed in the middle of a list");
    // A page may be empty although more follows; an empty piece would be the end.
    while (piece_.empty() && !ended_) {
      if (const auto problem = co_await read_page()) co_return cut_short(*problem);
    }
    co_return std::exchange(piece_, {});
  }

  Result<std::string> cut_short(const Problem& problem) override {
    failed_ = true;
    std::string piece = "{\"problem\":";
    append_problem(piece, problem, request_id_);
    return piece.append("}\n");
  }
  void stop() noexcept override { stopped_ = true; }

 private:
  // Exports use such a list. It must have all bytes of every key, or fail.
  void end_at_large_collection(ListPage& page) {
    const auto found = std::ranges::find_if(page.entries, [](const ScanEntry& one) { return has_head(one.record); });
    if (found == page.entries.end()) return;
    if (found + 1 != page.entries.end()) page.next_after = found->key.text();
    large_ = std::move(*found);
    page.entries.erase(found, page.entries.end());
  }

  Task<std::optional<Problem>> read_large() {
    if (!query_.parts) {
      co_return too_large_to_list(*large_, services_.listed_collection_bytes_max(),
                                  "list it with values=parts, as 'armazem export' does since 0.3.0");
    }
    if (stopped_) co_return Problem{"shutting-down", "the server stops; the list is not complete"};
    if (!parts_) parts_.emplace(services_, request_, moment_.get(), large_->key);
    if (auto problem = co_await parts_->append_next(piece_)) co_return problem;
    if (parts_->state() == CollectionParts::State::more) co_return std::nullopt;
    if (parts_->state() == CollectionParts::State::complete) ++entries_;
    parts_.reset();
    large_.reset();
    co_return std::nullopt;
  }

  const Services& services_;
  const Request& request_;
  const std::unique_ptr<StoreMoment> moment_;
  ListQuery query_;  // `after` moves on
  const std::string request_id_;
  const bool shows_progress_ = parse_prefer(request_.head.header(Header::prefer).value_or("")).progress;
  std::string piece_;
  std::optional<ScanEntry> large_;  // a collection above --value-max that comes next
  std::optional<CollectionParts> parts_;  // of that collection
  std::size_t entries_ = 0;
  bool more_ = true;
  bool ended_ = false;
  bool stopped_ = false;
  bool failed_ = false;
};

Task<std::optional<Problem>> answer_page(const Services& services, Request& request, Response& response) {
  ListRequest asked = list_request(request.list);
  const Deadline deadline = Deadline::after(request.begun, services.store_timeout);
  const Result<ListPage> page = co_await read_list_page(services, request, std::move(asked), deadline);
  if (!page) co_return problem_of(page.error());
  if (auto problem = check_values(request, *page, services.listed_collection_bytes_max())) co_return problem;
  if (auto problem = co_await prepare_answer(request, bytes_of(*page))) co_return problem;
  add_list_headers("application/json", response);
  std::string& body = response.body;
  body.append(request.list.prefixes_only ? "{" : "{\"entries\":[");
  std::size_t rested_at = body.size();
  for (const ScanEntry& entry : page->entries) {
    if (&entry != &page->entries.front()) body.push_back(',');
    append_scanned(body, entry, request.list);
    if (body.size() - rested_at < bytes_in_a_row_max) continue;
    rested_at = body.size();
    co_await others_first(request.turn);
  }
  const bool grouped = !request.list.delimiter.empty();
  if (!request.list.prefixes_only) body.append(grouped ? "]," : "]");
  if (grouped) append_prefixes(body, page->prefixes);
  append_next(body, request.list.prefix, page->next_after);
  body.append("}\n");
  compress(request.head, "application/json", response);
  co_return std::nullopt;
}

Task<std::optional<Problem>> answer_lines(const Services& services, Request& request, Response& response) {
  Result<std::unique_ptr<StoreMoment>> moment;
  const Deadline deadline = Deadline::after(request.begun, services.store_timeout);
  if (request.list.parts) moment = co_await services.lister->hold_moment(deadline);  // Exports ask for parts.
  if (!moment) co_return problem_of(moment.error());
  auto lines = std::make_unique<ListStream>(services, request, std::move(*moment));
  if (auto problem = co_await lines->read_page()) co_return problem;
  add_list_headers("application/x-ndjson", response);
  response.headers.append("X-Accel-Buffering: no\r\n");  // for NGINX: a proxy shall not gather it on its disk
  response.stream = std::move(lines);
  co_return std::nullopt;
}

// ---- Count and delete keys

constexpr std::chrono::seconds step_time{1};
// Deletes that share a transaction. Writes of other clients wait for one such transaction, not for the whole step.
constexpr std::size_t deletes_at_once = 128;

struct Step {
  std::size_t keys = 0;  // counted or deleted
  std::size_t value_bytes = 0;
  std::vector<const ScanEntry*> doomed;  // These are of the current page.
  std::optional<Error> failure;
  ClientTag client = ClientTag::none;
};

// A repetition with the same Idempotency-Key must find each delete in its key's history, so each is a write of its own.
// Only a key that exists, so that a repeated step counts nothing twice. A condition is also never left in the queue.
Task<void> delete_key(const Services& services, const ScanEntry& entry, std::string_view idempotency_key, Step& step) {
  const Key& key = entry.key;
  WriteRequest write{.kind = Mutation::Kind::remove, .key = key, .condition = {Condition::Kind::if_present, {}}};
  write.client = step.client;
  write.op = digest_op_id({idempotency_key, write.kind, key.text(), {}, {}, 0});
  const WriteResult result = co_await services.writer->write(std::move(write));
  if (!result.answer) {
    step.failure = result.answer.error();
  } else if (result.answer->kind == WriteAnswer::Kind::deleted && !result.answer->replayed) {
    ++step.keys;
  } else if (result.answer->kind == WriteAnswer::Kind::condition_failed && entry.record.expires_at_ms) {
    step.doomed.push_back(&entry);
  }
}

// Expired values are not counted. But a clock that is ahead may only hide them, and they must not return when it is
// corrected. The store may have to read the values while other writes wait, so their bytes limit a transaction.
Task<void> delete_doomed(Transactor& transactor, Step& step) {
  const std::vector<const ScanEntry*> doomed = std::exchange(step.doomed, {});
  for (auto next = doomed.begin(); next != doomed.end() && !step.failure;) {
    const auto deletion = std::make_shared<Deletion>();
    deletion->client = step.client;
    for (std::size_t bytes = 0; next != doomed.end() && bytes < limits::batch_bytes_max; ++next) {
      bytes += (*next)->value_bytes;
      deletion->keys.push_back({(*next)->key, false});
    }
    const Deadline deadline = Deadline::after(MonotonicClock::now(), transactor.store_timeout());
    const Result<Transactor::Done> done = co_await transactor.write(deletion, deadline);
    if (!done) {
      step.failure = done.error();
    } else if (*done != Transactor::Done::yes) {
      step.failure = Error(ErrorCode::internal, "the delete would read too much");
    } else {
      step.keys += deletion->live_keys;
    }
  }
}

}  // namespace

Task<Result<ListPage>> read_list_page(const Services& services, const Request& request, ListRequest asked,
                                      Deadline deadline) {
  std::optional<Line::Places> place;
  if (request.list_pages != nullptr) {
    place.emplace(*request.list_pages, 1);
    co_await place->free();
    if (deadline.expired(MonotonicClock::now())) {
      co_return fail(ErrorCode::overloaded, "earlier lists of this client took too long");
    }
  }
  const bool has_values = !asked.keys_only;
  const std::size_t bytes_max = asked.bytes_max;
  StoreMoment* const moment = asked.moment;
  Result<ListPage> page = co_await services.lister->page(std::move(asked), deadline);
  if (page && has_values) {
    const Result<void> assembled = co_await assemble_entries(services, request, *page, bytes_max, deadline, moment);
    if (!assembled) co_return fail(assembled.error());
  }
  co_return page;
}

Task<std::optional<Problem>> list_keys(const Services& services, Request& request, Response& response) {
  if (request.list.count) return count_or_delete_keys(services, request, response);
  const bool lines = accepts_json_lines(request.head.header(Header::accept).value_or(""));
  if (request.list.has_filter()) {
    if (!lines) return search_keys(services, request, response);
    return Task<std::optional<Problem>>(
        Problem{"query-invalid", "with 'match' or 'type' the answer is JSON, not lines"});
  }
  if (lines && !request.list.delimiter.empty()) {
    return Task<std::optional<Problem>>(Problem{"query-invalid", "with 'delimiter' the answer is JSON, not lines"});
  }
  if (!lines && request.list.parts) {
    return Task<std::optional<Problem>>(Problem{"query-invalid", "values=parts needs Accept: application/x-ndjson"});
  }
  return lines ? answer_lines(services, request, response) : answer_page(services, request, response);
}

Task<std::optional<Problem>> count_or_delete_keys(const Services& services, Request& request, Response& response) {
  const bool deletes = request.head.method == Method::remove;
  const Deadline deadline = Deadline::after(request.begun, services.store_timeout);
  bool owes_hint = deletes && !request.list.after;
  // The store lists only what has left the queue. Later steps continue the first, so they need not wait.
  if (deletes && services.barrier != nullptr && !request.list.after) {
    const Result<void> passed = co_await services.barrier->pass(deadline);
    if (!passed) co_return problem_of(passed.error());
  }
  const MonotonicTime stop = MonotonicClock::now() + step_time;
  ListRequest rest = list_request(request.list);
  rest.entries_max = deletes ? deletes_at_once : limits::scan_entries_max;
  rest.keys_only = true;
  rest.is_for_deleting = deletes;
  Step step;
  step.client = request.client;
  TaskScope deleting(co_await this_executor());
  do {
    const Result<ListPage> page = co_await read_list_page(services, request, rest, deadline);
    if (!page) {
      step.failure = page.error();
      break;
    }
    if (std::exchange(owes_hint, false)) {
      // Exact points are scarce, so a delete that matches nothing takes none.
      const bool may_match = !page->entries.empty() || page->next_after;
      log_restore_hint("prefix delete", may_match ? services.mark_restore_point : MarkRestorePoint());
    }
    // Each key counts as a request, as in a batch. This request has paid for the first.
    if (auto problem = Access::check_rate(request, deletes ? page->entries.size() + (step.keys > 0 ? 1 : 0) : 0)) {
      if (step.keys == 0) co_return problem;
      break;
    }
    for (const ScanEntry& entry : page->entries) {
      step.value_bytes += has_head(entry.record) ? flat_size_in_head(entry.record.value.bytes) : entry.value_bytes;
      if (!deletes) {
        ++step.keys;
      } else if (request.write.idempotency_key.empty()) {
        step.doomed.push_back(&entry);
      } else {
        deleting.spawn(delete_key(services, entry, request.write.idempotency_key, step));
      }
    }
    co_await deleting.join();
    if (!step.failure && !step.doomed.empty()) co_await delete_doomed(*services.transactor, step);
    if (step.failure) break;
    rest.after = page->next_after;
    co_await others_first(request.turn);
  } while (rest.after && MonotonicClock::now() < stop);
  // What was deleted is counted, if there is a place from which the next step can try the rest again.
  if (step.failure && (!deletes || step.keys == 0 || !rest.after)) co_return problem_of(*step.failure);
  std::string& body = response.body;
  body.append(deletes ? "{\"deleted\":" : "{\"count\":").append(std::to_string(step.keys));
  if (!deletes) body.append(",\"value_bytes\":").append(std::to_string(step.value_bytes));
  append_next(body, rest.prefix, rest.after);
  body.append("}\n");
  response.headers.append("Content-Type: application/json\r\nCache-Control: no-cache\r\n");
  co_return std::nullopt;
}

}  // namespace armazem::http
