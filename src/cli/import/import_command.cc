// armazem import: sends the entries of a source in batches, and large collections in parts.
//
// An import overwrites, so a warning would come too late. It therefore begins with a dry run of the whole source, and
// stores nothing if that finds a loss. --allow-incomplete leaves this check out.
#include <algorithm>
#include <boost/json/monotonic_resource.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>
#include <filesystem>
#include <functional>
#include <new>
#include <random>
#include <utility>

#include "async/scope.h"
#include "cli/client.h"
#include "cli/import/collection_upload.h"
#include "cli/import/dry_run.h"
#include "cli/import/entry_fields.h"
#include "cli/import/formats.h"
#include "cli/import/redis_dumps.h"
#include "cli/import/redis_source.h"
#include "cli/transfer_progress.h"
#include "core/collection.h"
#include "core/text.h"
#include "io/passwords.h"

namespace armazem::cli {
namespace {

namespace json = boost::json;

constexpr std::size_t batch_lines_max = 1'000;
constexpr std::size_t batch_bytes_max = std::size_t{4} << 20;
constexpr std::size_t atomic_line_bytes_max =
    2'048;  // A transaction needs more memory, and gains little on longer lines.
constexpr int import_connections = 4;
constexpr int import_attempts_max = 12;
constexpr std::uint64_t errors_shown_max = 20;
constexpr std::size_t left_out_in_json_max = 1'000;

struct ImportLine {
  std::uint64_t number = 0;   // of the line, from 1
  std::uint64_t ordinal = 0;  // of the entry: a line may have many
  std::string key;
  std::optional<std::uint64_t> expires_at_ms;  // of a put
  std::string operation;                       // JSON
};
using ImportLines = std::vector<ImportLine>;

// A source, and what the import needs to know about it.
struct ImportPlan {
  EntrySource& source;
  std::string_view format;
  bool keeps_versions = false;
  std::function<double()> progress;  // from 0 to 1; negative if unknown
  RedisSource* redis = nullptr;  // the source, if it is a server: it has no lines, and adds the prefix itself
};

std::string source_name(const ClientOptions& options) {
  return options.path == "-" ? "standard input" : io::without_password(options.path, options.path);
}

Failure unreadable(const ClientOptions& options, const Error& error) {
  return {client_exit::local_data, printable("cannot read " + source_name(options) + ": " + error.message)};
}

// The process may have less memory than the largest entry needs.
NextEntry next_of(EntrySource& source) {
  try {
    return source.next();
  } catch (const std::bad_alloc&) {
    return fail(ErrorCode::invalid_argument, "an entry is larger than the memory that is left");
  }
}

Failure incomplete(const ClientOptions& options, const EntrySource& source) {
  return {client_exit::local_data, source_name(options) + " " + printable(source.cut_off()) +
                                       ". Use --allow-incomplete to import the entries that are there"};
}

void warn_of_missing_end_line(const ClientOptions& options) {
  print_line("armazem: warning: " + source_name(options) +
             " has no end line, like an export of an older version. If it was cut off, keys are missing. "
             "Compare the number of keys with the source");
}

std::string batch_body(const ImportLines& lines, bool is_atomic) {
  std::string body = is_atomic ? R"({"atomic":true,"operations":[)" : R"({"operations":[)";
  std::size_t size = body.size() + 1;
  for (const ImportLine& line : lines) size += line.operation.size() + 1;
  body.reserve(size);
  for (const ImportLine& line : lines) body.append(line.operation).push_back(&line == &lines.back() ? ']' : ',');
  body.push_back('}');
  return body;
}

// Returns true if the same request may pass later, or may have been applied.
bool is_outage(int status) noexcept { return status == 408 || status == 429 || (status >= 502 && status <= 504); }

// Why the server refused one operation.
std::string detail_of(const json::value& result) {
  boost::system::error_code ec;
  const json::value* const detail = result.find_pointer("/problem/detail", ec);
  return detail != nullptr && detail->is_string() ? printable(detail->get_string()) : "refused";
}

TransferProgress progress_of(const ClientOptions& options) {
  return TransferProgress(options.quiet, false, options.precedes_import ? "checking: " : "");
}

class Import {
 public:
  Import(ClientSession& session, ImportPlan plan)
      : session_(session), plan_(std::move(plan)), progress_(progress_of(session.options)) {}

