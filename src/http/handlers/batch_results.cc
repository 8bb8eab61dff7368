#include "http/handlers/batch_results.h"

#include <utility>

#include "core/stamps.h"
#include "core/text.h"
#include "http/protocol/field_values.h"
#include "http/server/access.h"

namespace armazem::http {

std::string& BatchResults::refuse(std::size_t place, const Key& key, const Problem& problem, const Version& version) {
  std::string& out = results_[place];
  out = "{\"status\":" + std::to_string(info(problem.type).status);
  append_json_member(out, "key", key.text());
  if (!version.is_nil()) append_json_member(out, "version", version.text());
  out.append(",\"problem\":");
  append_problem(out, problem, request_id_);
  return out;
}

std::string& BatchResults::succeed(std::size_t place, const Key& key, int status, const Version& version) {
  std::string& out = results_[place];
  out.reserve(request_.write.minimal ? 0 : key.text().size() + 100);
  out.assign("{\"status\":").append(std::to_string(status));
  if (request_.write.minimal) return out;
  if (version.is_nil()) {
    append_json_member(out, "key", key.text());
  } else {
    out.push_back(',');
    append_key_and_version(out, key.text(), version);
  }
  return out;
}

std::string& BatchResults::found(std::size_t place, const Key& key, const Record& record) {
  std::string& out = results_[place];
  out = "{\"status\":200,";
  append_entry_members(out, key.text(), record, record.value.bytes.size(), EntryValue::readable);
  return out;
}

void BatchResults::add(std::size_t place, const StoreOperation& operation, OperationResult& result) {
  using Status = OperationResult::Status;
  const Key& key = *operation.key;  // NOLINT(bugprone-unchecked-optional-access): set by the parser
  if (result.status == Status::found) {
    found(place, key, {std::move(result.value), false, result.version, result.expires_at_ms, {}});
    return;
  }
  const std::optional<Problem> problem = problem_of(operation, result);
  const int status = result.status == Status::created ? 201 : result.status == Status::deleted ? 204 : 200;
  std::string& out = problem ? refuse(place, key, *problem, result.wrote() ? result.version : Version())
                             : succeed(place, key, status, result.version);
  if (result.status == Status::forgotten) return;
  if (result.number) out.append(",\"value\":").append(std::to_string(*result.number));
  if (result.expires_at_ms) append_json_member(out, "expires_at", rfc3339(*result.expires_at_ms));
}

std::string BatchResults::finish() {
  std::string out = "{\"results\":[";
  for (std::string& result : results_) out.append(std::exchange(result, {})).append("},");
  if (!results_.empty()) out.pop_back();
  out.append("]}\n");
  return out;
}

std::optional<Problem> problem_of(const StoreOperation& operation, const OperationResult& result) {
  using Status = OperationResult::Status;
  switch (result.status) {
    case Status::created:
    case Status::replaced:
    case Status::deleted:
    case Status::found:
    case Status::holds: return std::nullopt;
    case Status::nothing_to_delete:
      return Problem{"not-found", "no value is stored under this key; nothing was deleted"};
    case Status::absent: return nothing_stored();
    case Status::forgotten:
      return Problem{"outcome-unknown", "this batch was applied before, and what it read here was not kept"};
    case Status::condition_failed: return condition_problem(operation.condition, result.version);
    case Status::not_a_number:
      return Problem{"not-a-number",
                     "the value or the sum is no whole number of 64 bits; blanks and line breaks count, too"};
    case Status::out_of_range: {
      const std::int64_t value = result.number.value_or(0);
      const bool below = value + operation.amount < operation.min;
      return Problem{"out-of-range", "the value is " + std::to_string(value) + ", and the sum would be " +
                                         (below ? "less than \"min\", " + std::to_string(operation.min)
                                                : "more than \"max\", " + std::to_string(operation.max))};
    }
    case Status::already_expired: return expiry_in_the_past();
    case Status::too_large: break;  // It ends an atomic batch, which knows the limit.
  }
  return Problem{"internal", "unknown result"};
}

Problem transaction_problem(const Error& error, OpId op, const Version& sent, const Key& key) {
  Problem problem = problem_of(error);
  if (error.code == ErrorCode::outcome_unknown) {
    problem.operation = operation_path(Version::make(sent.tick(), stamps::op_for(op, false)), key.text());
  }
  return problem;
}

Problem expiry_in_the_past() { return {"ttl-invalid", "\"expires_at\" lies in the past; nothing was changed"}; }

// With such a version, the key would supersede every write that was answered with 202 until that time.
Problem restored_too_far_ahead(const Error& of_clock) {
  return {"version-too-far-ahead",
          of_clock.message +
              ". If a clock was ahead when the key was written, give it a new version: armazem import --as-new"};
}

std::optional<Problem> check_right(const Request& request, const StoreOperation& operation) {
  using Kind = StoreOperation::Kind;
  const std::string& key = operation.key->text();  // NOLINT(bugprone-unchecked-optional-access): set by the parser
  if (!operation.writes()) return Access::check(request, Right::read, key);
  if (operation.kind == Kind::remove) return Access::check(request, Right::remove, key);
  std::optional<Problem> problem;
  // The answer has the sum.
  if (operation.kind == Kind::add) problem = Access::check(request, Right::read, key);
  if (operation.kind == Kind::restore) problem = Access::check(request, Right::admin, {});
  return problem ? problem : Access::check(request, Right::write, key);
}

}  // namespace armazem::http
