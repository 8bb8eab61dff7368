// armazem export and import: all keys with versions and expiry, one JSON object a line.
#include <algorithm>
#include <boost/json/monotonic_resource.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>
#include <cstdio>
#include <random>

#include "async/scope.h"
#include "cli/answer_formats.h"
#include "cli/client.h"
#include "cli/files.h"
#include "core/list_cursor.h"
#include "core/text.h"
#include "http/protocol/field_values.h"

namespace armazem::cli {
namespace {

namespace json = boost::json;

void print_line(const std::string& text) { std::fputs((text + "\n").c_str(), stderr); }

// Shows on standard error how far the work is: a line that is redrawn on a terminal, and a summary at the end.
class TransferProgress {
 public:
  // `in_the_way`: the data itself goes to the terminal.
  explicit TransferProgress(bool quiet, bool in_the_way = false)
      : quiet_(quiet), drawn_(!quiet && !in_the_way && is_terminal(stderr)) {}

  // `part`: of the whole, from 0 to 1; negative if unknown. May be called often.
  void show(std::uint64_t entries, std::uint64_t bytes, double part) {
    const MonotonicTime now = MonotonicClock::now();
    if (!drawn_ || now < next_) return;
    next_ = now + std::chrono::milliseconds(200);
    clear();
    std::fputs(text(entries, bytes).c_str(), stderr);
    if (part <= 0) return;
    const std::string bar(static_cast<std::size_t>(part * 20), '#');
    std::fprintf(stderr, "  [%-20s] %.0f %%, %.0f s left", bar.c_str(), 100 * part, seconds() * (1 - part) / part);
  }
  void clear() const {
    if (drawn_) std::fputs("\r\x1b[K", stderr);
  }
  void end(const std::string& what, std::uint64_t entries, std::uint64_t bytes) const {
    clear();
    if (!quiet_) print_line(what + " " + text(entries, bytes));
  }

 private:
  [[nodiscard]] double seconds() const { return std::chrono::duration<double>(MonotonicClock::now() - begun_).count(); }
  [[nodiscard]] std::string text(std::uint64_t entries, std::uint64_t bytes) const {
    const double span = std::max(seconds(), 1e-3);
    char text[160];
    std::snprintf(text, sizeof text, "%ju keys, %.1f MiB in %.1f s, %.0f keys/s", std::uintmax_t{entries},
                  static_cast<double>(bytes) / (1 << 20), span, static_cast<double>(entries) / span);
    return text;
  }