  Task<int> run() {
    while (!failure_) {
      co_await import_until_collection();
      const std::optional<ImportEntry> collection = std::exchange(collection_, {});
      if (!collection || failure_) break;
      co_await import_collection(*collection);
    }
    if (!failure_) abandon_upload();
    progress_.clear();
    if (failure_) co_return report_failure(*failure_);
    co_return options_.precedes_import ? report_check() : report_end();
  }

 private:
  // Returns when all earlier entries are stored, so that a later entry of the same key still wins.
  Task<void> import_until_collection() {
    if (options_.dry_run) co_return co_await check_all();
    TaskScope scope(session_.loop);
    // New versions follow the order of the writes, and a file may contain a key twice: so one connection only.
    for (int i = 0; i < (plan_.keeps_versions ? import_connections : 1); ++i) scope.spawn(send_all());
    co_await scope.join();
  }

  [[nodiscard]] int report_failure(const Failure& failure) const {
    const int code = report(failure, options_.json);
    if (options_.dry_run) return code;
    if (plan_.redis != nullptr) {
      print_line("armazem: imported keys stay. Start again to copy the rest");
      return code;
    }
    print_line("armazem: imported keys stay. Continue with --skip " + std::to_string(lines_done()) +
               ", or start again" + (plan_.keeps_versions ? ": nothing is stored twice" : ""));
    return code;
  }

  [[nodiscard]] bool has_left_out_keys() const { return errors_ > 0 || !plan_.source.left_out().empty(); }

  [[nodiscard]] bool must_stop_for_losses() const {
    return !options_.allow_incomplete && !plan_.source.losses().kinds().empty();
  }

  [[nodiscard]] int exit_code_of_losses() const {
    return has_left_out_keys() || plan_.redis != nullptr ? client_exit::refused : client_exit::local_data;
  }

  // Prints nothing if the import can begin.
  [[nodiscard]] int report_check() const {
    const bool is_cut_off = !plan_.source.cut_off().empty();
    if (!options_.allow_incomplete && is_cut_off) return report(incomplete(options_, plan_.source), options_.json);
    if (options_.allow_incomplete || (!has_left_out_keys() && !must_stop_for_losses())) return client_exit::done;
    print_notes(plan_.source.losses(), "armazem: ");
    if (plan_.redis != nullptr) print_notes(plan_.source.notes(), "armazem: ");
    print_left_out();
    return report(
        {exit_code_of_losses(), "nothing was imported, because a part of " + printable(source_name(options_)) +
                                    " would be lost. Use --allow-incomplete to import the rest"},
        options_.json);
  }

  [[nodiscard]] int report_end() const {
    const bool cut_off = !options_.allow_incomplete && !plan_.source.cut_off().empty();
    if (cut_off && options_.dry_run) return report(incomplete(options_, plan_.source), options_.json);
    progress_.end(options_.dry_run ? "would import" : "imported", done_, bytes_);
    if (!options_.quiet) print_exceptions();
    print_notes(plan_.source.losses(), options_.allow_incomplete ? "armazem: warning: " : "armazem: ");
    print_notes(plan_.source.notes(), "armazem: warning: ");
    if (options_.json) print_counts();
    if (cut_off) return report(incomplete(options_, plan_.source), options_.json);
    if (!options_.allow_incomplete && plan_.source.may_be_cut_off()) warn_of_missing_end_line(options_);
    if (!plan_.source.cut_off().empty()) {
      print_line("armazem: warning: " + source_name(options_) + " " + printable(plan_.source.cut_off()));
    }
    print_left_out();
    if (!has_left_out_keys() && !must_stop_for_losses()) return client_exit::done;
    if (options_.dry_run && !options_.allow_incomplete) {
      print_line("armazem: an import would store nothing. With --allow-incomplete, it stores the rest");
    }
    return exit_code_of_losses();
  }

  // The keys of a Redis server are named all, because there is no file in which the user could find them.
  [[nodiscard]] bool shows_all_errors() const noexcept {
    return (options_.dry_run && !options_.precedes_import) || !has_lines_;
  }

