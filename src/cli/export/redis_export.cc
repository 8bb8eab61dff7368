// armazem export --to redis://…: reads the server's list, and reports what has become of each key.
#include <utility>

#include "cli/answer_formats.h"
#include "cli/client.h"
#include "cli/export/redis_target.h"
#include "cli/export_formats.h"
#include "cli/files.h"
#include "cli/transfer_progress.h"
#include "core/redis_names.h"
#include "core/text.h"
#include "http/protocol/spellings.h"

namespace armazem::cli {
namespace {

// The store keeps only the whole characters of the first 940 bytes of a very long name, then '#' and a digest.
bool is_shortened_name(std::string_view escaped) noexcept {
  constexpr std::size_t kept_bytes_max = 940;
  constexpr std::size_t digest_chars = 64;
  const std::size_t mark = escaped.find_last_not_of("0123456789abcdef");
  return mark <= kept_bytes_max && mark + 3 >= kept_bytes_max && escaped[mark] == '#' &&
         escaped.size() == mark + 1 + digest_chars;
}

TargetKey target_key_of(const ExportedEntry& entry) {
  for (int database = 0; database < redis_databases; ++database) {
    const std::string prefix = redis_database_prefix(database);
    if (!entry.key.starts_with(prefix) || !is_in_redis_database(database, entry.key)) continue;
    TargetKey key{database, redis_name_of_key(database, entry.key), http::parse_time(entry.expires_at)};
    if (is_shortened_name(std::string_view(entry.key).substr(prefix.size()))) {
      key.refusal = "its name was too long to be stored in full";
    }
    return key;
  }
  return {.name = entry.key, .refusal = "it is in no database of Redis"};
}

class RedisExport {
 public:
  RedisExport(ClientSession& session, const RedisAddress& address)
      : session_(session),
        database_(address.database),
        target_(session, address, [this](const TargetKey& key) { note(key); }) {}

  Task<int> run() {
    if (!target_.failure()) co_await copy_all();
    target_.finish();
    if (target_.failure()) failure_ = target_.failure();
    co_return conclude();
  }

 private:
  Task<void> copy_all() {
    const std::string headers = session_.headers + "Accept: application/x-ndjson\r\nPrefer: progress\r\n";
    const std::string prefix = redis_database_prefix(database_.value_or(0)) + options_.prefix;
    const std::string target = "/store?values=parts&prefix=" + percent_encode_path(prefix);
    const BodySink sink = by_line([this](std::string_view line) { return take(line); });
    const HttpRequest request{.target = target, .headers = headers, .sink = &sink, .silence_max = options_.timeout};
    HttpAnswer answer;
    const Result<void> done = co_await session_.exchange(request, answer);
    if (!has_ended_ && !failure_) failure_ = session_.failure(done, answer, "the list was cut off");
  }

  Result<void> take(std::string_view line) {
    if (is_progress_line(line)) return {};
    if (is_end_line(line)) {
      has_ended_ = next_part_ == 0 && !line.contains("\"next\":");
      return {};
    }
    if (is_problem_line(line)) {
      failure_ = failure_in_list(line);
      return fail(ErrorCode::unavailable, "the list has ended");
    }
    return take_entry(line);
  }

  Result<void> take_entry(std::string_view line) {
    const Result<ExportedEntry> entry = exported_entry(line);
    if (!entry) return fail(entry.error());
    if (database_ && !is_in_redis_database(*database_, entry->key)) return {};
    const auto members = split_members(line).value_or(std::vector<JsonMember>());
    const std::optional<std::string_view> part = find_member(members, "part");
    if (part.value_or("0") != std::to_string(next_part_)) {
      return fail(ErrorCode::internal, "a part of a collection is missing");
    }
    if (next_part_ == 0) target_.begin_key(target_key_of(*entry), shape_of(entry->content_type));
    const bool is_last = !part || find_member(members, "last") == "true";
    next_part_ = is_last ? 0 : next_part_ + 1;
    if (!target_.failure()) target_.add_part(entry->bytes, is_last);
    bytes_ += entry->bytes.size();
    progress_.show(copied_, bytes_);
    return target_.failure() ? fail(ErrorCode::unavailable, "Redis has failed") : Result<void>();
  }

  void note(const TargetKey& key) {
    last_key_ = "'" + printable(key.name) + "' in database " + std::to_string(key.database);
    if (!key.refusal.empty()) {
      ++left_out_;
      return warn("left out " + last_key_ + ": " + printable(key.refusal));
    }
    ++(key.has_expired ? expired_ : copied_);
    if (key.pending_left_out == 0) return;
    warn("warning: " + last_key_ +
         ": pending ids that were dropped, because their entries are deleted: " + std::to_string(key.pending_left_out));
  }

  void warn(const std::string& text) const {
    progress_.clear();
    print_line("armazem: " + text);
  }

  int conclude() {
    if (failure_) {
      progress_.clear();
      std::string extent = std::to_string(copied_) + " keys were copied";
      if (!last_key_.empty()) extent += ", and none after " + last_key_ + ". Repeat the export with --overwrite";
      const int code = report(*failure_, options_.json);
      warn(extent);
      return code;
    }
    progress_.end("exported", copied_, bytes_);
    if (expired_ > 0) warn("keys that had expired by the clock of Redis: " + std::to_string(expired_));
    if (left_out_ > 0) warn("keys that were left out: " + std::to_string(left_out_));
    const std::string counts = "{\"exported\":" + std::to_string(copied_) + ",\"expired\":" + std::to_string(expired_) +
                               ",\"left_out\":" + std::to_string(left_out_) + "}\n";
    const int code = options_.json ? print_out(counts) : client_exit::done;
    return left_out_ > 0 ? client_exit::refused : code;
  }

  ClientSession& session_;
  const ClientOptions& options_ = session_.options;
  const std::optional<int> database_;  // Without it, all databases are copied.
  TransferProgress progress_{options_.quiet};
  RedisTarget target_;
  std::optional<Failure> failure_;
  std::string last_key_;  // It has the form that messages use.
  bool has_ended_ = false;
  std::uint64_t next_part_ = 0;
  std::uint64_t copied_ = 0;
  std::uint64_t expired_ = 0;
  std::uint64_t left_out_ = 0;
  std::uint64_t bytes_ = 0;
};

}  // namespace

Task<int> export_to_redis(ClientSession& session) {
  const OrFailure<RedisAddress> address = redis_address_of(session.options);
  if (!address) co_return report(address.error(), session.options.json);
  RedisExport copy(session, *address);
  co_return co_await copy.run();
}

}  // namespace armazem::cli
