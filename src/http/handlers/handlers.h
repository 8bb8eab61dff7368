// The handlers of all routes. Each fills the response or returns a problem. Its task is ready if nothing had to wait.
//
// Thread rule: any loop; a call stays on the loop it came from.
#pragma once

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "access/key_ring.h"
#include "access/restore_hint.h"
#include "core/hybrid_clock.h"
#include "core/mutex.h"
#include "http/handlers/json_body.h"
#include "http/protocol/problem.h"
#include "monitoring/health.h"
#include "monitoring/prometheus.h"
#include "service/change_hub.h"
#include "service/lister.h"
#include "service/operations.h"
#include "service/queue_barrier.h"
#include "service/reader.h"
#include "service/transactor.h"
#include "service/writer.h"

namespace armazem {
class Overview;
class WaiterCounts;
}  // namespace armazem

namespace armazem::http {

// What the handlers work with. All must outlive the requests. Tests set only what they need.
struct Services {
  Reader* reader = nullptr;
  Writer* writer = nullptr;
  Transactor* transactor = nullptr;
  OpIdSource* ops = nullptr;
  QueueBarrier* barrier = nullptr;  // null: there is no queue
  Lister* lister = nullptr;
  Operations* operations = nullptr;
  ChangeHub* changes = nullptr;
  WaiterCounts* waiters = nullptr;
  HybridClock* clock = nullptr;
  std::size_t value_bytes_max = limits::value_bytes_default;
  std::chrono::milliseconds store_timeout{5'000};
  MarkRestorePoint mark_restore_point = nullptr;

  // A list assembles paged collections up to this size. So it does not read 64 MiB of each long queue, and an import
  // with the same settings takes each value back.
  [[nodiscard]] std::size_t listed_collection_bytes_max() const noexcept {
    return std::min(value_bytes_max, limits::value_bytes_default);
  }
};

// ---- store.cc

// GET and HEAD of /store/{key}. Ready without a coroutine when the store has the record in memory.
Task<std::optional<Problem>> read_value(const Services& services, Request& request, Response& response);
// PUT /store/{key}, PUT /store and DELETE.
Task<std::optional<Problem>> write_value(const Services& services, Request& request, Response& response);
// GET /operations/{version}?key=: what became of a write.
Task<std::optional<Problem>> show_operation(const Services& services, Request& request, Response& response);

// A key as a path has it, and as the query of an operation has it.
[[nodiscard]] std::optional<Problem> decode_key(std::string_view encoded, std::optional<Key>& into);
// The same for a key in a query.
[[nodiscard]] std::optional<Problem> decode_key_parameter(std::string_view encoded, std::optional<Key>& into);
[[nodiscard]] std::optional<Problem> parse_operation_query(std::string_view query, std::optional<Key>& into);

[[nodiscard]] std::optional<Problem> answer_read(const Request& request, Result<ReadAnswer> found, Response& response);
// Returns false if the conditions of a read give 304 or 412 for this version, which `answer_read` then answers.
[[nodiscard]] bool passes_conditions(const Request& request, const Version& version);
// Adds the headers of a read, for a body of JSON that is complete.
void add_json_headers(const Request& request, const ReadAnswer& answer, Response& response);
[[nodiscard]] std::optional<Problem> answer_write(const Request& request, const std::string& key,
                                                  const WriteResult& result, Response& response);

// Takes the value out of `operation`. `idempotency_key` may be empty.
[[nodiscard]] WriteRequest make_write(const Request& request, StoreOperation& operation,
                                      std::string_view idempotency_key);
// Where to ask what became of a write.
[[nodiscard]] std::string operation_path(const Version& operation, const std::string& key);
// nullopt: the write succeeded or is in the queue, and is answered with this status.
[[nodiscard]] std::optional<Problem> problem_of(const WriteResult& result, const Condition& condition,
                                                const std::string& key);
[[nodiscard]] Problem condition_problem(const Condition& condition, const Version& current);
[[nodiscard]] int status_of(WriteAnswer::Kind kind) noexcept;
[[nodiscard]] Problem nothing_stored();
[[nodiscard]] Problem respond_async_conditional();

// ---- upload.cc

// PUT /store/{key}?upload=: one part of a collection of any size.
Task<std::optional<Problem>> upload_part(const Services& services, Request& request, Response& response);

// ---- gzip.cc: smaller answers for clients that accept gzip (RFC 9110, section 12.5.3)

[[nodiscard]] bool accepts_gzip(const RequestHead& head);
// True: the client accepts gzip, and the body was text that became smaller. Else nothing has changed.
bool compress(const RequestHead& head, std::string_view content_type, Response& response);
// Unpacks a file that was packed at build time, for a client that does not accept gzip.
[[nodiscard]] std::string gunzip(std::string_view packed);

// ---- batch.cc

// POST /batch: many operations in one request, each with a result of its own; with "atomic", all or none.
//
// Order without it: writes of different keys are sent together, so that they share transactions and messages. Those of one key
// follow each other as they stand in the batch; after one that failed without a clear answer the later ones of its key
// are not tried. Reads come after all writes.
Task<std::optional<Problem>> run_batch(const Services& services, Request& request, Response& response);

// ---- list.cc

// GET and HEAD of /store: a page of keys, or all of them as lines of JSON.
Task<std::optional<Problem>> list_keys(const Services& services, Request& request, Response& response);
// GET /store?count: how many keys have a prefix, and how many bytes are in their values. DELETE /store?prefix=. Each
// request is a step of about a second, and its answer says where the next one begins. So memory is one page, other
// clients have their turn, and a client can stop at any time. After a problem, some of the keys may have been deleted;
// the same step can be repeated.
Task<std::optional<Problem>> count_or_delete_keys(const Services& services, Request& request, Response& response);
// One page, when it is this client's turn. With values, its paged collections are assembled (collections.h).
Task<Result<ListPage>> read_list_page(const Services& services, const Request& request, ListRequest asked,
                                      Deadline deadline);

// ---- search.cc

// GET /store with `match` or `type`. No index helps, so it looks at keys for a quarter of a second, and its answer says
// where the next step begins.
Task<std::optional<Problem>> search_keys(const Services& services, Request& request, Response& response);

// ---- list_query.cc

// prefix, after, limit, keys_only, values, delimiter, prefixes_only, count, match, type; each at most once. `after` must
// be a cursor of the same prefix.
[[nodiscard]] std::optional<Problem> parse_list_query(std::string_view query, ListQuery& into);
// Nothing but a prefix and where to continue.
[[nodiscard]] bool has_only_prefix(const ListQuery& query);
// Fills `request.list` and checks the right to its prefix.
[[nodiscard]] std::optional<Problem> admit_list(Request& request, Right right);

// ---- watch.cc

// GET /watch: what changes under a key or a prefix, as server-sent events (WHATWG HTML, section 9.2).
//
// Events `put`, `delete` and, if asked for, `expire`. Each has an id to resume after, at any server of the same store. A
// comment with an id every few seconds when nothing happens; `reset` when changes were lost, so that the watcher reads
// the state again.
//
// An id is `<log><check>-<position>`: the first 8 digits of the log's name, then LogPoint::check as 8 hexadecimal
// digits. Earlier programs wrote all 16 digits of the name there. Their ids lead to a `reset`, and so do ours at their
// servers.
Task<std::optional<Problem>> watch_changes(const Services& services, Request& request, Response& response);

// What a watch asks for, from its query and its Last-Event-ID.
struct WatchRequest {
  ChangeFilter filter;
  std::string log;  // the beginning of its name; empty: from now on
  LogPoint after;
};
[[nodiscard]] std::optional<Problem> parse_watch(std::string_view query, std::optional<std::string_view> last_event_id,
                                                 WatchRequest& into);
[[nodiscard]] ChangeText change_event(std::string_view log_id, const Change& change);

// ---- admin.cc

// Everything that is not a value: health, metrics, the OpenAPI document, Swagger UI, the console.
class AdminHandlers {
 public:
  // All must outlive the handlers. A worker has no overview.
  AdminHandlers(const Health& health, const Exposition& metrics, Overview* overview = nullptr)
      : health_(health), metrics_(metrics), overview_(overview) {}

  std::optional<Problem> live(const Request& request, Response& response);
  Task<std::optional<Problem>> ready(Request& request, Response& response);
  std::optional<Problem> metrics(const Request& request, Response& response);
  std::optional<Problem> cluster(const Request& request, Response& response);
  std::optional<Problem> history(const Request& request, Response& response);
  std::optional<Problem> slow(const Request& request, Response& response);
  std::optional<Problem> asset(const Request& request, Response& response);

 private:
  const Health& health_;
  const Exposition& metrics_;
  Overview* const overview_;
  Mutex mutex_;
  std::map<std::string_view, std::string> unpacked_ GUARDED_BY(mutex_);  // files by their ETags
};

}  // namespace armazem::http