  void print_left_out() const {
    std::string reasons;
    for (const auto& [why, keys] : plan_.source.left_out()) reasons += ", " + why + ": " + std::to_string(keys);
    if (!reasons.empty()) print_line("armazem: keys that were left out: " + printable(reasons.substr(2)));
    if (errors_ == 0) return;
    const bool all_shown = shows_all_errors() || errors_ <= errors_shown_max;
    print_line("armazem: " + std::to_string(errors_) + (has_lines_ ? " lines" : " keys") + " could not be imported" +
               (all_shown ? "" : "; --dry-run lists them all"));
  }

  void print_exceptions() const {
    if (plan_.redis != nullptr) {
      if (replaced_ > 0) print_line(std::to_string(replaced_) + " replaced a value that was stored");
      if (expired_ > 0) print_line(std::to_string(expired_) + " more expired on the way");
      return;
    }
    if (newer_ > 0) {
      print_line(std::to_string(newer_) +
                 " of them were changed or deleted after the export and stayed as they are; --as-new overwrites them");
    }
    if (replaced_ > 0) {
      print_line(std::to_string(replaced_) + " replaced a value that was stored, or that came earlier in the file");
    }
    if (expired_ > 0) print_line(std::to_string(expired_) + " more expired after the export and were left out");
  }

  void print_notes(const ImportNotes& notes, const std::string& beginning) const {
    for (const auto& [text, seen] : notes.kinds()) {
      const std::string more = seen.count > 1 ? " and " + std::to_string(seen.count - 1) + " more" : "";
      const std::string where = plan_.redis != nullptr ? "" : "line " + std::to_string(seen.first_line) + more + ": ";
      print_line(beginning + where + printable(text));
    }
  }

  void print_counts() const {
    const std::pair<const char*, std::uint64_t> counts[] = {
        {"imported", done_ - newer_}, {"superseded", newer_}, {"expired", expired_}, {"failed", errors_}};
    std::string line;
    for (const auto& [name, count] : counts) line.append(",\"").append(name).append("\":" + std::to_string(count));
    // Scripts compare the result for an export as a whole.
    if (plan_.format != "armazem") append_json_member(line, "format", plan_.format);
    if (plan_.redis != nullptr) {
      std::string reasons;
      for (const auto& [why, keys] : plan_.source.left_out()) {
        reasons.append(reasons.empty() ? "" : ",").append(json_string(printable(why)) + ":" + std::to_string(keys));
      }
      line.append(",\"left_out\":{" + reasons + "},\"left_out_keys\":[" + left_out_json_ + "]");
    }
    print_out("{" + line.substr(1) + "}\n");
  }

  // One at a time, so that the errors are in the order of their lines.
  Task<void> check_all() {
    while (!failure_) {
      const std::optional<ImportLine> line = next_line();
      if (!line) {
        const bool goes_on = co_await read_more();
        if (goes_on) continue;
        break;
      }
      co_await check(*line);
    }
  }

  Task<void> check(const ImportLine& line) {
    co_await ask_server();
    if (failure_) co_return;
    const std::string why = co_await server_.check(line.operation);
    if (why.empty()) ++done_;
    else print_error(line.number, line.key, why);
    progress_.show(done_, bytes_, plan_.progress);
  }

  Task<void> ask_server() {
    if (std::exchange(has_asked_server_, true)) co_return;
    std::optional<Failure> failure = co_await server_.ask_server();
    if (!failure) co_return;
    if (options_.dry_run && !options_.precedes_import) {
      print_line("armazem: warning: limits and permissions are not checked: " + failure->message);
    } else if (failure->exit_code == client_exit::unavailable) {
      failure_ = std::move(failure);
    }
  }

  // The server is asked for its limit only when the first collection comes.
  [[nodiscard]] bool may_need_upload(const ImportEntry& entry) const {
    if (entry.part) return true;
    if (entry.form != ImportEntry::Form::base64 || shape_of(entry.content_type) == Shape::string) return false;
    const std::size_t digits = entry.value.find_last_not_of('=') + 1;
    return !has_asked_server_ || digits * 3 / 4 > server_.value_bytes_max();
  }

