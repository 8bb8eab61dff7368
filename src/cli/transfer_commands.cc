// armazem export: all keys with versions and expiry, one JSON object a line; or a file for people.
#include <utility>

#include "cli/answer_formats.h"
#include "cli/client.h"
#include "cli/export_formats.h"
#include "cli/files.h"
#include "cli/transfer_progress.h"
#include "core/list_cursor.h"
#include "core/text.h"

namespace armazem::cli {
namespace {

constexpr int export_attempts_max = 10;

Result<std::string> key_of(std::string_view line) {
  const auto members = split_members(line);
  const auto found = members ? find_member(*members, "key") : std::nullopt;
  auto key = found ? string_of(*found) : std::nullopt;
  if (key) return std::move(*key);
  return fail(ErrorCode::internal, "a line is not an entry: " + std::string(line.substr(0, 100)));
}

Failure cannot_resume(const ClientOptions& options, const std::string& why) {
  return {client_exit::local_data, options.path + ".partial " + why + "; remove it, or leave out --resume"};
}

// The flags that decide what an export holds.
std::string origin_of(const ClientSession& session) {
  const Endpoint& server = session.endpoint;
  const std::string& format = session.options.format;
  return std::string(server.tls ? "--url https://" : "--url http://") + server.name.text() + server.base_path +
         " --prefix " + json_string(session.options.prefix) +
         (find_readable_format(format) != nullptr ? " --format " + format : "");
}

// For a partial file that does not say what it is an export of: it must begin as this export would.
Task<std::optional<Failure>> check_beginning(ClientSession& session, const OutputFile& file) {
  const ClientOptions& options = session.options;
  const std::string target = "/store?keys_only=true&limit=1&prefix=" + percent_encode_path(options.prefix);
  const std::string headers = session.headers + "Accept: application/x-ndjson\r\n";
  const HttpRequest request{.target = target, .headers = headers};
  HttpAnswer answer;
  const Result<void> done = co_await session.exchange(request, answer);
  if (!done || answer.status != 200) co_return session.failure(done, answer);
  const Result<std::string> ours = key_of(file.first_entry());
  for (const std::string_view line : split(answer.body, '\n')) {
    const Result<std::string> theirs = key_of(line);
    if (ours && theirs && *ours == *theirs) co_return std::nullopt;
  }
  co_return cannot_resume(options, "does not begin with the first key that this server has with this prefix");
}

// Sets the key after which the export continues, unless it begins.
Task<std::optional<Failure>> find_last_key(ClientSession& session, const OutputFile& file,
                                           std::optional<std::string>& last) {
  if (file.last_entry().empty()) co_return std::nullopt;
  Result<std::string> key = key_of(file.last_entry());
  if (!key || !key->starts_with(session.options.prefix)) {
    co_return cannot_resume(session.options, "is not an export of this prefix");
  }
  last = std::move(*key);
  if (file.origin_is_known()) co_return std::nullopt;
  co_return co_await check_beginning(session, file);
}

// Writes the lines of the server's list in the format that was asked for.
class ExportWriter {
 public:
  ExportWriter(OutputFile& file, const ClientOptions& options)
      : file_(file),
        format_(find_readable_format(options.format)),
        to_terminal_(options.path == "-" && is_terminal(stdout)),
        entries_(file.entries_kept()) {}

  Result<void> begin() { return format_ == nullptr ? Result<void>() : write(format_->beginning); }

  Result<void> add(std::string_view line) {
    ++entries_;
    if (format_ == nullptr) return write(std::string(line) + "\n");
    const Result<ExportedEntry> entry = exported_entry(line);
    if (!entry) return fail(entry.error());
    return write(format_->entry(*entry, entries_ == 1));
  }

  Result<void> complete() {
    const std::string end_line = "{\"end\":true,\"entries\":" + std::to_string(entries_) + "}\n";
    if (auto written = write(format_ == nullptr ? end_line : format_->end); !written) return written;
    return file_.complete();
  }

 private:
  Result<void> write(std::string_view text) {
    if (!to_terminal_) return file_.write(text);
    return file_.write(format_ != nullptr && format_->name == "csv" ? printable_lines(text) : printable_json(text));
  }

  OutputFile& file_;
  const ReadableFormat* const format_;  // nullptr: our own lines
  const bool to_terminal_;
  std::uint64_t entries_;  // with those of the export that is resumed
};

}  // namespace

Task<int> export_entries(ClientSession& session) {
  const ClientOptions& options = session.options;
  const auto kind = options.resume ? OutputFile::Kind::resumed_export : OutputFile::Kind::new_export;
  const Result<std::unique_ptr<OutputFile>> file = OutputFile::open(options.path, kind, origin_of(session));
  if (!file) co_return report({client_exit::local_data, file.error().message}, options.json);
  std::optional<std::string> last;
  const std::optional<Failure> refusal = co_await find_last_key(session, **file, last);
  if (refusal) co_return report(*refusal, options.json);
  ExportWriter writer(**file, options);
  if (const Result<void> begun = writer.begin(); !begun) {
    co_return report({client_exit::local_data, begun.error().message}, options.json);
  }
  const bool to_output = options.path == "-";
  TransferProgress progress(options.quiet, to_output && is_terminal(stdout));
  std::string write_error;
  int failures = 0;  // since the last entry
  bool ended = false;
  std::uint64_t entries = 0;
  std::uint64_t bytes = 0;
  // Entries begin with their key, so the first comparisons do not read values.
  const UseText take = [&](std::string_view line) -> Result<void> {
    if (is_progress_line(line)) return {};
    if (is_end_line(line)) {
      ended = line.find("\"next\":") == line.npos;
      return {};
    }
    if (line.starts_with("{\"problem\":")) {
      return fail(ErrorCode::unavailable, "the server could not continue the list");
    }
    Result<std::string> key = key_of(line);
    if (!key) return fail(std::move(key.error()));
    last = std::move(*key);
    if (Result<void> written = writer.add(line); !written) {
      write_error = written.error().message;
      return written;
    }
    failures = 0;
    bytes += line.size() + 1;
    progress.show(++entries, bytes);
    return {};
  };
  const std::string headers = session.headers + "Accept: application/x-ndjson\r\nPrefer: progress\r\n";
  while (!ended) {
    std::string target = "/store?values=base64&prefix=" + percent_encode_path(options.prefix);
    if (last) target += "&after=" + encode_list_cursor(options.prefix, *last);
    const BodySink sink = by_line(take);
    const HttpRequest request{.target = target, .headers = headers, .sink = &sink, .silence_max = options.timeout};
    HttpAnswer answer;
    const Result<void> done = co_await session.exchange(request, answer);
    if (ended) break;
    progress.clear();
    if (!write_error.empty()) co_return report({client_exit::local_data, write_error}, options.json);
    const Failure failure = session.failure(done, answer, "the list was cut off");
    if (failure.exit_code != client_exit::unavailable || ++failures == export_attempts_max) {
      co_return report(failure, options.json);
    }
    co_await session.pause(failures);
  }
  if (const Result<void> complete = writer.complete(); !complete) {
    co_return report({client_exit::local_data, complete.error().message}, options.json);
  }
  progress.end("exported", entries, bytes);
  if (!options.json || to_output) co_return client_exit::done;
  co_return print_out("{\"exported\":" + std::to_string(entries) + "}\n");
}

}  // namespace armazem::cli
