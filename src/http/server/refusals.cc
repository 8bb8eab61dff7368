#include "http/server/refusals.h"

#include <algorithm>
#include <array>
#include <string>

#include "http/protocol/field_values.h"
#include "http/protocol/spellings.h"

namespace armazem::http {
namespace {

std::optional<Problem> refuse_other_method(const RequestHead& head) {
  for (const Header name : {Header::x_http_method, Header::x_http_method_override, Header::x_method_override}) {
    const auto method = head.header(name);
    if (method && !equal_ignoring_case(*method, to_string(head.method))) {
      return Problem{"header-unsupported", "a header cannot override the method; send the method itself"};
    }
  }
  return std::nullopt;
}

// Programs add parameters that mean nothing, such as a random number against caches. So only these are refused.
std::optional<Problem> refuse_options_in_query(std::string_view query) {
  constexpr auto options =
      std::to_array<std::string_view>({"key", "ttl", "expires_at", "expiration", "expiration_ttl", "if_match",
                                       "if_none_match", "cas", "atomic", "dry_run", "_method"});
  while (!query.empty()) {
    const std::string_view name = take_parameter(query).name;
    if (std::ranges::any_of(options, [name](std::string_view option) { return is_spelling_of(name, option); })) {
      return Problem{"query-invalid", "'" + std::string(name) + "' has no effect in the query of this request"};
    }
  }
  return std::nullopt;
}

}  // namespace

std::optional<Problem> refuse_what_is_not_obeyed(const Request& request) {
  const RequestHead& head = request.head;
  if (auto problem = refuse_other_method(head)) return problem;
  if (head.method == Method::get || head.method == Method::head) return std::nullopt;
  if (head.header(Header::content_range) || head.header(Header::range)) {  // RFC 9110, section 14.5
    return Problem{
        "header-unsupported",
        "a part of a value cannot be written or deleted; send the whole value, without Content-Range or Range"};
  }
  // Beside If-Match it means nothing (RFC 9110, section 13.1.4).
  if (head.header(Header::if_unmodified_since) && !head.header(Header::if_match)) {
    return Problem{"header-unsupported",
                   "If-Unmodified-Since cannot tell two writes of one second apart; use If-Match with the ETag"};
  }
  if (request.query.empty() || request.route == Route::store_key || head.method == Method::remove) return std::nullopt;
  return refuse_options_in_query(request.query);  // the other requests understand their queries
}

}  // namespace armazem::http
