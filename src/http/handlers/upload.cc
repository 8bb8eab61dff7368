// PUT /store/{key}?upload=: one part of a collection of any size (service/upload_step.h).
#include <algorithm>
#include <memory>
#include <utility>

#include "core/member_reader.h"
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
constexpr std::size_t members_checked_in_a_row = 65'536;
// The position of a step has the number of its part above these bits, and that of its first member in them.
constexpr unsigned position_member_bits = 32;

std::int64_t upload_position(std::uint64_t part, std::size_t member) noexcept {
  return static_cast<std::int64_t>(part << position_member_bits | member);
}

// A decoded member takes 32 bytes, and a member of a part may have only one. So only those of one step are kept.
Task<std::optional<Problem>> check_uploaded(const Services& services, const Request& request, std::string_view bytes,
                                            Shape shape) {
  MemberReader reader(bytes, shape);
  for (std::size_t count = 1;; ++count) {
    const std::optional<CollectionMember> member = reader.next();
    if (!member) {
      co_return Problem{"body-invalid", "the body is not the flat form of a " + std::string(row_of(shape).name)};
    }
    const std::size_t size = std::max(member->name.size(), has_values(shape) ? member->value.size() : 0);
    if (size > services.value_bytes_max) co_return value_too_large(services.value_bytes_max, size);
    if (reader.is_at_end()) co_return std::nullopt;
    if (count % members_checked_in_a_row == 0) co_await others_first(request.turn);
  }
}

// Divides a part that was checked into the pieces of its steps.
class PartPieces {
 public:
  PartPieces(std::shared_ptr<const std::string> bytes, Shape shape, std::uint64_t part) noexcept
      : bytes_(std::move(bytes)), shape_(shape), part_(part), rest_(*bytes_, shape) {}

  [[nodiscard]] bool is_at_end() const noexcept { return rest_.is_at_end(); }
  [[nodiscard]] std::int64_t end_position() const noexcept { return upload_position(part_ + 1, 0); }

  // Returns the first members that were not passed yet.
  [[nodiscard]] UploadStep::Piece next(std::size_t members_max) const {
    MemberReader reader = rest_;
    Collection members;
    for (std::size_t bytes = 0; members.size() < members_max && bytes < step_bytes;) {
      const std::optional<CollectionMember> member = reader.next();
      if (!member) break;
      bytes += member->name.size() + member->value.size();
      members.push_back(*member);
    }
    const std::int64_t end = reader.is_at_end() ? end_position() : upload_position(part_, passed_ + members.size());
    return {upload_position(part_, passed_), end, shape_, std::move(members), bytes_};
  }

  void pass_to(std::int64_t position) noexcept {
    while (upload_position(part_, passed_) < position && rest_.next()) ++passed_;
  }

 private:
  std::shared_ptr<const std::string> bytes_;
  Shape shape_;
  std::uint64_t part_;
  MemberReader rest_;
  std::size_t passed_ = 0;
};

Problem broken_upload() {
  return {"upload-broken",
          "the part does not continue this upload, or the upload has expired; begin again with another id and part 0"};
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

// Only the last part uses `completion`.
Task<std::optional<Problem>> add_part(const Services& services, const Request& request, const Key& key,
                                      const UploadQuery& query, PartPieces pieces, const StoreOperation& completion,
                                      Response& response) {
  using Answer = UploadStep::Answer;
  std::size_t members_max = step_members_max;
  bool is_large = false;
  while (!pieces.is_at_end()) {
    UploadStep::Piece piece = pieces.next(members_max);
    const std::size_t members = piece.members.size();
    const std::int64_t end = piece.next_position;
    const bool completes = query.is_last && end == pieces.end_position();
    const auto step = std::make_shared<UploadStep>(key, query.id, std::move(piece),
                                                   completes ? std::optional(completion) : std::nullopt);
    const OpId op = services.ops->next();
    step->op = op;
    step->client = request.client;
    step->is_large = std::exchange(is_large, false);
    const Version sent = services.clock->stamp(OpId());
    const Deadline deadline = Deadline::after(MonotonicClock::now(), services.store_timeout);
    const Result<Transactor::Done> done = co_await services.transactor->write(step, deadline);
    if (!done) co_return transaction_problem(done.error(), op, sent, key);
    switch (*done == Transactor::Done::yes ? step->answer : Answer::writes_too_much) {
      case Answer::added: pieces.pass_to(end); break;
      case Answer::decided: co_return answer_upload(request, key, completion, step->result, response);
      case Answer::partly_added:
        pieces.pass_to(step->result.number.value_or(end));
        if (pieces.is_at_end()) co_return broken_upload();  // The earlier attempt had other members.
        break;
      case Answer::out_of_order: co_return broken_upload();
      case Answer::writes_too_much:
        // Small members can lie in large pages. A large transaction delays all other writes, so it gets only one.
        if (step->is_large)
          co_return Problem{"internal", "the store can never take this part; the key was not changed"};
        is_large = members == 1;
        members_max = std::max<std::size_t>(members / 2, 1);
        break;
    }
    co_await others_first(request.turn);
  }
  response.status = 204;
  co_return std::nullopt;
}

}  // namespace

Task<std::optional<Problem>> upload_part(const Services& services, Request& request, Response& response) {
  UploadQuery query;
  if (auto problem = parse_upload_query(request.query, query)) co_return problem;
  const Key& key = *request.key;  // NOLINT(bugprone-unchecked-optional-access): The router has set it.
  const Shape shape = shape_of(request.head.header(Header::content_type).value_or(""));
  const auto bytes = std::make_shared<const std::string>(std::move(request.body));
  if (auto problem = co_await check_uploaded(services, request, *bytes, shape)) co_return problem;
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
  const PartPieces pieces(bytes, shape, query.part);
  co_return co_await add_part(services, request, key, query, pieces, completion, response);
}

}  // namespace armazem::http