  const bool quiet_;
  const bool drawn_;
  const MonotonicTime begun_ = MonotonicClock::now();
  MonotonicTime next_ = begun_;
};

// ---- Export

constexpr int export_attempts_max = 10;

Result<std::string> key_of(std::string_view line) {
  const auto members = split_members(line);
  const auto found = members ? find_member(*members, "key") : std::nullopt;
  auto key = found ? string_of(*found) : std::nullopt;
  if (key) return std::move(*key);
  return fail(ErrorCode::internal, "a line is not an entry: " + std::string(line.substr(0, 100)));
}

// The key after which the export continues; nullopt: it begins.
Result<std::optional<std::string>> last_key_in(const OutputFile& file, const ClientOptions& options) {
  if (file.last_entry().empty()) return std::optional<std::string>();
  Result<std::string> key = key_of(file.last_entry());
  if (key && key->starts_with(options.prefix)) return std::optional(std::move(*key));
  return fail(ErrorCode::invalid_argument,
              options.path + ".partial is not an export of this prefix; remove it, or leave out --resume");
}

// ---- Import

constexpr std::size_t batch_lines_max = 1'000;
constexpr std::size_t batch_bytes_max = std::size_t{4} << 20;
constexpr int import_connections = 4;
constexpr int import_attempts_max = 12;
constexpr std::uint64_t errors_shown_max = 20;

struct ImportLine {
  std::uint64_t number = 0;  // from 1
  std::string operation;     // JSON
};
using ImportLines = std::vector<ImportLine>;

bool has_expired(const std::vector<JsonMember>& entry, std::uint64_t now_ms) {
  const auto time = http::parse_rfc3339(text_of(entry, "expires_at"));
  return time && *time <= now_ms;
}

// An entry of an export as an operation of a batch: the same members without those that follow from others.
// With `as_new` it becomes a put, which gets a new version. Empty: the entry has expired, and a put would remove a
// newer value.
Result<std::string> operation_of(std::string_view line, bool as_new, std::uint64_t now_ms) {
  const auto members = split_members(line);
  if (!members) return fail(members.error());
  if (!find_member(*members, "key") || !find_member(*members, "version")) {
    return fail(ErrorCode::invalid_argument, "an entry needs a key and a version");
  }
  if (as_new && has_expired(*members, now_ms)) return std::string();
  std::string operation;
  operation.reserve(line.size());
  operation = as_new ? "{\"op\":\"put\"" : "{\"op\":\"restore\"";
  for (const JsonMember& member : *members) {
    const bool follows = member.name == "size" || member.name == "written_at";
    if (follows || (as_new && member.name == "version")) continue;
    operation.append(",\"").append(member.name).append("\":").append(member.value);
  }
  operation.push_back('}');
  return operation;
}

std::string source_name(const ClientOptions& options) { return options.path == "-" ? "standard input" : options.path; }

// Only after the last line.
bool is_cut_off(const LineReader& reader) { return !reader.complete() && !reader.predates_end_lines(); }

Failure incomplete(const ClientOptions& options) {
  return Failure{client_exit::local_data,
                 source_name(options) +
                     " is not a complete export: its last line must be {\"end\":true,\"entries\":N} with the number of "
                     "entries. The export was cut off, or an older version wrote it. Use --allow-incomplete to import "
                     "the lines that are there"};
}

void warn_of_missing_end_line(const ClientOptions& options) {
  print_line("armazem: warning: " + source_name(options) +
             " is an export of an older version, which wrote no end line. If it was cut off, keys are missing. "
             "Compare the number of keys with the source");
}

std::string batch_body(const ImportLines& lines) {
  std::string body = "{\"operations\":[";
  std::size_t size = body.size() + 1;
  for (const ImportLine& line : lines) size += line.operation.size() + 1;
  body.reserve(size);
  for (const ImportLine& line : lines) body.append(line.operation).push_back(&line == &lines.back() ? ']' : ',');
  body.push_back('}');
  return body;
}

// Why the server refused one operation.
std::string detail_of(const json::value& result) {
  boost::system::error_code ec;
  const json::value* const detail = result.find_pointer("/problem/detail", ec);
  return detail != nullptr && detail->is_string() ? printable(detail->get_string()) : "refused";
}

class Import {
 public:
  Import(ClientSession& session, LineReader& reader)
      : session_(session), reader_(reader), progress_(session.options.quiet) {}

  Task<int> run() {
    TaskScope scope(session_.loop);
    // New versions follow the order of the writes, and a file may contain a key twice: so one connection only.
    for (int i = 0; i < (options_.as_new ? 1 : import_connections); ++i) scope.spawn(send_all());
    co_await scope.join();
    progress_.clear();
    if (failure_) {
      const int code = report(*failure_, options_.json);
      print_line("armazem: imported keys stay. Continue with --skip " + std::to_string(lines_done()) +
                 ", or start again: nothing is stored twice");
      co_return code;
    }
    progress_.end(options_.dry_run ? "would import" : "imported", done_, bytes_);
    if (!options_.quiet) print_exceptions();
    if (options_.json) {
      const std::pair<const char*, std::uint64_t> counts[] = {
          {"imported", done_ - newer_}, {"superseded", newer_}, {"expired", expired_}, {"failed", errors_}};
      std::string line;
      for (const auto& [name, count] : counts) line.append(",\"").append(name).append("\":" + std::to_string(count));
      print_out("{" + line.substr(1) + "}\n");
    }
    if (!options_.allow_incomplete) {
      if (is_cut_off(reader_)) co_return report(incomplete(options_), options_.json);
      if (reader_.predates_end_lines()) warn_of_missing_end_line(options_);
    }
    if (errors_ == 0) co_return client_exit::done;
    print_line("armazem: " + std::to_string(errors_) + " lines could not be imported");
    co_return client_exit::refused;
  }

 private:
  void print_exceptions() const {
    if (newer_ > 0) {
      print_line(std::to_string(newer_) +
                 " of them were changed or deleted after the export and stayed as they are; --as-new overwrites them");
    }
    if (expired_ > 0) print_line(std::to_string(expired_) + " more expired after the export and were left out");
  }

  Task<void> send_all() {
    HttpClient client(session_.loop, session_.sweeper, session_.endpoint);
    while (!failure_) {
      ImportLines lines = take();
      if (lines.empty()) break;
      const std::uint64_t first = lines.front().number;
      in_progress_.push_back(first);
      if (options_.dry_run) done_ += lines.size();
      else co_await send(client, std::move(lines));
      if (!failure_) std::erase(in_progress_, first);
    }
  }

