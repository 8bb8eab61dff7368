// POST /batch with "atomic": one transaction. If an operation fails, its problem is the answer of the whole request.
#include <algorithm>
#include <cstring>
#include <memory>
#include <utility>

#include "core/stamps.h"
#include "core/text.h"
#include "http/handlers/batch_results.h"
#include "http/handlers/collections.h"
#include "http/server/no_room.h"
#include "service/operation_list.h"

namespace armazem::http {
namespace {

using AtomicAnswer = OperationList::Answer;

// Room for the values of reads is taken before the transaction, whose answer can no longer be refused. If this much is
// not enough, it has had no effect, and runs again with more.
constexpr std::size_t first_answer_bytes = std::size_t{128} << 10;

Problem at_operation(Problem problem, std::size_t place, const StoreOperation& operation) {
  const std::string field = "operations[" + std::to_string(place) + "]";
  const std::string& key = operation.key->text();  // NOLINT(bugprone-unchecked-optional-access): set by the parser
  problem.detail = field + ", key " + json_string(key) + ": " + problem.detail + ". No operation was applied";
  return std::move(problem).with_field(field);
}

Problem over_transaction_limit(std::string_view what, std::size_t limit) {
  return Problem{"batch-too-large", "the values that an atomic batch " + std::string(what) + " may have " +
                                        std::to_string(limit) + " bytes in total. No operation was applied"}
      .with_limit(limit);
}

Problem failure_of(const OperationList& list) {
  const std::size_t place = list.answer.results.size() - 1;
  const StoreOperation& operation = list.operations()[place];
  const OperationResult& result = list.answer.results.back();
  // For a touch. A 404 of the whole request would say that there is no /batch.
  Problem problem = condition_problem({Condition::Kind::if_present, {}}, {});
  if (result.status != OperationResult::Status::absent) problem = problem_of(operation, result).value_or(problem);
  if (result.status == OperationResult::Status::too_large) {
    problem = collection_too_large(static_cast<std::uint64_t>(result.number.value_or(0)), list.collection_bytes_max);
  }
  return at_operation(std::move(problem), place, operation);
}

std::shared_ptr<OperationList> make_atomic_list(const Services& services, const Request& request,
                                                std::vector<StoreOperation> operations) {
  // An Idempotency-Key has no blanks, so no other request has the same text.
  const std::string_view given = request.write.idempotency_key;
  const std::string receipt = given.empty() ? "" : receipt_name(std::string(given) + " atomic", operations);
  std::uint64_t bits = 0;
  std::memcpy(&bits, receipt.data(), std::min(sizeof bits, receipt.size()));
  const OpId op = receipt.empty() ? services.ops->next() : stamps::of_request(bits);
  return std::make_shared<OperationList>(std::move(operations), OperationList::Mode::atomic, op, receipt);
}

// nullopt: the list has its answer.
Task<std::optional<Problem>> decide_atomic_list(const Services& services, const Request& request,
                                                const std::shared_ptr<OperationList>& list, Deadline deadline) {
  const std::size_t bytes_max = services.transactor->bytes_max();
  const auto written = std::ranges::find_if(list->operations(), &StoreOperation::writes);
  const Version sent = services.clock->stamp(OpId());
  const bool reads = std::ranges::count(list->operations(), StoreOperation::Kind::get, &StoreOperation::kind) > 0;
  list->client = request.client;
  list->collection_bytes_max = services.value_bytes_max;
  list->answer_bytes_max =
      reads && !count_answer(request, first_answer_bytes) ? first_answer_bytes : uncounted_bytes_max;
  while (true) {
    const std::size_t room = list->answer_bytes_max;
    Task<Result<Transactor::Done>> deciding = list->only_reads() ? services.transactor->read(*list, room, deadline)
                                                                 : services.transactor->write(list, deadline);
    const Result<Transactor::Done> done = co_await std::move(deciding);
    if (!done && list->only_reads()) co_return problem_of(done.error());
    // NOLINTNEXTLINE(bugprone-unchecked-optional-access): a list has its op id and its keys
    if (!done) co_return transaction_problem(done.error(), *list->op, sent, *written->key);
    const bool has_run = *done == Transactor::Done::yes;
    if (has_run && list->answer.kind != AtomicAnswer::Kind::needs_room) break;
    const std::size_t needed = has_run ? list->answer.value_bytes : std::min(8 * room, bytes_max);
    const bool may_grow = has_run ? needed <= bytes_max : list->only_reads() && room < bytes_max;
    if (!may_grow) co_return over_transaction_limit("reads", bytes_max);
    if (auto problem = count_answer(request, needed)) co_return problem;
    list->answer_bytes_max = needed;
  }
  if (list->answer.kind == AtomicAnswer::Kind::writes_too_much) co_return over_transaction_limit("writes", bytes_max);
  if (list->answer.kind == AtomicAnswer::Kind::assembles_too_much) {
    co_return Problem{"batch-too-large",
                      "the collections that this atomic batch reads have too many members; read them in several "
                      "batches. No operation was applied"};
  }
  if (list->answer.kind == AtomicAnswer::Kind::failed) co_return failure_of(*list);
  co_return std::nullopt;
}

}  // namespace

Task<std::optional<Problem>> wait_for_token(const Services& services, const Request& request,
                                            std::vector<DeclaredKey> keys, Deadline deadline) {
  const Version& token = request.write.after;
  const Result<void> arrived = co_await services.reader->wait_for(keys, token, deadline, services.barrier);
  if (!arrived) co_return problem_of(arrived.error());
  while (const auto until = services.clock->wait_to_stamp_above(token.tick())) co_await sleep_until(*until);
  co_return std::nullopt;
}

Task<std::optional<Problem>> run_atomically(const Services& services, const Request& request,
                                            std::vector<StoreOperation> operations, std::string& body) {
  if (request.write.respond_async) co_return respond_async_conditional();
  for (std::size_t i = 0; i < operations.size(); ++i) {
    if (auto problem = check_right(request, operations[i])) co_return at_operation(*problem, i, operations[i]);
  }
  BatchResults results(request, operations.size());
  if (operations.empty()) {
    body = results.finish();
    co_return std::nullopt;
  }
  const Deadline deadline = Deadline::after(MonotonicClock::now(), services.store_timeout);
  if (!request.write.after.is_nil()) {
    std::vector<DeclaredKey> keys;
    keys.reserve(operations.size());
    // NOLINTNEXTLINE(bugprone-unchecked-optional-access): set by the parser
    for (const StoreOperation& operation : operations) keys.push_back({*operation.key, false});
    if (auto problem = co_await wait_for_token(services, request, std::move(keys), deadline)) co_return problem;
  }
  const std::shared_ptr<OperationList> list = make_atomic_list(services, request, std::move(operations));
  if (auto problem = co_await decide_atomic_list(services, request, list, deadline)) co_return problem;
  for (std::size_t i = 0; i < list->operations().size(); ++i) {
    OperationResult& result = list->answer.results[i];
    if (result.value.bytes.size() > uncounted_bytes_max) co_await others_first(request.turn);
    results.add(i, list->operations()[i], result);
  }
  body = results.finish();
  co_return std::nullopt;
}

}  // namespace armazem::http
