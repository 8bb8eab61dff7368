// armazem export: all keys with versions and expiry, one JSON object a line; or a file for people.
#include <utility>

#include "cli/answer_formats.h"
#include "cli/client.h"
#include "cli/export_formats.h"
#include "cli/files.h"
#include "cli/gathered_parts.h"
#include "cli/transfer_progress.h"
#include "core/list_cursor.h"
#include "core/text.h"

namespace armazem::cli {
namespace {

constexpr int export_attempts_max = 10;
// After this many attempts, a collection that keeps changing is left out, so that the later keys are exported.
constexpr int changing_attempts_max = 5;

std::unexpected<Error> not_an_entry(std::string_view line) {
  return fail(ErrorCode::internal, "a line is not an entry: " + std::string(line.substr(0, 100)));
}

Result<std::string> key_of(std::string_view line) {
  const auto members = split_members(line);
  const auto found = members ? find_member(*members, "key") : std::nullopt;
  auto key = found ? string_of(*found) : std::nullopt;
  if (key) return std::move(*key);
  return not_an_entry(line);
}

Failure cannot_resume(const ClientOptions& options, const std::string& why) {
  return {client_exit::local_data, options.path + ".partial " + why + "; remove it, or leave out --resume"};
}

bool is_about_a_change(const Failure& failure) {
  const auto members = split_members(failure.problem).value_or(std::vector<JsonMember>());
  return text_of(members, "type").ends_with(":precondition-failed");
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

  // A collection counts as one entry, however many lines it has.
  Result<void> add(GatheredParts& parts) {
    const UseText write_piece = [this](std::string_view text) { return write(text); };
    ++entries_;
    if (format_ == nullptr) return parts.write_lines(write_piece);
    Result<void> written = write(format_->before_members(parts.entry(), entries_ == 1));
    if (written) written = parts.write_json(write_piece);
    return written ? write("}") : written;
  }
  [[nodiscard]] bool takes_parts() const noexcept { return format_ == nullptr || format_->before_members != nullptr; }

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

// Copies the server's list to the writer. After an interruption, it continues behind the last key that it has written.
class Export {
 public:
  Export(ClientSession& session, ExportWriter& writer, std::optional<std::string> last)
      : session_(session), writer_(writer), last_(std::move(last)) {}

  Task<int> run() {
    const std::optional<Failure> failure = co_await copy_all();
    progress_.clear();
    if (failure) co_return report(*failure, options_.json);
    if (const Result<void> complete = writer_.complete(); !complete) {
      co_return report({client_exit::local_data, complete.error().message}, options_.json);
    }
    progress_.end("exported", entries_, bytes_);
    const bool prints_count = options_.json && options_.path != "-";
    const int code = prints_count ? print_out("{\"exported\":" + std::to_string(entries_) + "}\n") : client_exit::done;
    co_return code == client_exit::done && has_left_out_ ? client_exit::refused : code;
  }

 private:
  Task<std::optional<Failure>> copy_all() {
    const std::string headers = session_.headers + "Accept: application/x-ndjson\r\nPrefer: progress\r\n";
    while (true) {
      std::string target = "/store?values=parts&prefix=" + percent_encode_path(options_.prefix);
      if (last_) target += "&after=" + encode_list_cursor(options_.prefix, *last_);
      const BodySink sink = by_line([this](std::string_view line) { return take(line); });
      const HttpRequest request{.target = target, .headers = headers, .sink = &sink, .silence_max = options_.timeout};
      HttpAnswer answer;
      const Result<void> done = co_await session_.exchange(request, answer);
      if (ended_) co_return std::nullopt;
      progress_.clear();
      Failure failure = std::exchange(failure_, {}).value_or(session_.failure(done, answer, "the list was cut off"));
      if (parts_ && is_about_a_change(failure) && ++changes_ == changing_attempts_max) {
        leave_out(parts_->entry().key, "it is too large for one snapshot, and keeps changing. Pause its writers, or make a backup");
        go_on_after(parts_->entry().key);
        parts_.reset();
        continue;
      }
      if (parts_) failure.message += "; the key is '" + printable(parts_->entry().key) + "'";
      parts_.reset();
      if (failure.exit_code != client_exit::unavailable || ++failures_ == export_attempts_max) co_return failure;
      if (failures_ == 1 && last_ && !options_.quiet && !options_.json) {
        print_line("armazem: the list was interrupted; the keys after '" + printable(*last_) +
                   "' are of a later moment");
      }
      co_await session_.pause(failures_);
    }
  }

  // Entries begin with their key, so the first comparisons do not read values.
  Result<void> take(std::string_view line) {
    if (is_progress_line(line)) return {};
    if (is_end_line(line)) {
      ended_ = !parts_ && line.find("\"next\":") == line.npos;
      return {};
    }
    if (is_problem_line(line)) {
      failure_ = failure_in_list(line);
      return fail(ErrorCode::unavailable, "the list has ended");
    }
    const auto members = split_members(line).value_or(std::vector<JsonMember>());
    std::optional<std::string> key = string_of(find_member(members, "key").value_or(""));
    if (!key) return not_an_entry(line);
    Result<void> written = parts_ || find_member(members, "part") ? take_part(line) : take_entry(line);
    if (!written) {
      failure_ = Failure{client_exit::local_data, written.error().message};
      return written;
    }
    bytes_ += line.size() + 1;
    progress_.show(entries_, bytes_);
    if (!parts_) go_on_after(std::move(*key));
    return {};
  }

  void go_on_after(std::string key) {
    last_ = std::move(key);
    failures_ = 0;
    changes_ = 0;
  }

  void leave_out(std::string_view key, const std::string& why) {
    has_left_out_ = true;
    progress_.clear();
    print_line("armazem: left out '" + printable(key) + "': " + why);
  }

  Result<void> take_entry(std::string_view line) {
    ++entries_;
    return writer_.add(line);
  }

  Result<void> take_part(std::string_view line) {
    GatheredParts& parts = parts_ ? *parts_ : parts_.emplace();
    Result<void> taken = parts.add(line);
    if (!taken || !parts.is_complete()) return taken;
    if (writer_.takes_parts()) {
      ++entries_;
      taken = writer_.add(parts);
    } else {
      leave_out(parts.entry().key, "a table cannot hold a collection that is larger than --value-max. Use another --format");
    }
    parts_.reset();
    return taken;
  }

  ClientSession& session_;
  const ClientOptions& options_ = session_.options;
  ExportWriter& writer_;
  TransferProgress progress_{options_.quiet, options_.path == "-" && is_terminal(stdout)};
  std::optional<std::string> last_;
  std::optional<GatheredParts> parts_;  // It is set between the first and the last part of a collection.
  std::optional<Failure> failure_;      // It says why `take` has ended the exchange.
  int failures_ = 0;                    // They are counted since the last entry.
  int changes_ = 0;                     // It counts those at which a collection had changed.
  bool ended_ = false;
  bool has_left_out_ = false;
  std::uint64_t entries_ = 0;
  std::uint64_t bytes_ = 0;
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
  Export copy(session, writer, std::move(last));
  co_return co_await copy.run();
}

}  // namespace armazem::cli