  // The next batch; empty at the end of the file.
  ImportLines take() {
    ImportLines lines;
    std::size_t bytes = 0;
    while (lines.size() < batch_lines_max && bytes < batch_bytes_max) {
      const Result<std::optional<std::string_view>> line = reader_.next();
      if (!line) {
        failure_ = Failure{client_exit::local_data, line.error().message};
        return {};
      }
      if (!*line) break;
      ++number_;
      if (number_ <= options_.skip || (*line)->empty() || is_end_line(**line)) continue;
      Result<std::string> operation = operation_of(**line, options_.as_new, begun_ms_);
      if (!operation) {
        print_error(number_, operation.error().message);
        continue;
      }
      if (operation->empty()) {
        ++expired_;
        continue;
      }
      bytes += operation->size();
      bytes_ += (*line)->size() + 1;
      lines.push_back({number_, std::move(*operation)});
    }
    progress_.show(done_, bytes_, reader_.progress());
    return lines;
  }

  // Returns when each line is stored or refused. A restore may be repeated, because it keeps its version. A put may be
  // repeated with the same Idempotency-Key, which the first line and the number of lines identify.
  Task<void> send(HttpClient& client, ImportLines lines) {
    for (int attempt = 0; !lines.empty() && !failure_; ++attempt) {
      if (attempt > 0) co_await session_.pause(attempt);
      const std::string body = batch_body(lines);
      std::string headers = session_.headers + "Content-Type: application/json\r\nPrefer: wait=30, return=minimal\r\n";
      if (options_.as_new) {
        headers += "Idempotency-Key: import-" + run_id_ + "-" + std::to_string(lines.front().number) + "-" +
                   std::to_string(lines.size()) + "\r\n";
      }
      const HttpRequest request{.method = "POST", .target = "/batch", .headers = headers, .body = body};
      HttpAnswer answer;
      const Deadline deadline = Deadline::after(session_.time.now(), options_.timeout);
      const Result<void> exchanged = co_await client.exchange(request, deadline, answer);
      if (exchanged && answer.status == 200) {
        lines = retry_later(std::move(lines), answer.body);
        if (!lines.empty() && attempt >= import_attempts_max) {
          const Error gave_up(ErrorCode::overloaded,
                              "some keys could not be stored, however often they were sent: " + retry_reason_);
          failure_ = failure_of(gave_up, options_.url);
        }
        continue;
      }
      Failure failure = session_.failure(exchanged, answer);
      if (exchanged && (answer.status == 400 || answer.status == 413)) {
        // One line is wrong. Halving the batch finds it, and stores the others.
        if (lines.size() == 1) {
          print_error(lines.front().number, failure.message);
          co_return;
        }
        const auto middle = lines.begin() + static_cast<std::ptrdiff_t>(lines.size() / 2);
        ImportLines rest(std::make_move_iterator(middle), std::make_move_iterator(lines.end()));
        lines.erase(middle, lines.end());
        co_await send(client, std::move(lines));
        co_await send(client, std::move(rest));
        co_return;
      }
      if (failure.exit_code != client_exit::unavailable || attempt == import_attempts_max) {
        failure_ = std::move(failure);
      }
    }
  }

  // Counts the results of a batch, and returns the lines to send again.
  ImportLines retry_later(ImportLines lines, const std::string& body) {
    boost::system::error_code ec;
    json::monotonic_resource memory;
    const json::value answer = json::parse(body, ec, &memory);
    const json::value* const member = ec ? nullptr : answer.find_pointer("/results", ec);
    const json::array* const results = member != nullptr ? member->if_array() : nullptr;
    if (results == nullptr || results->size() != lines.size()) {
      failure_ =
          Failure{client_exit::local_data, "the server's answer does not have one result for each line of the batch"};
      return {};
    }
    ImportLines again;
    for (std::size_t i = 0; i < lines.size(); ++i) {
      const json::value& result = (*results)[i];
      const auto status = result.at("status").to_number<int>();
      if (status < 300) {
        ++done_;
        const json::value* const outcome = result.find_pointer("/outcome", ec);
        if (outcome != nullptr && *outcome == "superseded") ++newer_;
      } else if (status >= 500 || status == 429) {
        retry_reason_ = detail_of(result);
        again.push_back(std::move(lines[i]));
      } else if (options_.as_new && has_expired(*split_members(lines[i].operation), session_.time.wall_ms())) {
        ++expired_;
      } else {
        print_error(lines[i].number, detail_of(result));
      }
    }
    progress_.show(done_, bytes_, reader_.progress());
    return again;
  }

