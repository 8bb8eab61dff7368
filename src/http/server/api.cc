#include "http/server/api.h"

#include <string>
#include <vector>

#include "core/calendar.h"
#include "core/text.h"
#include "http/protocol/digests.h"
#include "http/server/admission.h"
#include "http/server/refusals.h"

namespace armazem::http {
namespace {

// Bodies that mean nothing are read and dropped up to this size.
constexpr std::size_t ignored_body_bytes_max = std::size_t{1} << 20;

// /store/ is /store. Only `?raw` shows that the client asks for one value, whose key is empty.
bool is_store_with_slash(const Request& request) noexcept {
  return request.path == row_of(Route::store_key).below && !request.query.starts_with("raw");
}

// A person has opened /store/. Programs get the list, even Java's, which accept text/html.
bool is_visit_of_store(const Request& request) noexcept {
  return request.head.target == row_of(Route::store_key).below && request.head.method == Method::get &&
         request.head.header(Header::accept).value_or("").starts_with("text/html,application/xhtml+xml");
}

bool answers(const Served& served, Part part) noexcept {
  if (part == Part::health) return true;
  if (!served.pages) return part == Part::metrics;
  if (part == Part::store) return served.store;
  return part == Part::pages || served.metrics;
}

Problem route_not_found(const Served& served) {
  return {"route-not-found", !served.pages   ? "a worker has /health/live, /health/ready and /metrics"
                             : !served.store ? "here are health, metrics and pages; values are at --listen and --port"
                             : !served.metrics
                                 ? "there is nothing at this path; metrics and Swagger UI are at --admin-listen"
                                 : "there is nothing at this path; /swagger-ui/index.html shows what there is"};
}

Problem method_not_allowed(Route route) {
  const std::string allowed = allowed_methods(route);
  Problem problem{"method-not-allowed", "this path understands " + allowed};
  problem.allow = allowed;
  return problem;
}

Task<std::optional<Problem>> handle_if_whole(Api& api, const Action& action, Request& request, Response& response) {
  if (auto problem = co_await check_digests(request.head, request.body, request.turn)) co_return problem;
  co_return co_await action.handle(api, request, response);
}

// `{"prefix":"…","permissions":[…]}`. A scope has at least one permission.
void append_scope(std::string& out, const Scope& scope) {
  out.append("{\"prefix\":").append(json_string(scope.prefix)).append(",\"permissions\":[");
  for (const Right right : scope.rights) out.append("\"").append(to_string(right)).append("\",");
  out.back() = ']';
  out.push_back('}');
}

}  // namespace

std::optional<Problem> Router::admit(Request& request) const {
  const std::string_view target = request.head.target;
  const auto mark = target.find('?');
  request.path = target.substr(0, mark);
  request.query = mark == target.npos ? std::string_view() : target.substr(mark + 1);
  request.route = is_store_with_slash(request) ? Route::store : route_of(request.path);
  if (is_visit_of_store(request)) request.route = Route::console;
  if (!answers(served, row_of(request.route).part)) request.route = Route::other;
  const RouteRow& row = row_of(request.route);
  const Action* const action = row.action(request.head.method);
  request.drop_body = action == nullptr || action->body_bytes_max == nullptr;
  request.body_bytes_max = request.drop_body ? ignored_body_bytes_max : action->body_bytes_max(value_bytes_max);
  if (hosts != nullptr) {
    if (auto problem = check_host(request.head, *hosts)) return problem;
  }
  if (access != nullptr) {
    if (auto problem = Access::admit(*access, request)) return problem;
  }
  if (target == "*") return std::nullopt;  // OPTIONS *
  if (request.route == Route::other) return route_not_found(served);
  if (request.head.method == Method::options) return std::nullopt;
  if (action == nullptr) return method_not_allowed(request.route);
  const bool plain_read = action == &row.read && !request.head.has_rare_header;
  if (row.strict && !plain_read) {
    if (auto problem = refuse_what_is_not_obeyed(request)) return problem;
  }
  if (action->admit == nullptr) return std::nullopt;
  return action->admit(request, action->permission->right, clock);
}

void Router::show_access(const Request& request, Response& response) const {
  const auto& [checks, key] = request.identity;
  const bool keys_required = checks != nullptr && checks->needs_keys();
  std::vector<Scope> scopes;
  if (key) {
    scopes = key->scopes;
  } else if (!keys_required) {
    scopes.push_back({Rights(all_rights.begin(), all_rights.end()), {}});
  }
  response.headers.append("Content-Type: application/json\r\nCache-Control: no-store\r\n");
  std::string& body = response.body;
  body.append("{\"keys_required\":").append(keys_required ? "true" : "false");
  if (key) {
    body.append(",\"key\":{\"id\":").append(json_string(key->id));
    append_json_member(body, "note", key->note);
    if (key->expires_at_ms) append_json_member(body, "expires_at", rfc3339(*key->expires_at_ms));
    body.push_back('}');
  }
  body.append(",\"scopes\":[");
  for (const Scope& scope : scopes) {
    if (&scope != &scopes.front()) body.push_back(',');
    append_scope(body, scope);
  }
  constexpr std::string_view both = R"("store","metrics")";
  const std::string_view serves = !served.metrics ? R"("store")" : !served.store ? R"("metrics")" : both;
  body.append("],\"serves\":[").append(serves).append("]");
  const unsigned other_port = served.other_port == nullptr ? 0 : served.other_port->load();
  if (other_port != 0) body.append(",\"other_port\":").append(std::to_string(other_port));
  body.append(",\"value_max_bytes\":").append(std::to_string(value_bytes_max)).append("}\n");
}

Task<std::optional<Problem>> Api::handle(Request& request, Response& response) {
  if (request.head.method == Method::options) {
    response.status = 204;
    response.add_header("Allow", allowed_methods(request.route));
    return Task<std::optional<Problem>>(std::nullopt);
  }
  const Action& action = *row_of(request.route).action(request.head.method);
  if (request.head.has_rare_header && !request.drop_body && has_digest(request.head)) {
    return handle_if_whole(*this, action, request, response);
  }
  return action.handle(*this, request, response);
}

}  // namespace armazem::http
