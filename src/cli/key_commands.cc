// armazem get, put, delete, touch and add.
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <memory>

#include "cli/answer_formats.h"
#include "cli/client.h"
#include "cli/files.h"
#include "cli/flat_parts.h"
#include "cli/large_value.h"
#include "core/collection.h"
#include "core/limits.h"
#include "core/text.h"
#include "http/handlers/collection_json.h"
#include "http/handlers/json_body.h"
#include "http/protocol/field_values.h"
#include "io/saved_text.h"

namespace armazem::cli {
namespace {

// The version in an ETag: in "x" or W/"x".
std::string_view version_in(std::string_view etag) {
  const auto from = etag.find('"');
  if (from == etag.npos) return etag;
  etag.remove_prefix(from + 1);
  return http::without_gzip_suffix(etag.substr(0, etag.find('"')));
}

// A version may be given as it is printed, or with the quotes of an ETag. A proxy that compresses marks the ETag as
// weak, but it still names exactly one version.
std::string as_etag(std::string_view version) {
  if (version.starts_with("W/\"")) version.remove_prefix(2);
  if (version == "*" || version.find('"') != version.npos) return std::string(version);
  return "\"" + std::string(version) + "\"";
}

void add_header(std::string& headers, std::string_view name, std::string_view value) {
  headers.append(name).append(": ").append(value).append("\r\n");
}

std::string as_json(std::string_view key, const HttpAnswer& answer) {
  const std::string_view type = answer.header("Content-Type").value_or("");
  std::string line = "{\"key\":" + json_string(key);
  append_json_member(line, "version", version_in(answer.header("ETag").value_or("")));
  append_json_member(line, "content_type", type);
  line.append(",\"size\":").append(std::to_string(answer.body.size()));
  if (const auto expires = answer.header("Armazem-Expires")) append_json_member(line, "expires_at", *expires);
  if (const auto source = answer.header("Armazem-Source")) append_json_member(line, "source", *source);
  line.push_back(',');
  http::append_value_members(line, {answer.body, std::string(type), http::form_of(answer.body, type)});
  return line + "}\n";
}

Result<void> write_value(const std::string& path, std::string_view bytes) {
  const Result<std::unique_ptr<OutputFile>> file = OutputFile::open(path, OutputFile::Kind::value);
  if (!file) return fail(file.error());
  if (auto written = (*file)->write(bytes); !written) return written;
  return (*file)->complete();
}

// A collection as JSON; empty: the value is printed as it is stored.
std::string collection_line(const ClientOptions& options, const HttpAnswer& answer) {
  const Shape shape = shape_of(answer.header("Content-Type").value_or(""));
  if (shape == Shape::string || options.raw) return {};
  const bool has_binary_name = has_binary_field_name(answer.body, shape);
  if (const auto json = has_binary_name ? std::nullopt : http::json_of_collection(answer.body, shape)) return *json + "\n";
  std::fputs(has_binary_name ? "armazem: the name of a field is not UTF-8, so these are the stored bytes of the hash\n"
                             : "armazem: the value has the type of a collection, but is none; these are its bytes\n",
             stderr);
  return {};
}

int print_value(const ClientOptions& options, const HttpAnswer& answer) {
  const std::string line = options.json ? as_json(options.key, answer) : collection_line(options, answer);
  const std::string& shown = line.empty() ? answer.body : line;
  if (!options.output.empty() && options.output != "-") {
    const Result<void> written = write_value(options.output, shown);
    return written ? client_exit::done : report({client_exit::local_data, written.error().message}, options.json);
  }
  // A file or a program gets the exact bytes. A terminal would obey some, and its prompt needs a line of its own.
  if (!is_terminal(stdout)) return print_out(shown);
  const std::string text = line.empty() ? printable_lines(shown) : printable_json(shown);
  return print_out(text.ends_with('\n') ? text : text + "\n");
}

bool value_is_typed(const ClientOptions& options) {
  return options.file.empty() && (options.value_is_literal || *options.value != "-");
}

Result<std::string> value_to_put(const ClientOptions& options) {
  if (value_is_typed(options)) return *options.value;
  const bool from_input = options.file.empty() || options.file == "-";
  const std::string name = from_input ? "standard input" : options.file;
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(
      from_input ? stdin : std::fopen(options.file.c_str(), "rb"), std::fclose);
  std::string bytes;
  char piece[64 * 1024];
  // A terminal would need another Ctrl-D for each further attempt to read.
  while (file && std::feof(file.get()) == 0 && std::ferror(file.get()) == 0) {
    bytes.append(piece, std::fread(piece, 1, sizeof piece, file.get()));
    if (bytes.size() > limits::value_bytes_max) {
      return fail(ErrorCode::invalid_argument, name + " is larger than the largest value, " +
                                                   std::to_string(limits::value_bytes_max >> 20) + " MiB");
    }
  }
  if (file && std::ferror(file.get()) == 0) return bytes;
  return fail(ErrorCode::invalid_argument, "cannot read " + name + ": " + std::strerror(errno));
}

// Without a byte order mark and the blanks around it, such as the line break of `echo`.
Result<std::string> json_to_put(std::string_view bytes) {
  const Result<std::string> text = io::plain_text(bytes);
  if (text && http::is_json(*text)) return std::string(io::without_blanks(*text));
  return fail(ErrorCode::invalid_argument, "--as-json: the value is not JSON, or is nested deeper than " +
                                               std::to_string(limits::json_depth_max) +
                                               " levels. A text needs quotes of its own: '\"text\"'");
}

std::string type_to_put(const ClientOptions& options) {
  if (options.content_type) return *options.content_type;
  if (options.as_json) return "application/json";
  return value_is_typed(options) ? "text/plain; charset=utf-8" : "application/octet-stream";
}

std::string write_headers(const ClientSession& session) {
  const ClientOptions& options = session.options;
  std::string headers = session.headers;
  if (!options.if_match.empty()) add_header(headers, "If-Match", as_etag(options.if_match));
  if (options.queued) add_header(headers, "Prefer", "respond-async");
  return headers;
}

std::string put_headers(const ClientSession& session) {
  const ClientOptions& options = session.options;
  std::string headers = write_headers(session);
  add_header(headers, "Content-Type", type_to_put(options));
  if (options.ttl) add_header(headers, "Armazem-TTL", std::to_string(options.ttl->count() / 1000));
  if (options.create_only) add_header(headers, "If-None-Match", "*");
  return headers;
}

int print_write(const ClientOptions& options, const HttpAnswer& answer) {
  const std::string_view version = answer.header("Armazem-Version").value_or("");
  const bool applied = answer.status != 202;
  if (!options.json && options.queued) {
    return print_out((applied ? "applied " : "queued ") + std::string(version) + "\n");
  }
  if (!options.json) return options.command == put_key ? print_out(std::string(version) + "\n") : client_exit::done;
  std::string line = "{\"key\":" + json_string(options.key);
  append_json_member(line, "version", version);
  line.append(",\"status\":").append(std::to_string(answer.status));
  if (options.queued) line.append(",\"applied\":").append(applied ? "true" : "false");
  return print_json(line + "}\n");
}

// The result of a batch of one operation.
int print_result(const ClientOptions& options, const HttpAnswer& answer) {
  const auto whole = split_members(answer.body).value_or(std::vector<JsonMember>());
  std::string_view result = find_member(whole, "results").value_or("[]");
  result = result.substr(1, result.size() - 2);
  const auto members = split_members(result).value_or(std::vector<JsonMember>());
  if (const auto problem = find_member(members, "problem")) {
    HttpAnswer alone;
    alone.status = static_cast<int>(std::strtol(text_of(members, "status").c_str(), nullptr, 10));
    alone.body = *problem;
    return report(failure_of(alone), options.json);
  }
  if (text_of(members, "status") == "202") return report(failure_of(only_queued(), options.url), options.json);
  const std::string_view shown = options.command == add_to_key ? "value" : "version";
  return print_json((options.json ? std::string(result) : text_of(members, shown)) + "\n");
}

// `print` shows a success and returns the exit code.
Task<int> ask(ClientSession& session, std::string_view method, std::string target, std::string headers,
              std::string body, int (*print)(const ClientOptions&, const HttpAnswer&)) {
  const HttpRequest request{.method = method, .target = target, .headers = headers, .body = body};
  HttpAnswer answer;
  const Result<void> done = co_await session.exchange(request, answer);
  if (done && answer.status < 300) co_return print(session.options, answer);
  co_return report(session.failure(done, answer), session.options.json);
}

std::string target_of(const ClientOptions& options) { return "/store/" + percent_encode_path(options.key); }

Task<int> run_operation(ClientSession& session, const std::string& operation) {
  return ask(session, "POST", "/batch", session.headers + "Content-Type: application/json\r\n",
             "{\"operations\":[" + operation + "]}", print_result);
}

// Without its closing brace.
std::string begin_operation(std::string_view name, const ClientOptions& options) {
  std::string operation = "{\"op\":" + json_string(name) + ",\"key\":" + json_string(options.key);
  if (options.ttl) operation.append(",\"ttl\":").append(std::to_string(options.ttl->count() / 1000));
  if (!options.if_match.empty()) append_json_member(operation, "if_match", as_etag(options.if_match));
  return operation;
}

// Only a batch has "keep_ttl".
Task<int> put_and_keep_ttl(ClientSession& session, std::string_view value) {
  const ClientOptions& options = session.options;
  std::string operation = begin_operation("put", options);
  if (options.create_only) append_json_member(operation, "if_none_match", "*");
  if (const std::string type = type_to_put(options); !type.empty()) append_json_member(operation, "content_type", type);
  operation.append(",\"keep_ttl\":true,");
  http::append_value_member(operation, value, ValueForm::bytes);
  return run_operation(session, operation + "}");
}

// ---- delete --prefix: what the server does in steps, until there is no next one

constexpr int step_attempts_max = 10;

// Repeats a request with the `next` of its answer, and returns the sum of `member`. A failed step is tried again,
// because it counts nothing twice. nullopt: it was given up and reported, and `exit_code` is set.
Task<std::optional<std::uint64_t>> run_steps(ClientSession& session, std::string_view method, std::string_view query,
                                             std::string_view member, int& exit_code) {
  const ClientOptions& options = session.options;
  const bool drawn = !options.quiet && is_terminal(stderr);
  const std::string first = "/store?prefix=" + percent_encode_path(options.prefix) + std::string(query);
  std::string target = first;
  std::uint64_t sum = 0;
  int failures = 0;
  while (true) {
    const HttpRequest request{.method = method, .target = target, .headers = session.headers};
    HttpAnswer answer;
    const Result<void> done = co_await session.exchange(request, answer);
    if (!done || answer.status >= 300) {
      const Failure failure = session.failure(done, answer);
      if (failure.exit_code != client_exit::unavailable || ++failures == step_attempts_max) {
        exit_code = report(failure, options.json);
        co_return std::nullopt;
      }
      co_await session.pause(failures);
      continue;
    }
    failures = 0;
    const auto members = split_members(answer.body).value_or(std::vector<JsonMember>());
    sum += std::strtoull(text_of(members, member).c_str(), nullptr, 10);
    const std::string next = text_of(members, "next");
    if (drawn) std::fprintf(stderr, "\r\x1b[K%s: %ju", std::string(member).c_str(), std::uintmax_t{sum});
    if (next.empty()) break;
    target = first;
    target.append("&after=").append(next);
  }
  if (drawn) std::fputs("\r\x1b[K", stderr);
  co_return sum;
}

bool confirmed(const std::string& question) {
  std::fputs((question + " [y/N] ").c_str(), stderr);
  char line[8] = {};
  return std::fgets(line, sizeof line, stdin) != nullptr && (line[0] == 'y' || line[0] == 'Y');
}

Task<int> delete_prefix(ClientSession& session) {
  const ClientOptions& options = session.options;
  int exit_code = client_exit::done;
  if (!options.yes) {
    if (!is_terminal(stdin)) {
      const std::string why = "standard input is not a terminal; use --yes to delete without a question";
      co_return report({client_exit::usage, why}, options.json);
    }
    const auto count = co_await run_steps(session, "GET", "&count", "count", exit_code);
    if (!count) co_return exit_code;
    const std::string keys = std::to_string(*count) + " keys that begin with '" + printable(options.prefix) + "'";
    if (*count > 0 && !confirmed("Delete " + keys + "?")) co_return client_exit::done;
  }
  const auto deleted = co_await run_steps(session, "DELETE", "", "deleted", exit_code);
  if (!deleted) co_return exit_code;
  if (options.json) co_return print_out("{\"deleted\":" + std::to_string(*deleted) + "}\n");
  if (!options.quiet) std::fprintf(stderr, "deleted %ju keys\n", std::uintmax_t{*deleted});
  co_return client_exit::done;
}

}  // namespace

Task<int> get_key(ClientSession& session) {
  const ClientOptions& options = session.options;
  std::string headers = session.headers;
  if (!options.if_none_match.empty()) add_header(headers, "If-None-Match", as_etag(options.if_none_match));
  if (options.strong) add_header(headers, "Cache-Control", "no-cache");
  if (!options.min_version.empty()) add_header(headers, "Armazem-Min-Version", version_in(options.min_version));
  const std::string target = target_of(options) + "?raw";
  const HttpRequest request{.target = target, .headers = headers};
  // A large collection needs a second request, and the key may be replaced between the two.
  constexpr int attempts_max = 5;
  for (int attempt = 1;; ++attempt) {
    HttpAnswer answer;
    const Result<void> done = co_await session.exchange(request, answer);
    if (done && answer.status < 300) co_return print_value(options, answer);
    if (!is_large_collection(answer) || attempt == attempts_max) {
      co_return report(session.failure(done, answer), options.json);
    }
    const std::optional<int> exit_code = co_await print_large_collection(session);
    if (exit_code) co_return *exit_code;
  }
}

Task<int> put_key(ClientSession& session) {
  const ClientOptions& options = session.options;
  Result<std::string> value = value_to_put(options);
  if (!value) return Task<int>(report({client_exit::local_data, value.error().message}, options.json));
  if (options.as_json) {
    value = json_to_put(*value);
    const int code = value_is_typed(options) ? client_exit::usage : client_exit::local_data;
    if (!value) return Task<int>(report({code, value.error().message}, options.json));
  } else if (options.json && !options.content_type && is_terminal(stderr) && http::is_json(*value)) {
    std::fputs("armazem: --json only changes what is printed; --as-json stores the value as JSON\n", stderr);
  }
  if (options.keep_ttl) return put_and_keep_ttl(session, *value);
  return ask(session, "PUT", target_of(options), put_headers(session), std::move(*value), print_write);
}

Task<int> delete_key(ClientSession& session) {
  const ClientOptions& options = session.options;
  if (!options.prefix.empty()) return delete_prefix(session);
  return ask(session, "DELETE", target_of(options), write_headers(session), {}, print_write);
}

Task<int> touch_key(ClientSession& session) {
  return run_operation(session, begin_operation("touch", session.options) + "}");
}

Task<int> add_to_key(ClientSession& session) {
  const ClientOptions& options = session.options;
  std::string operation = begin_operation("add", options) + ",\"amount\":" + std::to_string(options.amount);
  if (options.min) operation.append(",\"min\":").append(std::to_string(*options.min));
  if (options.max) operation.append(",\"max\":").append(std::to_string(*options.max));
  return run_operation(session, operation + "}");
}

}  // namespace armazem::cli