  Task<void> import_collection(const ImportEntry& entry) {
    co_await ask_server();
    if (failure_) {
      in_progress_.push_back(entry.line);
      co_return;
    }
    if (!upload_ || !upload_->is_continued_by(entry)) abandon_upload();
    if (!may_need_upload(entry)) co_return co_await import_alone(entry);
    CollectionUpload& upload = upload_ ? *upload_ : upload_.emplace(session_, entry, server_.value_bytes_max());
    UploadStep step = co_await upload.take(entry);
    if (options_.dry_run && step.kind == UploadStep::Kind::created) {
      ImportEntry without_members = entry;
      without_members.value.clear();
      without_members.content_type.clear();
      co_await import_alone(std::move(without_members));  // This checks permissions and version.
    } else {
      count(upload, std::move(step));
    }
    bytes_ += entry.value.size();
    progress_.show(done_, bytes_, plan_.progress);
    if (!entry.part || entry.part->is_last) upload_.reset();
  }

  Task<void> import_alone(ImportEntry entry) {
    std::optional<ImportLine> line = line_of(std::move(entry));
    if (!line) co_return;
    if (options_.dry_run) co_return co_await check(*line);
    ImportLines lines;
    lines.push_back(std::move(*line));
    co_await send_and_note(session_.client, std::move(lines));
  }

  void count(const CollectionUpload& upload, UploadStep step) {
    using Kind = UploadStep::Kind;
    if (step.kind == Kind::created || step.kind == Kind::replaced || step.kind == Kind::superseded) ++done_;
    if (step.kind == Kind::replaced && !plan_.keeps_versions) ++replaced_;
    if (step.kind == Kind::superseded) ++newer_;
    if (step.kind == Kind::expired) ++expired_;
    if (step.kind == Kind::refused) print_error(upload.first_line(), upload.key(), step.why.message);
    if (step.kind != Kind::failed) return;
    in_progress_.push_back(upload.first_line());
    failure_ = std::move(step.why);
  }

  // A Redis source says itself why it gives up a collection, or begins it again.
  void abandon_upload() {
    if (upload_ && !upload_->is_decided() && plan_.redis == nullptr) {
      print_error(upload_->first_line(), upload_->key(), "later parts of this collection are missing");
    }
    upload_.reset();
  }

  Task<void> send_all() {
    HttpClient client(session_.loop, session_.sweeper, session_.endpoint);
    while (!failure_) {
      ImportLines lines = take();
      if (lines.empty()) {
        const bool goes_on = co_await read_more();
        if (goes_on) continue;
        break;
      }
      co_await send_and_note(client, std::move(lines));
    }
  }

  Task<void> send_and_note(HttpClient& client, ImportLines lines) {
    const std::uint64_t first = lines.front().number;
    in_progress_.push_back(first);
    const auto is_short = [](const ImportLine& line) { return line.operation.size() <= atomic_line_bytes_max; };
    const bool is_atomic = !plan_.keeps_versions && std::ranges::all_of(lines, is_short);
    co_await send(client, std::move(lines), is_atomic);
    if (!failure_) in_progress_.erase(std::ranges::find(in_progress_, first));
  }

  // After the last entry: whether a server that is the source may have further ones.
  Task<bool> read_more() {
    if (plan_.redis == nullptr || failure_ || collection_) co_return false;
    const OrFailure<bool> more = co_await plan_.redis->read_more();
    for (const LeftOutKey& key : plan_.redis->take_left_out_keys()) name_left_out(key);
    if (!more) failure_ = more.error();
    ended_ = !more.value_or(false);
    co_return !ended_;
  }

  void name_left_out(const LeftOutKey& key) {
    const std::string name = printable(key.name);
    const std::string database = std::to_string(key.database);
    progress_.clear();
    print_line("armazem: left out '" + name + "' in database " + database + ": " + printable(key.reason));
    if (++left_out_keys_ > left_out_in_json_max) return;
    left_out_json_.append(left_out_json_.empty() ? "" : ",").append("{\"key\":" + json_string(name));
    left_out_json_.append(",\"database\":" + database + ",\"reason\":" + json_string(printable(key.reason)) + "}");
  }

