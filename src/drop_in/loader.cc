#include "drop_in/loader.h"

#include <fcntl.h>

#include <memory>
#include <utility>

#include "drop_in/record_maker.h"
#include "io/file.h"
#include "io/log.h"
#include "redis_files/dump_reader.h"

namespace armazem::drop_in {
namespace {

using redis_files::FileInput;

constexpr std::size_t load_read_bytes = std::size_t{128} << 10;
constexpr std::chrono::seconds load_report_interval{2};

class ReportedFile {
 public:
  explicit ReportedFile(const std::filesystem::path& path) : path_(path), file_(io::File::open(path, O_RDONLY)) {}

  Result<std::string_view> next_bytes() {
    const Result<void> read = file_ ? file_->read(offset_, load_read_bytes, bytes_) : fail(file_.error());
    if (!read) return fail(read.error());
    if (const MonotonicTime now = MonotonicClock::now(); now >= next_report_) {
      next_report_ = now + load_report_interval;
      std::error_code unknown;
      const std::uint64_t size = std::max<std::uint64_t>(std::filesystem::file_size(path_, unknown), 1);
      log::info("loading", {{"file", path_.string()}, {"percent", 100 * offset_ / size}});
    }
    offset_ += bytes_.size();
    return bytes_;
  }

 private:
  std::filesystem::path path_;
  Result<io::File> file_;
  std::uint64_t offset_ = 0;
  std::string bytes_;
  MonotonicTime next_report_;
};

class Load {
 public:
  Load(const LoadRequest& request, const StoreMaker& maker) noexcept : request_(request), maker_(maker) {}

  // Only the first file of a log can begin with a dump.
  Result<void> add_file(const std::filesystem::path& path) {
    ReportedFile file(path);
    FileInput in([&file] { return file.next_bytes(); });
    Result<void> done;
    if (&path == &request_.files.front())
      done = maker_.create(request_.into, std::bind_front(&Load::read_dump, this, std::ref(in)));
    if (done) done = in.is_at_end() ? in.status() : replay(in, path);
    if (!done) return fail(done.error().code, path.string() + ": " + done.error().message + remedy_for(done.error()));
    return judge_losses(path);
  }

 private:
  Result<void> read_dump(FileInput& in, const AddRecord& add) {
    if (request_.is_log && !redis_files::has_dump_signature(in.peek(redis_files::signature_bytes))) return in.status();
    redis_files::DumpReader reader(in, losses_, request_.options.value_bytes_max);
    RecordMaker records(add, {request_.into, SystemTime().wall_ms(), request_.options.page_bytes});
    std::uint64_t keys = 0;
    for (auto part = reader.next(); part && *part != nullptr; part = reader.next()) {
      if (auto added = records.add(**part); !added) in.refuse(added.error().message, added.error().code);
      if ((*part)->is_last) ++keys;
    }
    if (!request_.is_log && !redis_files::is_end_of_dump(in)) in.refuse("more follows the end of the dump");
    if (in.ok() && !reader.skipped_modules().empty()) {
      log::warn("the records of these modules were left out; they are no keys",
                {{"modules", reader.skipped_modules()}});
    }
    if (in.ok()) log::info("the dump is read, and the store is being written", {{"keys", keys}});
    return in.status();
  }

  Result<void> replay(FileInput& in, const std::filesystem::path& path) {
    const TimeBeforeExpiries time;
    const Result<OpenedStore> opened = maker_.open(request_.into, time);
    if (!opened) return fail(opened.error());
    ReplayOptions options = request_.options;
    options.may_be_torn = options.may_be_torn && &path == &request_.files.back();
    const auto torn_at = replay_commands(in, *opened->store, options, losses_);
    if (!torn_at) return fail(torn_at.error());
    if (const std::optional<std::uint64_t>& offset = *torn_at) {
      log::warn("the last command or transaction is torn, and was dropped",
                {{"file", path.string()}, {"from_byte", *offset}});
    }
    return {};
  }

  Result<void> judge_losses(const std::filesystem::path& path) {
    if (losses_.empty()) return {};
    const std::string text = path.string() + " holds what Armazém cannot keep: " + std::exchange(losses_, {}).text();
    if (!request_.accepts_losses) {
      return fail(ErrorCode::precondition,
                  text + ". Keep Redis, or set ARMAZEM_ALLOW_INCOMPLETE=true to start without that");
    }
    log::warn("data was left out", {{"reason", text}});
    return {};
  }

  [[nodiscard]] std::string remedy_for(const Error& error) const {
    const ErrorCode code = error.code;
    if (error.message.ends_with("start again")) return {};  // The store has given the remedy.
    if (code == ErrorCode::storage_full) return ". Make room on that disk, and start again";
    if (code == ErrorCode::data_damaged) {
      return std::string(". Restore it from a backup, or examine it with your old server's redis-check-") +
             (request_.is_log ? "aof" : "rdb");
    }
    if (code != ErrorCode::precondition) return {};
    return std::string(". Start Redis again, and ") +
           (request_.is_log ? "let BGREWRITEAOF finish before the next try, or " : "") +
           "copy its data with 'armazem import --from redis://HOST:PORT'";
  }

  const LoadRequest& request_;
  const StoreMaker& maker_;
  redis_files::Losses losses_;
};

}  // namespace

Result<void> load_store(const LoadRequest& request, const StoreMaker& maker) {
  if (request.files.empty()) return maker.create(request.into, [](const AddRecord& /*add*/) { return Result<void>(); });
  Load load(request, maker);
  for (const std::filesystem::path& path : request.files) {
    if (auto added = load.add_file(path); !added) return added;
  }
  return {};
}

}  // namespace armazem::drop_in
