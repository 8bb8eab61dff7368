#include "cli/import/dry_run.h"

#include <algorithm>
#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>
#include <ctime>

namespace armazem::cli {
namespace {

constexpr int asking_attempts_max = 12;

// Of a Date header, which has whole seconds: the latest time that it may stand for.
std::optional<std::int64_t> latest_ms_of(std::string_view date) {
  std::tm time{};
  const std::string text(date);
  if (::strptime(text.c_str(), "%a, %d %b %Y %H:%M:%S GMT", &time) == nullptr) return std::nullopt;
  return (std::int64_t{::timegm(&time)} + 2) * 1000;
}

bool grants(const boost::json::value& scope, std::string_view right) {
  boost::system::error_code ec;
  const boost::json::value* const rights = scope.find_pointer("/permissions", ec);
  return rights != nullptr && rights->is_array() &&
         std::ranges::any_of(rights->get_array(), [right](const boost::json::value& one) {
           return one.is_string() && std::string_view(one.get_string()) == right;
         });
}

}  // namespace

Task<std::optional<Failure>> DryRun::ask_server() {
  const HttpRequest request{.target = "/access", .headers = session_.headers};
  HttpAnswer answer;
  for (int attempt = 1;; ++attempt) {
    answer = {};
    const Result<void> done = co_await session_.exchange(request, answer);
    if (done && answer.status == 200) break;
    Failure failure = session_.failure(done, answer);
    const bool needs_server = !session_.options.dry_run || session_.options.precedes_import;
    const bool may_retry = failure.exit_code == client_exit::unavailable && needs_server;
    if (!may_retry || attempt == asking_attempts_max) co_return failure;
    co_await session_.pause(attempt);
  }
  boost::system::error_code ec;
  const boost::json::value access = boost::json::parse(answer.body, ec);
  const boost::json::value* const limit = access.find_pointer("/value_max_bytes", ec);
  const boost::json::value* const scopes = access.find_pointer("/scopes", ec);
  if (limit == nullptr || !limit->is_int64() || scopes == nullptr || !scopes->is_array()) {
    co_return Failure{client_exit::refused, "the answer does not come from Armazém"};
  }
  if (scopes->get_array().empty()) co_return Failure{client_exit::refused, "the server needs an API key"};
  value_bytes_max_ = static_cast<std::size_t>(limit->get_int64());
  if (const auto now_ms = latest_ms_of(answer.header("Date").value_or(""))) {
    clock_lead_ms_ = *now_ms - static_cast<std::int64_t>(session_.time.wall_ms());
  }
  writable_prefixes_.clear();
  is_admin_ = false;
  for (const boost::json::value& scope : scopes->get_array()) {
    const boost::json::value* const prefix = scope.find_pointer("/prefix", ec);
    if (grants(scope, "write") && prefix != nullptr && prefix->is_string()) {
      writable_prefixes_.emplace_back(prefix->get_string());
    }
    is_admin_ = is_admin_ || grants(scope, "admin");
  }
  co_return std::nullopt;
}

Task<std::string> DryRun::check(std::string_view operation) {
  const std::string body = "{\"operations\":[" + std::string(operation) + "]}";
  if (body.size() > std::max(limits::batch_body_bytes_min, 2 * value_bytes_max_)) {
    co_return "the value is too large; the server takes " + std::to_string(value_bytes_max_) + " bytes";
  }
  http::BatchBody parsed;
  const auto problem = co_await http::parse_batch_body(body, value_bytes_max_, nullptr, parsed);
  if (!problem) co_return check_with_server(parsed.operations.front());
  constexpr std::string_view place = "operations[0]: ";
  co_return problem->detail.substr(problem->detail.starts_with(place) ? place.size() : 0);
}

std::string DryRun::check_with_server(const StoreOperation& operation) const {
  const auto covers = [&operation](const std::string& prefix) {
    return operation.key && operation.key->text().starts_with(prefix);
  };
  if (std::ranges::none_of(writable_prefixes_, covers)) return "the API key has no permission to write this key";
  if (operation.kind != StoreOperation::Kind::restore) return {};
  if (!is_admin_) return "the API key needs the permission 'admin' to keep versions; --as-new does not";
  if (!clock_lead_ms_) return {};
  const std::int64_t server_ms = static_cast<std::int64_t>(session_.time.wall_ms()) + *clock_lead_ms_;
  if (static_cast<std::int64_t>(operation.version.ms()) <= server_ms + limits::clock_lead_max.count()) return {};
  return "the version lies ahead of the server's clock; --as-new gives it a new one";
}

}  // namespace armazem::cli
