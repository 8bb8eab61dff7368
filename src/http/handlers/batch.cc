#include "http/handlers/handlers.h"

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <utility>

#include "async/line.h"
#include "core/limits.h"
#include "core/text.h"
#include "http/access/access.h"
#include "http/protocol/field_values.h"
#include "http/server/clients.h"

namespace armazem::http {
namespace {

using OperationKind = StoreOperation::Kind;
using Places = boost::container::small_vector<std::size_t, 1>;  // of operations in the batch

// Reads under way at a time: they bound how much more than `batch_answer_bytes_max` an answer can become.
constexpr std::size_t reads_at_once = 16;

// Its new value depends on what is stored.
bool is_edit(const StoreOperation& operation) noexcept {
  return operation.kind == OperationKind::touch || operation.kind == OperationKind::add;
}

// One batch while it is handled. Its coroutines point into it.
class BatchRun {
 public:
  BatchRun(const Services& services, const Request& request, std::vector<StoreOperation> operations)
      : services_(services),
        request_(request),
        request_id_(request_id_or_new(request.head)),
        operations_(std::move(operations)),
        results_(operations_.size()),
        deadline_(Deadline::after(MonotonicClock::now(), services.store_timeout)) {}

  // Returns the body of the answer.
  Task<std::string> run() {
    std::map<std::string_view, Places> writes;  // by key
    Places reads;
    for (std::size_t i = 0; i < operations_.size(); ++i) {
      if (operations_[i].kind == OperationKind::get) {
        reads.push_back(i);
      } else {  // keys often come in order: then their place is the end
        writes.try_emplace(writes.end(), operations_[i].key->text())->second.push_back(i);
      }
    }
    has_reads_ = !reads.empty();
    TaskScope running(co_await this_executor());
    std::size_t edits = 0;
    std::vector<std::size_t> restores;  // that are the only write of their key, as in an import
    for (const auto& [key, places] : writes) {
      const StoreOperation& first = operations_[places[0]];
      if (places.size() > 1 || first.kind != OperationKind::restore) running.spawn(write_in_order(places));
      else if (const auto problem = check(first)) refuse(places[0], *problem);
      else restores.push_back(places[0]);
      const bool edited = std::ranges::any_of(places, [this](std::size_t i) { return is_edit(operations_[i]); });
      if (edited && ++edits % reads_at_once == 0) co_await running.join();
    }
    if (!restores.empty()) (void)co_await restore(restores);
    bool full = false;
    for (std::size_t i = 0; i < reads.size(); ++i) {
      if (i % reads_at_once == 0) {
        co_await running.join();
        co_await others_first(request_.turn);
        full = held_bytes_ >= limits::batch_answer_bytes_max;
      }
      running.spawn(read(reads[i], full));
    }
    co_await running.join();
    std::string out = "{\"results\":[";
    for (std::string& result : results_) out.append(std::exchange(result, {})).append("},");
    if (!results_.empty()) out.pop_back();
    out.append("]}\n");
    co_return out;
  }

 private:
  // Each waits for the one before it, so that no new stamp can change their order.
  Task<void> write_in_order(const Places& places) {
    bool failed = false;
    bool pending = false;
    for (const std::size_t place : places) {
      StoreOperation& operation = operations_[place];
      std::optional<Problem> problem = check(operation);
      // An edit must not overtake a write that is still in the queue.
      if (!problem && (failed || (pending && is_edit(operation)))) {
        problem = Problem{"overloaded",
                          "an earlier operation of this batch on the same key has no outcome; this one was not tried"};
      }
      if (problem) {
        refuse(place, *problem);
      } else if (operation.kind == OperationKind::restore) {
        failed = !co_await restore(std::span(&place, 1));
      } else if (is_edit(operation)) {
        const bool adds = operation.kind == OperationKind::add;
        // For the op id: no put has such a type.
        operation.value.content_type = adds ? "add " + std::to_string(operation.amount) : "touch";
        WriteRequest edit = make_write(request_, operation, idempotency_key(place));
        Task<EditResult> editing =
            adds ? services_.editor->add(std::move(edit), operation.amount) : services_.editor->touch(std::move(edit));
        const EditResult result = co_await std::move(editing);
        failed = !result.write.answer;
        answer_edit(place, result);
      } else {
        WriteRequest write = make_write(request_, operation, idempotency_key(place));
        // After one that is still in the queue, the next need not be waited for: the queue keeps their order.
        if (pending && operation.condition.kind == Condition::Kind::none) write.respond_async = true;
        const WriteResult result = co_await services_.writer->write(std::move(write));
        failed = !result.answer;
        pending = pending || (result.answer && result.answer->kind == WriteAnswer::Kind::accepted);
        answer_write(place, result);
      }
    }
  }

