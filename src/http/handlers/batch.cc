#include "http/handlers/handlers.h"

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <utility>

#include "async/line.h"
#include "core/limits.h"
#include "core/text.h"
#include "http/handlers/batch_results.h"
#include "http/handlers/collections.h"
#include "http/protocol/field_values.h"
#include "http/server/access.h"
#include "http/server/no_room.h"
#include "service/operation_list.h"

namespace armazem::http {
namespace {

using OperationKind = StoreOperation::Kind;
using Places = boost::container::small_vector<std::size_t, 1>;  // of operations in the batch

// Reads under way at a time: they bound how much more than `batch_answer_bytes_max` an answer can become.
constexpr std::size_t reads_at_once = 16;

// One batch while it is handled. Its coroutines point into it.
class BatchRun {
 public:
  BatchRun(const Services& services, const Request& request, std::vector<StoreOperation> operations)
      : services_(services),
        request_(request),
        operations_(std::move(operations)),
        results_(request, operations_.size()),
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
    if (!request_.write.after.is_nil()) co_await wait_for_earlier_write();
    TaskScope running(co_await this_executor());
    std::vector<std::size_t> restores;  // that are the only write of their key, as in an import
    for (const auto& [key, places] : writes) {
      const StoreOperation& first = operations_[places[0]];
      if (places.size() > 1 || first.kind != OperationKind::restore) running.spawn(write_in_order(places));
      else if (const auto problem = check(first)) refuse(places[0], *problem);
      else restores.push_back(places[0]);
    }
    if (!restores.empty()) (void)co_await restore(restores);
    bool full = false;
    for (std::size_t i = 0; i < reads.size(); ++i) {
      if (i % reads_at_once == 0) {
        co_await running.join();
        co_await others_first(request_.turn);
        full = held_bytes_ + wasted_bytes_ >= limits::batch_answer_bytes_max;
      }
      running.spawn(read(reads[i], full));
    }
    co_await running.join();
    co_return results_.finish();
  }

 private:
  [[nodiscard]] static bool depends_on_store(const StoreOperation& operation) noexcept {
    return operation.is_edit() || operation.condition.kind != Condition::Kind::none;
  }

  Task<void> wait_for_earlier_write() {
    std::vector<DeclaredKey> keys;
    for (const StoreOperation& operation : operations_) {
      if (!check_right(request_, operation)) keys.push_back({*operation.key, false});
    }
    if (keys.empty() || std::ranges::none_of(operations_, depends_on_store)) co_return;
    const Result<void> arrived =
        co_await services_.reader->wait_for(keys, request_.write.after, deadline_, services_.barrier);
    if (!arrived) not_arrived_ = problem_of(arrived.error());
    const Tick token = request_.write.after.tick();
    while (const auto until = services_.clock->wait_to_stamp_above(token)) co_await sleep_until(*until);
  }

  // Each waits for the one before it, so that no new stamp can change their order. Where there is an edit, all up to
  // the next restore are one transaction: it must not overtake a write that is still in the queue.
  Task<void> write_in_order(const Places& places) {
    Places allowed;
    for (const std::size_t place : places) {
      if (const auto problem = check(operations_[place])) refuse(place, *problem);
      else allowed.push_back(place);
    }
    const auto restores = [this](std::size_t i) { return operations_[i].kind == OperationKind::restore; };
    const auto edits = [this](std::size_t i) { return operations_[i].is_edit(); };
    bool failed = false;
    bool pending = false;
    auto run_end = allowed.begin();  // of the operations between two restores
    bool run_edits = false;
    Tick newest;
    for (auto next = allowed.begin(); next != allowed.end();) {
      if (next >= run_end) {
        run_end = std::find_if(next, allowed.end(), restores);
        run_edits = std::any_of(next, run_end, edits);
      }
      const std::size_t place = *next++;
      if (failed || (pending && run_edits)) {
        refuse(place, {"overloaded",
                       "an earlier operation of this batch on the same key has no outcome; this one was not tried"});
      } else if (restores(place)) {
        failed = !co_await restore(std::span(&place, 1));
      } else if (run_edits) {
        const std::span<const std::size_t> run(&*(next - 1), static_cast<std::size_t>(run_end - next) + 1);
        next = run_end;
        failed = !co_await edit(run);
      } else {
        StoreOperation& operation = operations_[place];
        WriteRequest write = make_write(request_, operation, idempotency_key(place));
        // After one that is still in the queue, the next need not be waited for: the queue keeps their order.
        if (pending && operation.condition.kind == Condition::Kind::none) write.respond_async = true;
        write.caller_waits_for_time = true;
        const WriteResult result = co_await services_.writer->write(std::move(write));
        if (result.answer) newest = std::max(newest, result.operation.tick());
        failed = !result.answer;
        pending = pending || (result.answer && result.answer->kind == WriteAnswer::Kind::accepted);
        answer_write(place, result);
      }
    }
    while (const auto until = services_.clock->wait_to_answer(newest)) co_await sleep_until(*until);
  }