  // The next entry that can be sent in a batch; nullopt at the end, after a failure, and when `collection_` is set.
  std::optional<ImportLine> next_line() {
    while (!ended_ && !collection_) {
      NextEntry next = next_of(plan_.source);
      if (!next) failure_ = unreadable(options_, next.error());
      ended_ = !next || !*next;
      if (ended_ || (*next)->line <= options_.skip) continue;
      ImportEntry& entry = **next;
      if (!entry.key.empty() && adds_prefix_) entry.key.insert(0, options_.prefix);
      if (!plan_.keeps_versions) entry.version.clear();
      if (may_need_upload(entry)) {
        collection_ = std::move(entry);
        break;
      }
      abandon_upload();
      if (std::optional<ImportLine> line = line_of(std::move(entry))) return line;
    }
    return std::nullopt;
  }

  // Returns nullopt if the entry is wrong or has expired.
  std::optional<ImportLine> line_of(ImportEntry entry) {
    const auto expiry = plan_.keeps_versions ? std::nullopt : entry.expires_at_ms;
    Result<std::string> operation = operation_of(entry);
    if (!operation) {
      print_error(entry.line, entry.key, operation.error().message);
    } else if (expiry && *expiry <= begun_ms_) {
      ++expired_;  // a put would remove a newer value
    } else {
      bytes_ += operation->size();
      return ImportLine{entry.line, ++ordinal_, std::move(entry.key), expiry, std::move(*operation)};
    }
    return std::nullopt;
  }

  // The next batch; empty at the end of the source.
  ImportLines take() {
    ImportLines lines;
    std::size_t bytes = 0;
    while (lines.size() < batch_lines_max && bytes < batch_bytes_max) {
      std::optional<ImportLine> line = next_line();
      if (!line) break;
      bytes += line->operation.size();
      lines.push_back(std::move(*line));
    }
    if (!lines.empty()) progress_.show(done_, bytes_, plan_.progress);
    return failure_ ? ImportLines() : std::move(lines);
  }