  void print_error(std::uint64_t number, const std::string& why) {
    if (++errors_ > errors_shown_max) return;
    progress_.clear();
    print_line("armazem: line " + std::to_string(number) + ": " + why);
  }

  // The lines before the first batch that is not finished.
  [[nodiscard]] std::uint64_t lines_done() const {
    return in_progress_.empty() ? options_.skip : std::ranges::min(in_progress_) - 1;
  }

  ClientSession& session_;
  const ClientOptions& options_ = session_.options;
  LineReader& reader_;
  TransferProgress progress_;
  std::vector<std::uint64_t> in_progress_;  // the first lines of batches
  std::optional<Failure> failure_;  // ends the import
  std::string retry_reason_;  // of the last operation that had to be sent again
  const std::uint64_t begun_ms_ = session_.time.wall_ms();
  const std::string run_id_ = std::to_string(begun_ms_) + "-" + std::to_string(std::random_device()());
  std::uint64_t number_ = 0;  // of the last line that was read
  std::uint64_t done_ = 0;
  std::uint64_t newer_ = 0;
  std::uint64_t expired_ = 0;
  std::uint64_t errors_ = 0;
  std::uint64_t bytes_ = 0;
};

}  // namespace

Task<int> export_entries(ClientSession& session) {
  const ClientOptions& options = session.options;
  const auto kind = options.resume ? OutputFile::Kind::resumed_export : OutputFile::Kind::new_export;
  const Result<std::unique_ptr<OutputFile>> file = OutputFile::open(options.path, kind);
  if (!file) co_return report({client_exit::local_data, file.error().message}, options.json);
  Result<std::optional<std::string>> last = last_key_in(**file, options);
  if (!last) co_return report({client_exit::local_data, last.error().message}, options.json);
  const bool to_output = options.path == "-";
  TransferProgress progress(options.quiet, to_output && is_terminal(stdout));
  std::string write_error;
  int failures = 0;  // since the last entry
  bool ended = false;
  std::uint64_t entries = 0;
  std::uint64_t bytes = 0;
  // Entries begin with their key, so the first comparisons do not read values.
  const UseText take = [&](std::string_view line) -> Result<void> {
    if (is_end_line(line)) {
      ended = line.find("\"next\":") == line.npos;
      return {};
    }
    if (line.starts_with("{\"problem\":")) {
      return fail(ErrorCode::unavailable, "the server could not continue the list");
    }
    Result<std::string> key = key_of(line);
    if (!key) return fail(std::move(key.error()));
    *last = std::move(*key);
    if (Result<void> written = (*file)->write_entry(line); !written) {
      write_error = written.error().message;
      return written;
    }
    failures = 0;
    bytes += line.size() + 1;
    progress.show(++entries, bytes, -1);
    return {};
  };
  const std::string headers = session.headers + "Accept: application/x-ndjson\r\n";
  while (!ended) {
    std::string target = "/store?values=base64&prefix=" + percent_encode_path(options.prefix);
    if (*last) target += "&after=" + encode_list_cursor(options.prefix, **last);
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
  if (const Result<void> complete = (*file)->complete(); !complete) {
    co_return report({client_exit::local_data, complete.error().message}, options.json);
  }
  progress.end("exported", entries, bytes);
  if (!options.json || to_output) co_return client_exit::done;
  co_return print_out("{\"exported\":" + std::to_string(entries) + "}\n");
}

Task<int> import_entries(ClientSession& session) {
  const ClientOptions& options = session.options;
  Result<LineReader> reader = LineReader::open(options.path);
  if (!reader) co_return report({client_exit::local_data, reader.error().message}, options.json);
  // A file is checked before anything is imported. A pipe can only be checked at its end.
  if (reader->can_rewind() && !options.allow_incomplete) {
    Result<std::optional<std::string_view>> line = reader->next();
    while (line && *line) line = reader->next();
    if (!line) co_return report({client_exit::local_data, line.error().message}, options.json);
    if (is_cut_off(*reader)) co_return report(incomplete(options), options.json);
    reader->rewind();
  }
  Import import(session, *reader);
  co_return co_await import.run();
}

}  // namespace armazem::cli
