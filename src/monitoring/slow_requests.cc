#include "monitoring/slow_requests.h"

#include <algorithm>
#include <format>

#include "access/request_id.h"
#include "core/calendar.h"
#include "core/limits.h"
#include "core/redis_names.h"
#include "core/text.h"
#include "io/log.h"

namespace armazem {
namespace {

constexpr std::uint64_t an_hour_ms = 3'600'000;

void append_seconds(std::string& out, std::string_view name, std::chrono::nanoseconds time) {
  const std::string text = std::format("{:.6f}", std::chrono::duration<double>(time).count());
  out.append(out.back() == '{' ? "\"" : ",\"").append(name).append("\":").append(text);
}

}  // namespace

std::string folder_of_key(std::string_view key) {
  if (key.size() > limits::key_bytes_max || !is_utf8(key)) return {};
  const std::size_t folder = key.rfind('/') + 1;
  const bool has_only_database = !is_in_redis_database(0, key) && key.find('/') + 1 == folder;
  const std::size_t colon = folder == 0 || has_only_database ? key.find(':', folder) : key.npos;
  return std::string(key.substr(0, colon == key.npos ? folder : colon + 1));
}

void SlowRequests::add(const SlowRequest& request, bool also_log) {
  const SlowRequest::Times& times = request.times;
  const std::chrono::nanoseconds total = times.answered - request.begun;
  const MonotonicTime complete = std::max(request.begun, times.body_came);
  const MonotonicTime handled = std::max(complete, times.handled);
  const std::chrono::nanoseconds waited = handled - complete;
  std::chrono::nanoseconds client = complete - request.begun;
  if (waited.count() > 0) client += times.answered - handled;
  const std::string id = request.request_id.empty() ? new_request_id() : std::string(request.request_id);
  const std::string_view trace = is_request_id(request.trace) ? request.trace : "";
  if (also_log) {
    log::info("slow request", {{"method", request.method},
                               {"route", request.route},
                               {"status", request.status},
                               {"request_id", id},
                               {"trace", trace},
                               {"ms", total.count() / 1'000'000},
                               {"client_ms", client.count() / 1'000'000},
                               {"waited_for", request.waited_for},
                               {"waited_ms", waited.count() / 1'000'000}});
  }
  const std::uint64_t now_ms = SystemTime().wall_ms();
  std::string json = "{\"at\":" + json_string(rfc3339(now_ms));
  append_json_member(json, "method", request.method);
  append_json_member(json, "route", request.route);
  append_json_member(json, "prefix", request.prefix);
  json.append(",\"status\":").append(std::to_string(request.status));
  append_seconds(json, "seconds", total);
  json.append(",\"parts\":{");
  if (client.count() > 0) append_seconds(json, "client", client);
  if (waited.count() > 0) append_seconds(json, request.waited_for, waited);
  append_seconds(json, "server", total - client - waited);
  json.append("}");
  append_json_member(json, "request_id", id);
  if (!trace.empty()) append_json_member(json, "traceparent", trace);
  json.append("}");
  count_.add();
  const MutexLock lock(mutex_);
  last_.emplace_front(now_ms, std::move(json));
  if (last_.size() > kept_max) last_.pop_back();
}

std::string SlowRequests::text() const {
  std::string out = "[";
  const MutexLock lock(mutex_);
  const std::uint64_t now_ms = SystemTime().wall_ms();
  for (const auto& [at_ms, json] : last_) {
    if (at_ms + an_hour_ms < now_ms) break;
    out.append(out.size() > 1 ? "," : "").append(json);
  }
  return out + "]";
}

}  // namespace armazem
