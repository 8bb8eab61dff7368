#include "http/server/access.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "core/ascii.h"
#include "http/server/routes.h"

namespace armazem::http {
namespace {

Caller caller_of(const Request& request) noexcept {
  return {.address = request.peer,
          .key = request.identity.key.get(),
          .now = request.begun,
          .method = to_string(request.head.method),
          .route = to_string(request.route),
          .request_id = request.head.header(Header::x_request_id).value_or("")};
}

ProblemType type_of_denial(Denial::Kind kind) noexcept {
  if (kind == Denial::Kind::no_key || kind == Denial::Kind::bad_key) return "unauthenticated";
  if (kind == Denial::Kind::forbidden) return "forbidden";
  return "too-many-requests";
}

std::optional<Problem> problem_of_denial(std::optional<Denial> denial) {
  if (!denial) return std::nullopt;
  Problem problem{type_of_denial(denial->kind), std::move(denial->detail)};
  problem.retry_after_seconds =
      std::max<std::int64_t>(1, std::chrono::ceil<std::chrono::seconds>(denial->wait).count());
  problem.request_id = std::move(denial->request_id);
  return problem;
}

// RFC 6750, section 2.1; the scheme is case-insensitive (RFC 9110, section 11.1). Empty: there is none.
std::string_view bearer_of(std::optional<std::string_view> authorization) noexcept {
  constexpr std::string_view scheme = "Bearer ";
  if (!authorization || !equal_ignoring_case(authorization->substr(0, scheme.size()), scheme)) return {};
  return authorization->substr(scheme.size());
}

}  // namespace

std::optional<Problem> Access::admit(armazem::Access& access, Request& request) {
  request.identity.access = &access;
  const RouteRow& row = row_of(request.route);
  const Caller caller = caller_of(request);
  if (row.part != Part::health) {
    if (auto denial = access.count(caller)) return problem_of_denial(std::move(denial));
  }
  if (!access.needs_keys()) return std::nullopt;
  const auto authorization = request.head.header(Header::authorization);
  if (row.key == KeyNeed::for_details) {
    request.details = access.would_allow(caller, bearer_of(authorization), Right::metrics);
  }
  const bool needs_key = row.key == KeyNeed::always || (row.key == KeyNeed::if_sent && authorization);
  if (!needs_key || request.head.method == Method::options) return std::nullopt;
  if (!authorization) {
    std::string detail = "an API key is needed: send 'Authorization: Bearer <id>.<secret>'";
    if (access.has_password()) detail += ", or the server's password in its place";
    return problem_of_denial(access.deny_without_key(caller, std::move(detail)));
  }
  auto key = access.authenticate(
      caller, bearer_of(authorization),
      "the Authorization header must be 'Bearer <id>.<secret>', as 'armazem keys create' printed it");
  if (!key) return problem_of_denial(std::move(key.error()));
  request.identity.key = std::move(*key);
  return std::nullopt;
}

std::optional<Problem> Access::check(const Request& request, Right right, std::string_view key_or_prefix) {
  const auto& [access, key] = request.identity;
  if (key == nullptr) return std::nullopt;
  return problem_of_denial(access->check(caller_of(request), right, key_or_prefix));
}

std::optional<Problem> Access::check_somewhere(const Request& request, Right right) {
  const auto& [access, key] = request.identity;
  if (key == nullptr) return std::nullopt;
  return problem_of_denial(access->check_somewhere(caller_of(request), right));
}

std::optional<Problem> Access::check_rate(const Request& request, std::size_t operations) {
  if (request.identity.access == nullptr || operations <= 1) return std::nullopt;
  return problem_of_denial(request.identity.access->count(caller_of(request), operations, 1));
}

void Access::log_admin_operation(const Request& request, std::string_view operation) {
  const auto& [access, key] = request.identity;
  if (key != nullptr) access->log_admin_operation(caller_of(request), operation);
}

bool Access::still_allowed(const Identity& identity, Right right, std::string_view key_or_prefix) {
  const auto& [access, key] = identity;
  if (key == nullptr) return true;
  const auto now = access->renew(*key);
  return now && now->allows(right, key_or_prefix);
}

}  // namespace armazem::http
