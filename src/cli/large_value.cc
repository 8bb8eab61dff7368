#include "cli/large_value.h"

#include <utility>

#include "cli/files.h"
#include "cli/gathered_parts.h"
#include "core/collection.h"
#include "core/text.h"

namespace armazem::cli {
namespace {

constexpr int gathering_attempts_max = 5;

// Leaves `parts` incomplete if the key holds no collection. A key is the first of all that begin with it.
Task<std::optional<Failure>> gather_collection(ClientSession& session, GatheredParts& parts) {
  const ClientOptions& options = session.options;
  std::optional<Failure> failure;
  bool ended = false;
  const BodySink sink = by_line([&](std::string_view line) -> Result<void> {
    if (ended || is_progress_line(line)) return {};
    if (is_problem_line(line)) {
      failure = failure_in_list(line);
      return fail(ErrorCode::internal, "the list has ended");
    }
    const auto members = split_members(line).value_or(std::vector<JsonMember>());
    ended = text_of(members, "key") != options.key || shape_of(text_of(members, "content_type")) == Shape::string;
    if (ended) return {};
    Result<void> added = parts.add(line);
    if (!added) failure = Failure{client_exit::local_data, added.error().message};
    ended = added && parts.is_complete();
    return added;
  });
  const std::string target = "/store?values=parts&limit=1&prefix=" + percent_encode_path(options.key);
  const std::string headers = session.headers + "Accept: application/x-ndjson\r\nPrefer: progress\r\n";
  const HttpRequest request{.target = target, .headers = headers, .sink = &sink, .silence_max = options.timeout};
  HttpAnswer answer;
  const Result<void> done = co_await session.exchange(request, answer);
  if (failure || ended) co_return failure;
  co_return session.failure(done, answer, "the collection was cut off");
}

// Returns the beginning of the line that --json prints.
std::string large_entry_beginning(const GatheredParts& parts) {
  const ExportedEntry& entry = parts.entry();
  std::string text = "{\"key\":" + json_string(entry.key);
  append_json_member(text, "version", parts.version());
  append_json_member(text, "content_type", entry.content_type);
  text.append(",\"size\":").append(std::to_string(parts.bytes()));
  if (!entry.expires_at.empty()) append_json_member(text, "expires_at", entry.expires_at);
  append_json_member(text, "source", "store");
  append_json_member(text, "type", row_of(shape_of(entry.content_type)).name);
  return text + ",\"count\":" + std::to_string(parts.members()) + ",\"value\":";
}

Result<void> write_collection(const ClientOptions& options, GatheredParts& parts) {
  const std::string path = options.output.empty() ? "-" : options.output;
  const Result<std::unique_ptr<OutputFile>> file = OutputFile::open(path, OutputFile::Kind::value);
  if (!file) return fail(file.error());
  const bool to_terminal = path == "-" && is_terminal(stdout);
  const UseText write = [&](std::string_view text) {
    return to_terminal ? (*file)->write(printable_json(text)) : (*file)->write(text);
  };
  Result<void> written = write(options.json ? large_entry_beginning(parts) : "");
  if (written) written = parts.write_json(write);
  if (written) written = write(options.json ? "}\n" : "\n");
  return written ? (*file)->complete() : written;
}

}  // namespace

bool is_large_collection(const HttpAnswer& answer) { return problem_type_of(answer) == "collection-too-large"; }

Task<std::optional<int>> print_large_collection(ClientSession& session) {
  const ClientOptions& options = session.options;
  if (options.raw) {
    co_return report({client_exit::refused,
                      "the collection is larger than --value-max of the server, so it has no raw form. Leave out "
                      "--raw, or use 'armazem export'"},
                     options.json);
  }
  for (int attempt = 1;; ++attempt) {
    GatheredParts parts;
    const std::optional<Failure> failure = co_await gather_collection(session, parts);
    if (!failure) {
      if (!parts.is_complete()) co_return std::nullopt;
      const Result<void> written = write_collection(options, parts);
      co_return written ? client_exit::done : report({client_exit::local_data, written.error().message}, options.json);
    }
    if (failure->exit_code != client_exit::unavailable || attempt == gathering_attempts_max) {
      co_return report(*failure, options.json);
    }
    co_await session.pause(attempt);
  }
}

}  // namespace armazem::cli
