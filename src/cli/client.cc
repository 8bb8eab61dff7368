#include "cli/client.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "cli/answer_formats.h"
#include "core/assert.h"
#include "core/text.h"
#include "core/time.h"
#include "io/build_info.h"
#include "io/passwords.h"
#include "io/password_file.h"
#include "io/saved_text.h"

namespace armazem::cli {
namespace {

constexpr std::size_t shown_bytes_max = 200;  // of an answer from something else, such as a proxy

int exit_code_of(int status, std::string_view problem_type) {
  if (status == 404 && problem_type == "not-found") return client_exit::not_found;
  if (status == 412 || status == 304 || problem_type == "out-of-range") return client_exit::condition_failed;
  // Too many requests are temporary, like an unavailable server.
  if (status >= 500 || status == 408 || status == 429) return client_exit::unavailable;
  return client_exit::refused;
}

std::string advice(const HttpAnswer& answer, const std::string& current_etag) {
  const auto after = answer.header("Retry-After");
  if (after) return "; try again in " + std::string(*after) + " s";
  if (answer.status == 401) return "; give a key with --api-key-file or in ARMAZEM_API_KEY";
  if (answer.status == 412 && !current_etag.empty()) return "; its version is " + current_etag;
  if (answer.status == 504) return "; the write may or may not have happened";
  return {};
}

constexpr std::size_t api_key_bytes_max = 4096;
constexpr std::size_t api_key_file_bytes_max = 64 * 1024;

// A command in the container of a server needs no API key, because it has the server's variables.
Result<std::string> local_authorization(const ClientOptions& options, const Endpoint& endpoint) {
  const std::string& host = endpoint.name.host;
  if (host != "127.0.0.1" && host != "localhost" && host != "::1") return std::string();
  const std::string& file = options.local_password_file;
  Result<std::string> password = file.empty() || file == "none" ? options.local_password : io::read_password_file(file);
  if (!password || password->empty()) return password;
  if (has_control_characters(*password)) return fail(ErrorCode::invalid_argument, "the password must be one line");
  return "Authorization: Bearer " + *password + "\r\n";
}

}  // namespace

void read_client_variables(char** environment, ServerAccess& access) {
  for (char** entry = environment; entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view text(*entry);
    for (const auto& [name, field] : client_variables) {
      if (text.starts_with(name) && text.substr(name.size()).starts_with('=')) {
        access.*field = text.substr(name.size() + 1);
      }
    }
  }
}

// The key goes into a header, so only visible ASCII is allowed.
Result<std::string> authorization(const ServerAccess& access) {
  std::string key = access.api_key;
  if (!access.api_key_file.empty()) {
    Result<std::string> text = io::read_plain_text(access.api_key_file, api_key_file_bytes_max);
    if (!text) return fail(std::move(text.error()).with_context("cannot read the API key from " + access.api_key_file));
    key = std::move(*text);
  }
  key = std::string(io::without_blanks(key));
  if (key.empty() && !access.api_key_file.empty())
    return fail(ErrorCode::invalid_argument, access.api_key_file + " is empty");
  const bool visible = std::ranges::all_of(key, [](char c) { return c > ' ' && c <= '~'; });
  if (!visible || key.size() > api_key_bytes_max) {
    return fail(ErrorCode::invalid_argument, "the API key must be one word of visible ASCII");
  }
  return key.empty() ? key : "Authorization: Bearer " + key + "\r\n";
}

int run_client(const ClientOptions& options, const TimeSource& time) {
  ARMAZEM_ASSERT(options.command != nullptr);
  Result<Endpoint> endpoint = endpoint_of(options.url, options.ca_file);
  if (!endpoint && endpoint.error().code == ErrorCode::precondition) {
    return report({client_exit::local_data, "--ca-file: " + endpoint.error().message}, options.json);
  }
  if (!endpoint) return report(failure_of(endpoint.error(), "--url"), options.json);
  const Result<std::string> key_line = authorization(options);
  if (!key_line) {
    const bool from_file = !options.api_key_file.empty();
    return report({from_file ? client_exit::local_data : client_exit::usage,
                   (from_file ? "--api-key-file: " : "ARMAZEM_API_KEY: ") + key_line.error().message},
                  options.json);
  }
  const Result<std::string> credentials = key_line->empty() ? local_authorization(options, *endpoint) : key_line;
  if (!credentials) return report({client_exit::local_data, credentials.error().message}, options.json);
  const std::string headers =
      *credentials + "Accept-Encoding: identity\r\nUser-Agent: armazem/" + std::string(build::version) + "\r\n";
  int exit_code = client_exit::unavailable;
  // NOLINTNEXTLINE(cppcoreguidelines-avoid-capturing-lambda-coroutines): it outlives its run
  const ServerWork work = [&](io::IoLoop& loop, Sweeper& sweeper) -> Task<Result<void>> {
    ClientSession session{options, time, loop, sweeper, *endpoint, headers};
    exit_code = co_await options.command(session);
    co_return Result<void>();
  };
  const Result<void> found = run_with_server(*endpoint, time, work);
  return found ? exit_code : report(failure_of(found.error(), options.url), options.json);
}

Task<Result<void>> ClientSession::exchange(HttpClient& connection, HttpRequest request, Deadline deadline,
                                           HttpAnswer& answer) {
  const auto check = [this, &request, &answer]() -> Result<void> {
    if (!is_from_armazem(request, answer)) return fail(ErrorCode::data_damaged, std::string(not_armazem));
    if (answer.status == 202 && !options.queued) return fail(only_queued());
    return {};
  };
  const BodySink* const sink = request.sink;
  const BodySink checked_sink = [&check, sink](std::string_view piece) {
    const Result<void> checked = check();
    return checked ? (*sink)(piece) : checked;
  };
  if (sink != nullptr) request.sink = &checked_sink;
  const Result<void> done = co_await connection.exchange(request, deadline, answer);
  co_return done && answer.status < 300 ? check() : done;
}

Task<Result<void>> ClientSession::exchange(HttpRequest request, HttpAnswer& answer) {
  const bool reads = request.method == "GET";
  Result<void> done = co_await exchange(client, request, Deadline::after(time.now(), options.timeout), answer);
  // Only of a write it matters that its outcome is unknown.
  if (!done && reads && done.error().code == ErrorCode::outcome_unknown)
    done.error().code = ErrorCode::deadline_exceeded;
  co_return done;
}

Failure ClientSession::failure(const Result<void>& done, const HttpAnswer& answer, const char* cut) const {
  if (answer.status >= 300 || (!done && done.error().message == not_armazem)) return failure_of(answer);
  return failure_of(done ? Error(ErrorCode::unavailable, cut) : done.error(), options.url);
}

Task<void> ClientSession::pause(int failures) {
  constexpr std::chrono::milliseconds shortest{100};
  constexpr std::chrono::milliseconds longest{5'000};
  co_await sleep_until(time.now() + backoff(shortest, longest, failures, random));
}

bool is_from_armazem(const HttpRequest& request, const HttpAnswer& success) {
  if (success.header("Armazem-Version") || success.header("Armazem-Source")) return true;
  // The other answers have neither header.
  const std::string_view target = request.target;
  const std::string_view body = success.body;
  if (target.starts_with("/watch")) return success.header("Content-Type").value_or("").starts_with("text/event-stream");
  if (target == "/batch") return body.starts_with("{\"results\":");
  if (target.starts_with("/health/ready")) return body.starts_with(R"({"status":"ready")");
  if (target == "/access") return body.contains("\"value_max_bytes\":");
  if (target.starts_with("/store?")) return body.starts_with("{\"deleted\":") || body.starts_with("{\"count\":");
  if (!target.contains("?upload=")) return false;
  return target.contains("&last") ? body.contains("\"outcome\":") : success.status == 204;
}

Error only_queued() { return {ErrorCode::outcome_unknown, "the write is queued, but not applied yet"}; }

std::string problem_type_of(const HttpAnswer& answer) {
  if (answer.status < 300) return {};
  std::string type = text_of(split_members(answer.body).value_or(std::vector<JsonMember>()), "type");
  constexpr std::string_view urn = "urn:armazem:problem:";
  if (type.starts_with(urn)) type.erase(0, urn.size());
  return type;
}

Failure failure_in_list(std::string_view problem_line) {
  const std::string problem = text_of(split_members(problem_line).value_or(std::vector<JsonMember>()), "problem");
  const std::string detail = text_of(split_members(problem).value_or(std::vector<JsonMember>()), "detail");
  return {client_exit::unavailable, "the server could not continue the list: " + printable(detail), problem};
}

Failure failure_of(const HttpAnswer& answer) {
  const std::vector<JsonMember> members = split_members(answer.body).value_or(std::vector<JsonMember>());
  const std::string type = problem_type_of(answer);
  std::string detail = text_of(members, find_member(members, "detail") ? "detail" : "title");
  std::string about = std::to_string(answer.status);
  Failure failure{exit_code_of(answer.status, type), {}};
  if (type.empty()) {
    detail = answer.status == 304 ? "the key still has this version"
                                  : std::string(not_armazem) + "; check --url: " +
                                        printable(std::string_view(answer.body).substr(0, shown_bytes_max));
  } else {
    failure.problem = answer.body.substr(0, answer.body.find_last_not_of('\n') + 1);
    about += " " + type;
    if (const std::string id = text_of(members, "request_id"); !id.empty()) about += ", request " + id;
  }
  failure.message = printable(detail + advice(answer, text_of(members, "current_etag")) + " (" + about + ")");
  return failure;
}

Failure failure_of(const Error& error, std::string_view url) {
  Failure failure;
  failure.exit_code = error.code == ErrorCode::invalid_argument ? client_exit::usage : client_exit::unavailable;
  failure.message = io::without_password(std::string(url) + ": " + error.message, url);
  if (error.code == ErrorCode::unavailable) {
    failure.message += "; is it running? Set its address with --url or ARMAZEM_URL";
  }
  if (error.code == ErrorCode::precondition) failure.message += "; --ca-file names the authorities to trust";
  if (error.code == ErrorCode::outcome_unknown) failure.message += "; the write may or may not have happened";
  if (error.code == ErrorCode::outcome_unknown || error.code == ErrorCode::deadline_exceeded) {
    failure.message += ". --timeout sets how long to wait";
  }
  return failure;
}

int report(const Failure& failure, bool json) {
  const std::string problem =
      failure.problem.empty() ? "{\"detail\":" + json_string(failure.message) + "}" : failure.problem;
  if (json) std::printf("{\"problem\":%s}\n", printable_json(problem).c_str());
  std::fprintf(stderr, "%s %s\n", coloured(stderr, Colour::red, "armazem:").c_str(), failure.message.c_str());
  return failure.exit_code;
}

bool is_terminal(std::FILE* stream) { return ::isatty(::fileno(stream)) == 1; }

std::string coloured(std::FILE* stream, Colour colour, std::string_view text) {
  const char* const forbidden = std::getenv("NO_COLOR");
  const char* const terminal = std::getenv("TERM");
  const bool dumb = terminal == nullptr || std::string_view(terminal) == "dumb";
  if (!is_terminal(stream) || dumb || (forbidden != nullptr && *forbidden != '\0')) return std::string(text);
  return "\x1b[" + std::to_string(static_cast<int>(colour)) + "m" + std::string(text) + "\x1b[0m";
}

std::string printable(std::string_view text) {
  const bool valid = is_utf8(text);
  std::string out;
  out.reserve(text.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto byte = static_cast<std::uint8_t>(text[i]);
    // C1 controls (U+0080 to U+009F) are C2 80 to C2 9F.
    const bool c1 = byte == 0xC2 && i + 1 < text.size() && static_cast<std::uint8_t>(text[i + 1]) < 0xA0;
    const bool second_of_c1 = i > 0 && static_cast<std::uint8_t>(text[i - 1]) == 0xC2 && byte >= 0x80 && byte < 0xA0;
    if (byte >= 0x20 && byte != 0x7F && !c1 && !second_of_c1 && (byte < 0x80 || valid)) {
      out.push_back(text[i]);
      continue;
    }
    append_hex(out.append("\\x"), text.substr(i, 1));
  }
  return out;
}

std::string printable_lines(std::string_view text) {
  std::string out;
  while (true) {
    const std::size_t end = std::min(text.find_first_of("\t\n"), text.size());
    const bool crlf = end > 0 && text.substr(end - 1).starts_with("\r\n");
    out.append(printable(text.substr(0, crlf ? end - 1 : end)));
    if (end == text.size()) return out;
    out.push_back(text[end]);
    text.remove_prefix(end + 1);
  }
}

std::string printable_json(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool c1 = text[i] == '\xC2' && i + 1 < text.size() && static_cast<std::uint8_t>(text[i + 1]) < 0xA0;
    if (c1) ++i;
    if (c1 || text[i] == '\x7F') append_hex(out.append("\\u00"), text.substr(i, 1));
    else out.push_back(text[i] == '\r' ? ' ' : text[i]);  // a raw CR can only stand between tokens
  }
  return out;
}

int print_json(std::string_view text, bool flush) {
  return is_terminal(stdout) ? print_out(printable_json(text), flush) : print_out(text, flush);
}

int print_out(std::string_view bytes, bool flush) {
  const bool written = std::fwrite(bytes.data(), 1, bytes.size(), stdout) == bytes.size();
  if (written && (!flush || std::fflush(stdout) == 0)) return client_exit::done;
  return report({client_exit::local_data, std::string("cannot write standard output: ") + std::strerror(errno)}, false);
}

}  // namespace armazem::cli