  // Returns whether each has an outcome.
  Task<bool> restore(std::span<const std::size_t> places) {
    std::vector<Mutation> all;
    all.reserve(places.size());
    for (const std::size_t place : places) {
      StoreOperation& op = operations_[place];
      all.push_back({Mutation::Kind::put, *op.key, std::move(op.value), op.version, op.condition, op.expires_at_ms});
    }
    const std::vector<Result<Outcome>> outcomes = co_await services_.writer->restore(std::move(all));
    for (std::size_t i = 0; i < places.size(); ++i) answer_restore(places[i], outcomes[i]);
    co_return std::ranges::all_of(outcomes, &Result<Outcome>::has_value);
  }

  // An Idempotency-Key has no blanks, so no other request has the same text.
  [[nodiscard]] std::string idempotency_key(std::size_t place) const {
    if (request_.write.idempotency_key.empty()) return {};
    std::string own = std::string(request_.write.idempotency_key) + " " + std::to_string(place);
    const auto& expires_at_ms = operations_[place].expires_at_ms;
    return expires_at_ms ? own + " " + std::to_string(*expires_at_ms) : own;
  }

  [[nodiscard]] std::optional<Problem> check_right(const StoreOperation& operation) const {
    const std::string& key = operation.key->text();
    const OperationKind kind = operation.kind;
    if (kind == OperationKind::get) return Access::check(request_, Right::read, key);
    if (kind == OperationKind::remove) return Access::check(request_, Right::remove, key);
    std::optional<Problem> problem;
    // The answer has the sum.
    if (kind == OperationKind::add) problem = Access::check(request_, Right::read, key);
    if (kind == OperationKind::restore) problem = Access::check(request_, Right::admin, {});
    return problem ? problem : Access::check(request_, Right::write, key);
  }

  [[nodiscard]] std::optional<Problem> check(const StoreOperation& operation) const {
    if (auto problem = check_right(operation)) return problem;
    const bool conditional = operation.condition.kind != Condition::Kind::none || is_edit(operation);
    if (conditional && request_.write.respond_async) return respond_async_conditional();
    const bool restores = operation.kind == OperationKind::restore;
    const Result<void> observed =
        services_.clock->observe_token(restores ? operation.version : operation.condition.version);
    // A condition only compares, so its version may be far ahead.
    if (observed || !restores) return std::nullopt;
    // With such a version, the key would supersede every write that was answered with 202 until that time.
    return Problem{
        "version-too-far-ahead",
        observed.error().message +
            ". If a clock was ahead when the key was written, give it a new version: armazem import --as-new"};
  }

  Task<void> read(std::size_t place, bool full) {
    const Key& key = *operations_[place].key;
    std::optional<Problem> problem = check_right(operations_[place]);
    if (!problem && full) {
      problem =
          Problem{"batch-too-large", "the results before this one are as large as an answer may be; ask for it again"};
      problem->limit = limits::batch_answer_bytes_max;
    }
    if (!problem) problem = no_room_;
    if (problem) co_return refuse(place, *problem);
    const ReadRequest how{request_.read.strong, written_[key.text()]};
    Result<ReadAnswer> found = co_await services_.reader->read(key, how, deadline_);
    const std::size_t size = found && found->record ? found->record->value.bytes.size() : 0;
    held_bytes_ += size;
    problem = co_await prepare_answer(request_, size > uncounted_bytes_max ? held_bytes_ : 0);
    if (!problem) {
      answer_get(place, found);
      held_bytes_ += results_[place].size() - size;  // JSON may be longer
      problem = count_answer(request_, held_bytes_);
    }
    if (!problem) co_return;
    refuse(place, *problem);
    no_room_ = std::move(problem);
  }

  // Results have no closing brace until `run` ends, so that members can follow.
  void refuse(std::size_t place, const Problem& problem, const Version& version = {}) {
    std::string& out = results_[place];
    out = "{\"status\":" + std::to_string(info(problem.type).status);
    append_json_member(out, "key", operations_[place].key->text());
    if (!version.is_nil()) append_json_member(out, "version", version.text());
    out.append(",\"problem\":");
    append_problem(out, problem, request_id_);
  }
  std::string& succeed(std::size_t place, int status, const Version& version) {
    const std::string& key = operations_[place].key->text();
    if (status != 202) wrote(key, version);
    std::string& out = results_[place];
    out.reserve(request_.write.minimal ? 0 : key.size() + 100);
    out.append("{\"status\":").append(std::to_string(status));
    if (request_.write.minimal) return out;
    out.push_back(',');
    append_key_and_version(out, key, version);
    return out;
  }
  void wrote(std::string_view key, const Version& version) {
    if (has_reads_) written_[key] = version;
  }