  // Returns whether they have an outcome.
  Task<bool> edit(std::span<const std::size_t> places) {
    const OpId op = op_of_edits(places.back());
    std::vector<StoreOperation> run;
    run.reserve(places.size());
    for (const std::size_t place : places) {
      Value value = std::move(operations_[place].value);
      run.emplace_back(operations_[place]).value = std::move(value);
    }
    const std::string receipt = receipt_name(idempotency_key(places.front()), run);
    const auto list = std::make_shared<OperationList>(std::move(run), OperationList::Mode::one_by_one, op, receipt);
    list->client = request_.client;
    const Version sent = services_.clock->stamp(OpId());
    const Deadline deadline = Deadline::after(MonotonicClock::now(), services_.store_timeout);
    Result<Transactor::Done> done = co_await services_.transactor->write(list, deadline);
    if (done == Transactor::Done::reads_too_much) {
      done = fail(ErrorCode::internal, "the value is much larger than --value-max allows; nothing was changed");
    }
    for (std::size_t i = 0; i < places.size(); ++i) {
      const StoreOperation& operation = operations_[places[i]];
      if (!done) {
        refuse(places[i], transaction_problem(done.error(), op, sent, *operation.key));
        continue;
      }
      OperationResult& result = list->answer.results[i];
      if (result.wrote()) wrote(operation.key->text(), result.version);
      results_.add(places[i], operation, result);
    }
    co_return done.has_value();
  }

  // The one that earlier releases gave to this operation, so that a request is also recognised across an upgrade.
  [[nodiscard]] OpId op_of_edits(std::size_t last) const {
    if (request_.write.idempotency_key.empty()) return services_.ops->next();
    const StoreOperation& operation = operations_[last];
    std::string type = operation.value.content_type;  // no put has the type of an add or a touch
    if (operation.kind == OperationKind::add) type = "add " + std::to_string(operation.amount);
    if (operation.kind == OperationKind::touch) type = "touch";
    const auto kind = operation.kind == OperationKind::remove ? Mutation::Kind::remove : Mutation::Kind::put;
    return digest_op_id(
        {idempotency_key(last), kind, operation.key->text(), type, operation.value.bytes, operation.ttl_seconds});
  }

