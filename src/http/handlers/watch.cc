#include "http/handlers/handlers.h"

#include <endian.h>

#include <algorithm>
#include <utility>

#include "core/limits.h"
#include "core/text.h"
#include "http/protocol/field_values.h"
#include "http/protocol/spellings.h"
#include "http/server/access.h"

namespace armazem::http {
namespace {

constexpr std::size_t log_digits = 8;
constexpr std::size_t check_digits = 8;

void append_id(std::string& out, std::string_view log_id, const LogPoint& point) {
  const std::uint32_t check = htobe32(point.check);
  out.append("id: ").append(log_id.substr(0, log_digits));
  append_hex(out, {reinterpret_cast<const char*>(&check), sizeof check});
  out.append("-").append(std::to_string(point.position)).append("\n");
}

// An id without an event: the watcher keeps it, and dispatches nothing.
void append_mark(std::string& out, std::string_view log_id, const LogPoint& point, std::string_view comment) {
  append_id(out, log_id, point);
  out.append(": ").append(comment).append("\n\n");
}

void append_reset(std::string& out, std::string_view log_id, const LogPoint& point) {
  out.append("event: reset\n");
  append_id(out, log_id, point);
  out.append("data: {\"reason\":\"changes were lost; read the keys again\"}\n\n");
}

class WatchStream final : public BodyStream {
 public:
  WatchStream(ChangeHub& hub, ChangeFilter filter, Identity identity, std::string log_id, const LogPoint& after,
              std::string opening)
      : identity_(std::move(identity)),
        watched_(filter.text),
        watch_(hub, std::move(filter), after),
        log_id_(std::move(log_id)),
        opening_(std::move(opening)) {}

  Task<Result<std::string>> next() override {
    if (!opening_.empty()) co_return std::exchange(opening_, {});
    Watch::News news = co_await watch_.next();
    // The API key may have been revoked, or may do less: the watch ends, and a new one is answered 401 or 403.
    if (!Access::still_allowed(identity_, Right::read, watched_)) co_return std::string();
    std::string text = std::move(news.text);
    if (news.kind == Watch::News::Kind::heartbeat) append_mark(text, log_id_, watch_.point(), "nothing new");
    if (news.kind == Watch::News::Kind::lost) append_reset(text, log_id_, watch_.point());
    co_return text;
  }
  void stop() noexcept override { watch_.stop(); }

 private:
  const Identity identity_;
  const std::string watched_;
  Watch watch_;
  const std::string log_id_;
  std::string opening_;
};

Problem bad_query() {
  return {"query-invalid",
          "a watch understands ?prefix= or ?key=, ?keys_only, and ?last_event_id= where no header can be sent; "
          "percent-encoded"};
}

std::optional<Problem> parse_event_id(std::string_view id, WatchRequest& into) {
  constexpr std::size_t dash = log_digits + check_digits;
  const auto check = id.size() > dash && id[dash] == '-'
                         ? parse_digits<std::uint32_t>(id.substr(log_digits, check_digits), 16)
                         : std::nullopt;
  const auto position = check ? parse_digits<std::uint64_t>(id.substr(dash + 1)) : std::nullopt;
  if (!position) {
    return Problem{"query-invalid", "the last event id is none of a watch of this server; leave it out to begin anew"};
  }
  into.after.check = *check;
  into.after.position = *position;
  into.log = id.substr(0, log_digits);
  return std::nullopt;
}

}  // namespace

std::optional<Problem> parse_watch(std::string_view query, std::optional<std::string_view> last_event_id,
                                   WatchRequest& into) {
  // An EventSource that reconnects sends a newer id in its header than in its address.
  std::optional<std::string> event_id(last_event_id);
  bool filtered = false;
  std::optional<bool> keys_only;
  into.filter.expiries = true;
  while (!query.empty()) {
    const auto [name, encoded] = take_parameter(query);
    if (name == "keys_only") {
      if (keys_only) return bad_query();
      keys_only = parse_flag(encoded.value_or(""));
      if (!keys_only) return bad_query();
      into.filter.keys_only = *keys_only;
      continue;
    }
    if (name == "expiries") {
      if (parse_flag(encoded.value_or("")) == true) continue;
      return Problem{"query-invalid", "every watch has expiries; leave out ?expiries, and skip the event 'expire'"};
    }
    if (!encoded) return bad_query();
    auto value = decode_parameter(*encoded);
    if (!value) return Problem{"percent-encoding-invalid", "a '%' in the query is not followed by two hex digits"};
    if (name == "last_event_id") {
      if (!event_id) event_id = std::move(value);
      continue;
    }
    const bool by_key = name == "key";
    if (filtered || (!by_key && name != "prefix")) return bad_query();
    filtered = true;
    if (by_key) {
      const Result<Key> key = Key::parse(*value);
      if (!key) return Problem{"key-invalid", key.error().message};
    } else if (value->size() > limits::key_bytes_max) {
      return Problem{"key-invalid", "no key is as long as this prefix"};
    }
    into.filter.by = by_key ? ChangeFilter::By::key : ChangeFilter::By::prefix;
    into.filter.text = std::move(*value);
  }
  return event_id ? parse_event_id(*event_id, into) : std::nullopt;
}

ChangeText change_event(std::string_view log_id, const Change& change) {
  ChangeText event{change.expired_at_ms ? "event: expire\n" : change.removed() ? "event: delete\n" : "event: put\n"};
  std::string& text = event.text;
  append_id(text, log_id, change.point());
  text.append("data: {");
  if (change.removed()) {
    append_key_and_version(text, change.key.text(), change.version);
    append_json_member(text, "written_at", rfc3339(change.version.ms()));
    if (change.expired_at_ms) append_json_member(text, "expires_at", rfc3339(*change.expired_at_ms));
  } else {
    const ChangedValue& value = *change.value;
    Record record;
    record.version = change.version;
    record.expires_at_ms = value.expires_at_ms;
    record.value = {value.bytes.value_or(""), value.content_type, value.form};
    append_entry_members(text, change.key.text(), record, value.size,
                         value.bytes ? EntryValue::readable : EntryValue::left_out);
    event.value_end = text.size();
    // The last member. It is found because quotes inside strings are escaped.
    event.value_begin = std::min(text.find(",\"value"), event.value_end);
  }
  text.append("}\n\n");
  return event;
}

Task<std::optional<Problem>> watch_changes(const Services& services, Request& request, Response& response) {
  WatchRequest asked;
  if (auto problem = parse_watch(request.query, request.head.header(Header::last_event_id), asked)) co_return problem;
  if (auto problem = Access::check(request, Right::read, asked.filter.text)) co_return problem;
  const Result<ChangeLogState> log = co_await services.changes->state();
  if (!log) co_return problem_of(log.error());
  LogPoint after = log->newest;
  std::string opening = "retry: 1000\n";  // reconnect after this number of milliseconds
  if (!asked.log.empty() && log->id.starts_with(asked.log)) {
    after = asked.after;
    append_mark(opening, log->id, after, "going on");
  } else if (asked.log.empty()) {
    append_mark(opening, log->id, after, "watching");
  } else {
    append_reset(opening, log->id, after);
  }
  // X-Accel-Buffering: otherwise NGINX would gather events.
  response.headers.append("Content-Type: text/event-stream\r\nCache-Control: no-store\r\nX-Accel-Buffering: no\r\n");
  response.stream = std::make_unique<WatchStream>(*services.changes, std::move(asked.filter), request.identity, log->id,
                                                  after, std::move(opening));
  co_return std::nullopt;
}

}  // namespace armazem::http
