#include "http/server/routes.h"

#include <algorithm>

#include "core/limits.h"
#include "http/handlers/handlers.h"
#include "http/handlers/queues.h"
#include "http/server/admission.h"
#include "http/server/api.h"

namespace armazem::http {
namespace {

using Handled = Task<std::optional<Problem>>;

template <auto handler>
Handled of_store(Api& api, Request& request, Response& response) {
  return handler(api.services, request, response);
}

template <auto handler>
Handled of_admin(Api& api, Request& request, Response& response) {
  return Handled((api.admin.*handler)(request, response));
}

Handled describe_access(Api& api, Request& request, Response& response) {
  api.router.show_access(request, response);
  return Handled(std::nullopt);
}

std::size_t value_body(std::size_t value_bytes_max) { return value_bytes_max; }

// A JSON string may need six bytes for one; names and blanks come on top.
std::size_t json_entry_body(std::size_t value_bytes_max) {
  constexpr std::size_t json_bytes_per_byte = 6;
  constexpr std::size_t json_frame_bytes = 4096;
  return json_bytes_per_byte * (value_bytes_max + limits::key_bytes_max) + json_frame_bytes;
}

std::size_t batch_body(std::size_t value_bytes_max) {
  return std::max(limits::batch_body_bytes_min, 2 * value_bytes_max);
}

constexpr Permission may_read{Right::read};
constexpr Permission may_read_in_handler{.right = Right::read, .in_handler = true};
constexpr Permission may_write{Right::write};
constexpr Permission may_remove{Right::remove};
constexpr Permission may_monitor{Right::metrics};

// Pages need no key: they hold no data, and their requests for data carry one.
constexpr Action send_page{.handle = of_admin<&AdminHandlers::asset>};

}  // namespace

constexpr std::array<RouteRow, route_count> route_table{{
    {.route = Route::store,
     .path = "/store",
     .strict = true,
     .read = {may_read, admit_prefix, of_store<list_keys>},
     .put = {may_write, admit_key_in_body, of_store<write_value>, json_entry_body},
     .remove = {may_remove, admit_prefix_delete, of_store<count_or_delete_keys>}},
    {.route = Route::store_key,
     .path = "/store/{key}",
     .below = "/store/",
     .strict = true,
     .read = {may_read, admit_key, of_store<read_value>},
     .put = {may_write, admit_key, of_store<write_value>, value_body},
     .remove = {may_remove, admit_key, of_store<write_value>}},
    {.route = Route::operation,
     .path = "/operations/{version}",
     .below = "/operations/",
     .read = {may_read, admit_operation, of_store<show_operation>}},
    // Each operation needs the right of its kind: read, write, delete or admin.
    {.route = Route::batch,
     .path = "/batch",
     .strict = true,
     .post = {Permission{.right = Right::write, .in_handler = true}, admit_batch, of_store<run_batch>, batch_body}},
    {.route = Route::watch, .path = "/watch", .read = {may_read_in_handler, nullptr, of_store<watch_changes>}},
    {.route = Route::queue_lengths,
     .path = "/queues/lengths",
     .read = {may_read_in_handler, nullptr, of_store<show_lengths>}},
    {.route = Route::queue_waiting,
     .path = "/queues/waiting",
     .read = {may_read_in_handler, nullptr, of_store<show_waiting>}},
    {.route = Route::queue_groups,
     .path = "/queues/groups",
     .read = {may_read_in_handler, nullptr, of_store<show_groups>}},
    {.route = Route::queue_pending,
     .path = "/queues/pending",
     .read = {may_read_in_handler, nullptr, of_store<show_pending>}},
    {.route = Route::access,
     .path = "/access",
     .part = Part::pages,
     .key = KeyNeed::if_sent,
     .read = {.handle = describe_access}},
    {.route = Route::cluster,
     .path = "/cluster",
     .part = Part::admin,
     .read = {may_monitor, admit_to_server, of_admin<&AdminHandlers::cluster>}},
    {.route = Route::cluster_history,
     .path = "/cluster/history",
     .part = Part::admin,
     .read = {may_monitor, admit_to_server, of_admin<&AdminHandlers::history>}},
    {.route = Route::slow,
     .path = "/slow",
     .part = Part::admin,
     .read = {may_monitor, admit_to_server, of_admin<&AdminHandlers::slow>}},
    {.route = Route::health_live,
     .path = "/health/live",
     .part = Part::health,
     .key = KeyNeed::never,
     .read = {.handle = of_admin<&AdminHandlers::live>}},
    {.route = Route::health_ready,
     .path = "/health/ready",
     .part = Part::health,
     .key = KeyNeed::for_details,
     .read = {.handle = of_admin<&AdminHandlers::ready>}},
    {.route = Route::metrics,
     .path = "/metrics",
     .part = Part::metrics,
     .read = {may_monitor, admit_to_server, of_admin<&AdminHandlers::metrics>}},
    {.route = Route::openapi, .path = "/openapi.json", .part = Part::pages, .key = KeyNeed::never, .read = send_page},
    {.route = Route::swagger_ui,
     .path = "/swagger-ui",
     .below = "/swagger-ui/",
     .part = Part::admin,
     .key = KeyNeed::never,
     .read = send_page},
    {.route = Route::console,
     .path = "/",
     .below = "/ui/",
     .part = Part::pages,
     .key = KeyNeed::never,
     .read = send_page},
    // The router refuses it, except for OPTIONS *, which is answered as for a page.
    {.route = Route::other, .path = "other", .part = Part::pages, .key = KeyNeed::never, .read = send_page},
}};

Route route_of(std::string_view path) noexcept {
  for (const RouteRow& row : route_table) {
    if (path == row.path || (!row.below.empty() && path.starts_with(row.below))) return row.route;
  }
  return Route::other;
}

std::string allowed_methods(Route route) {
  std::string allowed;
  for (const Method method : {Method::get, Method::head, Method::put, Method::post, Method::remove}) {
    if (row_of(route).action(method) != nullptr) allowed.append(to_string(method)).append(", ");
  }
  return allowed + "OPTIONS";
}

}  // namespace armazem::http