  // Returns whether each has an outcome.
  Task<bool> restore(std::span<const std::size_t> places) {
    std::vector<Mutation> all;
    all.reserve(places.size());
    for (const std::size_t place : places) {
      StoreOperation& op = operations_[place];
      all.push_back({Mutation::Kind::put, *op.key, std::move(op.value), op.version, op.condition, op.expires_at_ms});
      all.back().client = request_.client;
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

  [[nodiscard]] std::optional<Problem> check(const StoreOperation& operation) const {
    if (auto problem = check_right(request_, operation)) return problem;
    if (depends_on_store(operation) && request_.write.respond_async) return respond_async_conditional();
    if (depends_on_store(operation) && not_arrived_) return not_arrived_;
    // A condition only compares, so its version may be far ahead.
    if (operation.kind != OperationKind::restore) return std::nullopt;
    const Result<void> observed = services_.clock->check(operation.version);
    if (observed) return std::nullopt;
    return restored_too_far_ahead(observed.error());
  }

  Task<void> read(std::size_t place, bool full) {
    const Key& key = *operations_[place].key;
    std::optional<Problem> problem = check_right(request_, operations_[place]);
    if (!problem && full) {
      problem =
          Problem{"batch-too-large", "the results before this one are as large as an answer may be; ask for it again"};
      problem->limit = limits::batch_answer_bytes_max;
    }
    if (!problem) problem = no_room_;
    if (problem) {
      refuse(place, *problem);
      co_return;
    }
    const ReadRequest how{request_.read.strong, written_[key.text()], request_.read.max_stale};
    Result<ReadAnswer> found = co_await services_.reader->read(key, how, deadline_);
    if (has_head(found)) found = co_await assemble(services_, request_, key, *found->record, deadline_);
    if (has_head(found)) {
      wasted_bytes_ += services_.value_bytes_max;
      refuse(place, collection_too_large(*found->record, services_.value_bytes_max));
      co_return;
    }
    const std::size_t size = found && found->record ? found->record->value.bytes.size() : 0;
    held_bytes_ += size;
    problem = co_await prepare_answer(request_, size > uncounted_bytes_max ? held_bytes_ : 0);
    if (!problem) {
      held_bytes_ += answer_get(place, found).size() - size;  // JSON may be longer
      problem = count_answer(request_, held_bytes_);
    }
    if (!problem) co_return;
    refuse(place, *problem);
    no_room_ = std::move(problem);
  }

  std::string& refuse(std::size_t place, const Problem& problem, const Version& version = {}) {
    return results_.refuse(place, *operations_[place].key, problem, version);
  }
  std::string& succeed(std::size_t place, int status, const Version& version) {
    const Key& key = *operations_[place].key;
    if (status != 202) wrote(key.text(), version);
    return results_.succeed(place, key, status, version);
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
      refuse(place, expiry_in_the_past());
      return;
    }
    if (const auto problem = problem_of(result, operations_[place].condition, key)) {
      const bool left_tombstone = result.answer && result.answer->kind == Kind::nothing_to_delete;
      if (left_tombstone) wrote(key, result.answer->version);
      refuse(place, *problem, left_tombstone ? result.answer->version : Version());
      return;
    }
    const auto& [kind, version, replayed] = *result.answer;
    std::string& out = succeed(place, status_of(kind), version);
    if (kind == Kind::accepted) append_json_member(out, "operation", operation_path(version, key));
  }

  void answer_restore(std::size_t place, const Result<Outcome>& outcome) {
    const StoreOperation& operation = operations_[place];
    if (!outcome) return answer_write(place, {operation.version, fail(outcome.error())});
    if (outcome->verdict == Verdict::refused) {
      refuse(place, {"internal", "the store can never take this value; nothing was changed"});
      return;
    }
    // `applied` may be the answer to the first time. The key can have been written or deleted since then.
    const bool restored = outcome->verdict == Verdict::applied && outcome->version == outcome->current;
    const int status = restored && outcome->effect == Effect::created ? 201 : 200;
    std::string& out = succeed(place, status, outcome->current);
    if (!restored || !request_.write.minimal) append_json_member(out, "outcome", restored ? "restored" : "superseded");
  }

  const std::string& answer_get(std::size_t place, const Result<ReadAnswer>& found) {
    if (!found) return refuse(place, problem_of(found.error()));
    if (!found->record) return refuse(place, nothing_stored());
    return results_.found(place, *operations_[place].key, *found->record);
  }

  const Services& services_;
  const Request& request_;
  std::vector<StoreOperation> operations_;
  BatchResults results_;
  std::optional<Problem> not_arrived_;  // the write of Armazem-Min-Version
  bool has_reads_ = false;
  std::map<std::string_view, Version> written_;  // by key: what the batch's own reads must show
  const Deadline deadline_;
  std::size_t held_bytes_ = 0;      // by results of reads
  std::size_t wasted_bytes_ = 0;    // read of collections that were too large
  std::optional<Problem> no_room_;  // for more of them; no further value is read then
};

}  // namespace

Task<std::optional<Problem>> run_batch(const Services& services, Request& request, Response& response) {
  BatchBody body;
  const std::string_view type = request.head.header(Header::content_type).value_or("");
  if (auto problem = co_await parse_batch_body(request.body, services.value_bytes_max, request.turn, body, type)) {
    co_return problem;
  }
  std::vector<StoreOperation>& operations = body.operations;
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
  response.headers.append("Content-Type: application/json\r\nCache-Control: no-store\r\n");
  if (request.write.minimal) response.headers.append("Preference-Applied: return=minimal\r\n");
  if (body.atomic) co_return co_await run_atomically(services, request, std::move(operations), response.body);
  BatchRun run(services, request, std::move(operations));
  response.body = co_await run.run();
  co_return std::nullopt;
}

}  // namespace armazem::http