  // Returns when each line is stored or refused. A restore may be repeated, because it keeps its version. A put may be
  // repeated with the same Idempotency-Key, which the first entry and the number of entries identify.
  //
  // An atomic batch costs the server a third. If it is refused, an ordinary one tells which of its lines are wrong.
  Task<void> send(HttpClient& client, ImportLines lines, bool is_atomic = false) {
    for (int attempt = 0; !lines.empty() && !failure_; ++attempt) {
      if (attempt > 0) co_await session_.pause(attempt);
      const std::string body = batch_body(lines, is_atomic);
      std::string headers = session_.headers + "Content-Type: application/json\r\nPrefer: return=minimal\r\n";
      if (!plan_.keeps_versions) {
        headers += "Idempotency-Key: import-" + run_id_ + "-" + std::to_string(lines.front().ordinal) + "-" +
                   std::to_string(lines.size()) + "\r\n";
      }
      const HttpRequest request{.method = "POST", .target = "/batch", .headers = headers, .body = body};
      HttpAnswer answer;
      const Deadline deadline = Deadline::after(session_.time.now(), options_.timeout);
      const Result<void> exchanged = co_await session_.exchange(client, request, deadline, answer);
      if (exchanged && answer.status == 200) {
        lines = retry_later(std::move(lines), answer.body);
        if (!lines.empty() && attempt >= import_attempts_max) {
          const Error gave_up(ErrorCode::overloaded,
                              "some keys could not be stored, however often they were sent: " + retry_reason_);
          failure_ = failure_of(gave_up, options_.url);
        }
        continue;
      }
      if (exchanged && is_atomic && !is_outage(answer.status)) co_return co_await send(client, std::move(lines));
      Failure failure = session_.failure(exchanged, answer);
      if (exchanged && (answer.status == 400 || answer.status == 413)) {
        // One line is wrong. Halving the batch finds it, and stores the others.
        if (lines.size() == 1) {
          print_error(lines.front().number, lines.front().key, failure.message);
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
      if (status == 202) {
        retry_reason_ = only_queued().message;
        again.push_back(std::move(lines[i]));
      } else if (status < 300) {
        ++done_;
        const json::value* const outcome = result.find_pointer("/outcome", ec);
        if (outcome != nullptr && *outcome == "superseded") ++newer_;
        if (status == 200 && !plan_.keeps_versions) ++replaced_;
      } else if (status >= 500 || status == 429) {
        retry_reason_ = detail_of(result);
        again.push_back(std::move(lines[i]));
      } else if (lines[i].expires_at_ms.value_or(UINT64_MAX) <= session_.time.wall_ms()) {
        ++expired_;
      } else {
        print_error(lines[i].number, lines[i].key, detail_of(result));
      }
    }
    progress_.show(done_, bytes_, plan_.progress);
    return again;
  }

  void print_error(std::uint64_t number, const std::string& key, const std::string& why) {
    if (++errors_ > errors_shown_max && !shows_all_errors()) return;
    progress_.clear();
    const std::string which = key.empty() ? "" : " (key " + quoted_start(key) + ")";
    const std::string where = has_lines_ ? "line " + std::to_string(number) + ": " : "";
    print_line("armazem: " + where + printable(why + which));
  }

  // The lines before the first batch that is not finished.
  [[nodiscard]] std::uint64_t lines_done() const {
    return in_progress_.empty() ? options_.skip : std::ranges::min(in_progress_) - 1;
  }

  ClientSession& session_;
  const ClientOptions& options_ = session_.options;
  const ImportPlan plan_;
  const bool adds_prefix_ = plan_.redis == nullptr && !plan_.source.take_prefix(options_.prefix);
  const bool has_lines_ = plan_.redis == nullptr && plan_.format != "rdb";
  TransferProgress progress_;
  DryRun server_{session_};
  bool has_asked_server_ = false;
  std::optional<ImportEntry> collection_;  // It was read, and waits until the earlier entries are stored.
  std::optional<CollectionUpload> upload_;  // It is set between the first and the last part of a collection.
  std::size_t left_out_keys_ = 0;
  std::string left_out_json_;
  std::vector<std::uint64_t> in_progress_;  // the first lines of batches
  std::optional<Failure> failure_;  // ends the import
  std::string retry_reason_;  // of the last operation that had to be sent again
  const std::uint64_t begun_ms_ = session_.time.wall_ms();
  const std::string run_id_ = std::to_string(begun_ms_) + "-" + std::to_string(std::random_device()());
  bool ended_ = false;  // the source
  std::uint64_t ordinal_ = 0;  // of the last entry
  std::uint64_t done_ = 0;
  std::uint64_t newer_ = 0;
  std::uint64_t replaced_ = 0;
  std::uint64_t expired_ = 0;
  std::uint64_t errors_ = 0;
  std::uint64_t bytes_ = 0;
};

Result<const ImportFormat*> format_of(const ClientOptions& options, const TextInput& input) {
  if (input.is_dump()) {
    if (!options.format.empty() && options.format != "rdb") {
      return fail(ErrorCode::invalid_argument, "it is an RDB file of Redis; leave out --format");
    }
    if (options.path.contains(".base.rdb") && !options.allow_incomplete) {
      return fail(ErrorCode::invalid_argument, "its name has '.base.rdb', " + std::string(append_only_advice));
    }
    return find_import_format("rdb");
  }
  if (const Result<void> other = refuse_logged_commands(input.head()); !other) return fail(other.error());
  const Result<void> readable = options.allow_incomplete ? Result<void>() : check_encoding(input.head());
  if (!readable) return fail(readable.error());
  if (options.format.empty()) return recognise_format(input.head(), options.path);
  return find_import_format(options.format);
}

bool is_of_append_only_folder(const std::filesystem::path& path) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(path, error), end; !error && at != end; at.increment(error)) {
    if (at->path().string().ends_with(".aof.manifest")) return true;
  }
  return path.string().ends_with(".aof.manifest");
}

// Runs `import` as the check, if that is needed, and then as the import.
Task<int> check_and_import(ClientSession& session, bool checks, std::function<Task<int>(ClientSession&)> import) {
  if (checks) {
    ClientOptions options = session.options;
    options.dry_run = true;
    options.precedes_import = true;
    ClientSession check{options, session.time, session.loop, session.sweeper, session.endpoint, session.headers};
    const int exit_code = co_await import(check);
    if (exit_code != client_exit::done) co_return exit_code;
  }
  co_return co_await import(session);
}

Task<int> import_file(ClientSession& session, const ImportFormat& format, TextInput& input) {
  const ClientOptions& options = session.options;
  const OpenedSource source = format.open(input);
  if (!source) co_return report(unreadable(options, source.error()), options.json);
  const bool keeps_versions = format.name == "armazem" && !options.as_new;
  Import import(session, {**source, format.name, keeps_versions, [&input] { return input.progress(); }});
  const int exit_code = co_await import.run();
  if (exit_code != client_exit::done || !options.precedes_import) co_return exit_code;
  const Result<void> rewound = input.rewind();
  co_return rewound ? client_exit::done : report(unreadable(options, rewound.error()), options.json);
}

Task<int> import_from_redis(ClientSession& session) {
  const ClientOptions& options = session.options;
  const OrFailure<RedisAddress> address = redis_address_of(options);
  if (!address) co_return report(address.error(), options.json);
  // If the server refuses to tell its limit, the first batch finds out why.
  DryRun server(session);
  const std::optional<Failure> unasked = co_await server.ask_server();
  const bool needs_server = !options.dry_run || options.precedes_import;
  if (unasked && unasked->exit_code == client_exit::unavailable && needs_server) {
    co_return report(*unasked, options.json);
  }
  RedisSource source(session, *address, server.value_bytes_max());
  const std::optional<Failure> failure = co_await source.open();
  if (failure) co_return report(*failure, options.json);
  const RedisSurvey& survey = source.survey();
  if (!options.quiet) {
    std::string databases;
    for (const int database : survey.databases) databases += ", " + std::to_string(database);
    if (!databases.empty()) databases.replace(0, 1, survey.databases.size() > 1 ? " in databases" : " in database");
    print_line((options.precedes_import ? "checking " : "reading ") + address->text() + ": " +
               std::to_string(survey.keys) + " keys" + databases +
               (options.prefix.empty() ? "" : ", into " + printable(options.prefix)));
  }
  Import import(session, {source, "redis", false, [&source] { return source.progress(); }, &source});
  co_return co_await import.run();
}

}  // namespace

Task<int> import_entries(ClientSession& session) {
  const ClientOptions& options = session.options;
  const bool checks = !options.allow_incomplete && !options.dry_run;
  if (is_redis_url(options.path)) co_return co_await check_and_import(session, checks, import_from_redis);
  if (is_of_append_only_folder(options.path)) {
    const Error error{ErrorCode::invalid_argument, "it is or has a manifest, " + std::string(append_only_advice)};
    co_return report(unreadable(options, error), options.json);
  }
  const Result<std::unique_ptr<TextInput>> opened = TextInput::open(options.path, options.encoding, checks);
  if (!opened) {
    Failure failure = unreadable(options, opened.error());
    failure.message = io::without_password(std::move(failure.message), options.path);  // it may be a database's URL
    co_return report(failure, options.json);
  }
  TextInput& input = **opened;
  const Result<const ImportFormat*> found = format_of(options, input);
  if (!found) co_return report(unreadable(options, found.error()), options.json);
  const ImportFormat& format = **found;
  if (!options.quiet) {
    print_line("reading " + source_name(options) + " as " + std::string(format.description) + " (--format " +
               std::string(format.name) + ")" + (options.prefix.empty() ? "" : ", into " + printable(options.prefix)));
  }
  if (input.head().empty() && (format.name == "csv" || format.name == "env")) {
    print_line("armazem: warning: " + source_name(options) + " is empty");
  }
  // Damage in a dump shows only at its end, and can have changed any value.
  const bool checks_dump = input.is_dump() && input.can_rewind() && !options.dry_run;
  const auto import = [&format, &input](ClientSession& pass) { return import_file(pass, format, input); };
  co_return co_await check_and_import(session, checks || checks_dump, import);
}

}  // namespace armazem::cli