  void answer_write(std::size_t place, const WriteResult& result) {
    using Kind = WriteAnswer::Kind;
    const std::string& key = operations_[place].key->text();
    // The writer knows the time, and refuses no other argument.
    if (!result.answer && result.answer.error().code == ErrorCode::invalid_argument &&
        operations_[place].expires_at_ms) {
      return refuse(place, {"ttl-invalid", "\"expires_at\" lies in the past; nothing was changed"});
    }
    if (const auto problem = problem_of(result, operations_[place].condition, key)) {
      if (!result.answer || result.answer->kind != Kind::nothing_to_delete) return refuse(place, *problem);
      wrote(key, result.answer->version);
      return refuse(place, *problem, result.answer->version);
    }
    const auto& [kind, version, replayed] = *result.answer;
    std::string& out = succeed(place, status_of(kind), version);
    if (kind == Kind::accepted) append_json_member(out, "operation", operation_path(version, key));
  }

  void answer_edit(std::size_t place, const EditResult& result) {
    if (result.not_a_number) {
      return refuse(place, {"not-a-number", "the value or the sum is no whole number of 64 bits"});
    }
    const Result<WriteAnswer>& answer = result.write.answer;
    const bool absent = answer && answer->kind == WriteAnswer::Kind::condition_failed && answer->version.is_nil();
    if (absent) return refuse(place, nothing_stored());
    answer_write(place, result.write);
    if (!result.record) return;
    std::string& out = results_[place];
    if (operations_[place].kind == OperationKind::add) out.append(",\"value\":").append(result.record->value.bytes);
    if (result.record->expires_at_ms) append_json_member(out, "expires_at", rfc3339(*result.record->expires_at_ms));
  }

  void answer_restore(std::size_t place, const Result<Outcome>& outcome) {
    const StoreOperation& operation = operations_[place];
    if (!outcome) return answer_write(place, {operation.version, fail(outcome.error())});
    if (outcome->verdict == Verdict::refused) {
      return refuse(place, {"internal", "the store can never take this value; nothing was changed"});
    }
    // `applied` may be the answer to the first time. The key can have been written or deleted since then.
    const bool restored = outcome->verdict == Verdict::applied && outcome->version == outcome->current;
    const int status = restored && outcome->effect == Effect::created ? 201 : 200;
    std::string& out = succeed(place, status, outcome->current);
    if (!restored || !request_.write.minimal) append_json_member(out, "outcome", restored ? "restored" : "superseded");
  }

  void answer_get(std::size_t place, const Result<ReadAnswer>& found) {
    if (!found) return refuse(place, problem_of(found.error()));
    if (!found->record) return refuse(place, nothing_stored());
    const Record& record = *found->record;
    std::string& out = results_[place];
    out = "{\"status\":200,";
    append_entry_members(out, operations_[place].key->text(), record, record.value.bytes.size(), EntryValue::readable);
  }

  const Services& services_;
  const Request& request_;
  const std::string request_id_;  // in every problem of the batch
  std::vector<StoreOperation> operations_;
  std::vector<std::string> results_;
  bool has_reads_ = false;
  std::map<std::string_view, Version> written_;  // by key: what the batch's own reads must show
  const Deadline deadline_;
  std::size_t held_bytes_ = 0;      // by results of reads
  std::optional<Problem> no_room_;  // for more of them; no further value is read then
};

}  // namespace

Task<std::optional<Problem>> run_batch(const Services& services, Request& request, Response& response) {
  std::vector<StoreOperation> operations;
  const std::string_view type = request.head.header(Header::content_type).value_or("");
  if (auto problem =
          co_await parse_batch_body(request.body, services.value_bytes_max, request.turn, operations, type)) {
    co_return problem;
  }
  free_buffer(request.body);
  if (auto problem = Access::check_rate(request, operations.size())) co_return problem;
  const auto count = [&](OperationKind kind) {
    return static_cast<std::size_t>(std::ranges::count(operations, kind, &StoreOperation::kind));
  };
  if (count(OperationKind::restore) > 0 && Access::still_allowed(request.identity, Right::admin, {})) {
    Access::log_admin_operation(request, "restore");
  }
  const std::size_t writes = operations.size() - count(OperationKind::get);
  std::optional<Line::Places> places;
  if (writes > 0 && request.batch_writes != nullptr) {
    const Deadline deadline = Deadline::after(MonotonicClock::now(), services.store_timeout);
    places.emplace(*request.batch_writes, writes);
    co_await places->free();
    if (deadline.expired(MonotonicClock::now())) {
      co_return Problem{"overloaded", "earlier batches of this client took too long; nothing was changed"};
    }
  }
  BatchRun run(services, request, std::move(operations));
  response.headers.append("Content-Type: application/json\r\nCache-Control: no-store\r\n");
  if (request.write.minimal) response.headers.append("Preference-Applied: return=minimal\r\n");
  response.body = co_await run.run();
  co_return std::nullopt;
}

}  // namespace armazem::http
