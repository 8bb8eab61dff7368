// PUT /store/{key}?upload=: one part of a collection of any size (service/upload_step.h).
#include <algorithm>
#include <memory>
#include <utility>

#include "core/text.h"
#include "http/handlers/batch_results.h"
#include "http/handlers/collection_query.h"
#include "http/server/access.h"
#include "service/upload_step.h"

namespace armazem::http {
namespace {

// Each member of a hash may rewrite another page, and the writes of other clients wait for one step.
constexpr std::size_t step_members_max = 250;
constexpr std::size_t step_bytes = std::size_t{256} << 10;
// The position of a step has the number of its part above these bits, and that of its first member in them.
constexpr unsigned position_member_bits = 32;

std::int64_t upload_position(std::uint64_t part, std::size_t member) noexcept {
  return static_cast<std::int64_t>(part << position_member_bits | member);
}

std::size_t end_of_step(const Collection& members, std::size_t first) noexcept {
  std::size_t end = first;
  for (std::size_t bytes = 0; end < members.size() && end - first < step_members_max && bytes < step_bytes; ++end) {
    bytes += members[end].name.size() + members[end].value.size();
  }
  return end;
}

std::optional<Problem> check_uploaded(const Collection& members, Shape shape, std::size_t value_bytes_max) {
  for (const CollectionMember& member : members) {
    const std::size_t size = std::max(member.name.size(), has_values(shape) ? member.value.size() : 0);
    if (size > value_bytes_max) return value_too_large(value_bytes_max, size);
  }
  return std::nullopt;
}

// Returns nullopt if the step is applied or decided.
Task<std::optional<Problem>> run_upload_step(const Services& services, const Key& key,
                                             const std::shared_ptr<UploadStep>& step) {
  const OpId op = services.ops->next();
  step->op = op;
  for (const bool is_large : {false, true}) {
    step->is_large = is_large;
    const Version sent = services.clock->stamp(OpId());
    const Deadline deadline = Deadline::after(MonotonicClock::now(), services.store_timeout);
    const Result<Transactor::Done> done = co_await services.transactor->write(step, deadline);
    if (!done) co_return transaction_problem(done.error(), op, sent, key);
    if (*done != Transactor::Done::yes) continue;
    switch (step->answer) {
      case UploadStep::Answer::added:
      case UploadStep::Answer::decided: co_return std::nullopt;
      case UploadStep::Answer::out_of_order:
        co_return Problem{"upload-broken",
                          "the part does not continue this upload, or the upload has expired; begin again with another "
                          "id and part 0"};
      case UploadStep::Answer::store_too_old:
        co_return Problem{"upgrade-unfinished",
                          "the cluster stores large collections only after 'armazem migrate --finish'"};
      case UploadStep::Answer::writes_too_much: break;
    }
  }
  co_return Problem{"internal", "the store can never take this part; the key was not changed"};
}

std::optional<Problem> answer_upload(const Request& request, const Key& key, const StoreOperation& completion,
                                     const OperationResult& result, Response& response) {
  if (auto problem = problem_of(completion, result)) return problem;
  const bool is_new = result.status == OperationResult::Status::created;
  const WriteAnswer answer{is_new ? WriteAnswer::Kind::created : WriteAnswer::Kind::replaced, result.version};
  if (completion.kind != StoreOperation::Kind::restore) {
    return answer_write(request, key.text(), {result.version, answer}, response);
  }
  response.status = status_of(answer.kind);
  response.headers.append("Content-Type: application/json\r\nCache-Control: no-store\r\n");
  append_key_and_version(response.body.append("{"), key.text(), result.version);
  append_json_member(response.body, "outcome", result.version == completion.version ? "restored" : "superseded");
  response.body.append("}\n");
  return std::nullopt;
}

// A client chooses this version. While it lay in the future, it would hold up or supersede other writes.
Task<std::optional<Problem>> wait_for_restored_version(HybridClock& clock, Version version) {
  if (const Result<void> checked = clock.check(version); !checked) co_return restored_too_far_ahead(checked.error());
  while (const auto until = clock.wait_to_stamp_above(version.tick())) co_await sleep_until(*until);
  while (const auto until = clock.wait_to_answer(version.tick())) co_await sleep_until(*until);
  co_return std::nullopt;
}

}  // namespace

Task<std::optional<Problem>> upload_part(const Services& services, Request& request, Response& response) {
  UploadQuery query;
  if (auto problem = parse_upload_query(request.query, query)) co_return problem;
  const Key& key = *request.key;  // NOLINT(bugprone-unchecked-optional-access): The router has set it.
  const Shape shape = shape_of(request.head.header(Header::content_type).value_or(""));
  const auto bytes = std::make_shared<const std::string>(std::move(request.body));
  const std::optional<Collection> members = decode_collection(*bytes, shape);
  if (!members) {
    co_return Problem{"body-invalid", "the body is not the flat form of a " + std::string(row_of(shape).name)};
  }
  if (auto problem = check_uploaded(*members, shape, services.value_bytes_max)) co_return problem;
  StoreOperation completion;
  completion.condition = request.write.condition;
  completion.ttl_seconds = request.write.ttl_seconds;
  completion.expires_at_ms = query.expires_at_ms;
  if (query.version) {
    completion.kind = StoreOperation::Kind::restore;
    completion.version = *query.version;
    Access::log_admin_operation(request, "restore");
    if (auto problem = co_await wait_for_restored_version(*services.clock, completion.version)) co_return problem;
  }
  if (query.is_last) {
    const Deadline deadline = Deadline::after(MonotonicClock::now(), services.store_timeout);
    std::vector<DeclaredKey> keys(1, DeclaredKey{key, false});
    if (auto problem = co_await wait_for_token(services, request, std::move(keys), deadline)) co_return problem;
  }
  for (std::size_t first = 0; first < members->size();) {
    const std::size_t end = end_of_step(*members, first);
    const bool ends_part = end == members->size();
    const std::span<const CollectionMember> some = std::span(*members).subspan(first, end - first);
    const std::int64_t next = ends_part ? upload_position(query.part + 1, 0) : upload_position(query.part, end);
    UploadStep::Piece piece{upload_position(query.part, first), next, shape, {some.begin(), some.end()}, bytes};
    const bool completes = ends_part && query.is_last;
    const auto step = std::make_shared<UploadStep>(key, query.id, std::move(piece),
                                                   completes ? std::optional(completion) : std::nullopt);
    step->client = request.client;
    if (auto problem = co_await run_upload_step(services, key, step)) co_return problem;
    if (completes) co_return answer_upload(request, key, completion, step->result, response);
    first = end;
    co_await others_first(request.turn);
  }
  response.status = 204;
  co_return std::nullopt;
}

}  // namespace armazem::http
