// armazem list and watch.
#include <algorithm>
#include <utility>

#include "cli/answer_formats.h"
#include "cli/client.h"
#include "core/limits.h"
#include "core/text.h"

namespace armazem::cli {
namespace {

// `left`: how many more entries are wanted. `next`: the cursor of the answer before, or empty.
std::string list_target(const ClientOptions& options, std::optional<std::uint64_t> left, const std::string& next) {
  std::string target = "/store?prefix=" + percent_encode_path(options.prefix);
  if (!options.values) target += "&keys_only=true";
  if (left) target += "&limit=" + std::to_string(std::min<std::uint64_t>(*left, limits::scan_entries_max));
  if (!next.empty()) target += "&after=" + next;
  return target;
}

// One line a key. A terminal gets control characters written out; a program gets the exact key.
std::string entry_line(const ClientOptions& options, const std::vector<JsonMember>& members) {
  const std::string key = text_of(members, "key");
  const std::string shown = is_terminal(stdout) ? printable(key) : key;
  const char end = options.null_ends_keys ? '\0' : '\n';
  if (!options.details) return shown + end;
  std::string size = text_of(members, "size");
  // Only a paged collection has a count without its value. The server may not know its bytes.
  if (find_member(members, "count") && !find_member(members, "value_base64")) size = "#" + text_of(members, "count");
  size.insert(0, size.size() < 10 ? 10 - size.size() : 0, ' ');
  std::string expiry = text_of(members, "expires_at");
  if (expiry.empty()) expiry = "never";
  expiry.resize(std::max(expiry.size(), std::string_view("2026-11-23T21:00:00.123Z").size()), ' ');
  return text_of(members, "version") + "  " + size + "  " + expiry + "  " +
         printable(text_of(members, "content_type")) + "  " + shown + end;
}

// Longer than the server is ever silent: it sends a comment when nothing changes.
constexpr std::chrono::seconds watch_silence_max{60};

std::string event_json(const StreamEvent& event) {
  const bool has_members = event.data.starts_with('{') && event.data.size() > 2;
  return "{\"event\":\"" + event.type + "\"" + (has_members ? "," + event.data.substr(1) : "}") + "\n";
}

std::string event_line(const StreamEvent& event) {
  if (event.type == "reset") {
    return coloured(stdout, Colour::red, "reset") + "  some changes were lost; read the keys again\n";
  }
  const auto members = split_members(event.data);
  if (!members) return event.type + "\n";
  const bool put = event.type == "put";
  return coloured(stdout, put ? Colour::green : Colour::red, put ? "put   " : event.type) + "  " +
         text_of(*members, "version") + "  " + printable(text_of(*members, "key")) + "\n";
}

}  // namespace

// The server ends an answer after `limit` entries, or early when it stops. The last line then has the cursor of the
// next.
Task<int> list_keys(ClientSession& session) {
  const ClientOptions& options = session.options;
  const std::string headers = session.headers + "Accept: application/x-ndjson\r\nPrefer: progress\r\n";
  std::optional<std::uint64_t> left = options.count;
  std::string next;
  int exit_code = client_exit::done;  // of writing the output
  do {
    const std::string target = list_target(options, left, std::exchange(next, {}));
    bool ended = false;
    const BodySink sink = by_line([&](std::string_view line) -> Result<void> {
      const auto members = split_members(line);
      if (!members) return fail(ErrorCode::internal, "the answer is not a list");
      if (is_progress_line(line)) return {};
      ended = find_member(*members, "end").has_value();
      if (ended) {
        next = text_of(*members, "next");
        return {};
      }
      if (find_member(*members, "problem")) {
        return fail(ErrorCode::unavailable, "the server could not continue the list");
      }
      if (left) --*left;
      exit_code =
          options.json ? print_json(std::string(line) + "\n", false) : print_out(entry_line(options, *members), false);
      return exit_code == client_exit::done ? Result<void>() : fail(ErrorCode::internal, "no output");
    });
    const HttpRequest request{.target = target, .headers = headers, .sink = &sink, .silence_max = options.timeout};
    HttpAnswer answer;
    const Result<void> done = co_await session.exchange(request, answer);
    if (exit_code != client_exit::done) co_return exit_code;
    if (!ended) co_return report(session.failure(done, answer, "the list was cut off"), options.json);
  } while (!next.empty() && left.value_or(1) > 0);
  co_return print_out("");
}

// Reconnects whenever the connection is lost: only the user ends a watch, or a request that the server refuses.
Task<int> watch_keys(ClientSession& session) {
  const ClientOptions& options = session.options;
  EventStreamParser parser;
  std::uint64_t printed = 0;
  std::optional<int> exit_code;  // set at the end
  const UseText take = [&](std::string_view line) -> Result<void> {
    const Result<std::optional<StreamEvent>> event = parser.take(line);
    if (!event) return fail(event.error());
    if (!*event) return {};
    const int code = options.json ? print_json(event_json(**event)) : print_out(event_line(**event));
    if (++printed == options.count || code != client_exit::done) exit_code = code;
    return exit_code ? fail(ErrorCode::internal, "enough") : Result<void>();  // ends the exchange
  };
  const std::string target = options.key.empty() ? "/watch?prefix=" + percent_encode_path(options.prefix)
                                                 : "/watch?key=" + percent_encode_path(options.key);
  bool opened = false;
  for (int failures = 0;; ++failures) {
    const std::string before = parser.last_id();
    const std::string& last = before.empty() ? options.from_event : before;
    std::string headers = session.headers + "Accept: text/event-stream\r\n";
    if (!last.empty()) headers += "Last-Event-ID: " + last + "\r\n";
    const BodySink sink = by_line(take, EventStreamParser::event_bytes_max);
    const HttpRequest request{.target = target, .headers = headers, .sink = &sink, .silence_max = watch_silence_max};
    HttpAnswer answer;
    const Result<void> done = co_await session.exchange(request, answer);
    if (exit_code) co_return *exit_code;
    const Failure failure = session.failure(done, answer, "the stream ended");
    opened = opened || !parser.last_id().empty();
    if (failure.exit_code != client_exit::unavailable || !opened) co_return report(failure, options.json);
    if (failures == 0) std::fputs("armazem: the connection is lost; reconnecting\n", stderr);
    if (parser.last_id() != before) failures = 0;
    parser.restart();
    co_await session.pause(failures);
  }
}

}  // namespace armazem::cli
