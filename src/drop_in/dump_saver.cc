#include "drop_in/dump_saver.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <iomanip>
#include <limits>
#include <span>
#include <sstream>
#include <tuple>
#include <utility>

#include "drop_in/save_points.h"
#include "drop_in/store_dump.h"
#include "drop_in/store_note.h"
#include "io/file.h"
#include "io/log.h"

namespace armazem::drop_in {
namespace {

namespace fs = std::filesystem;

constexpr std::chrono::milliseconds save_point_interval{100};

fs::path unfinished_path(const FileOptions& options, const fs::path& name) {
  return options.folder / name.parent_path() / ("temp-armazem-" + name.filename().string());
}

// Linux grants a read lease only while nobody has the file open for writing. It tells only the file's owner, so the file of
// another user counts as open. A file system without leases cannot tell at all, so there every log counts as open
// unless a SAVE has written it.
bool may_have_writer(const fs::path& path, DataFile::Origin origin) {
  const Result<io::File> file = io::File::open(path, O_RDONLY);
  if (!file) return true;
  ::fcntl(file->descriptor(), F_SETSIG, SIGURG);  // The usual signal for a broken lease would end the process.
  return ::fcntl(file->descriptor(), F_SETLEASE, F_RDLCK) != 0 &&
         (errno != EINVAL || origin != DataFile::Origin::saved);
}

// The files of one SAVE. The log is a copy and no link, because Redis appends to it.
class NewFiles {
 public:
  explicit NewFiles(const SaverOptions& options) noexcept : options_(options) {}

  Result<void> open() {
    const Result<DataFiles> old = find_data_files(options_.files);
    if (!old) return fail(old.error());
    if (!old->empty()) like_ = folder_ / old->back().name;
    if (options_.files.is_append_only) names_.push_back(options_.files.log);
    names_.push_back(options_.files.dump);
    for (const std::string& name : names_) {
      Result<io::File> file = create_unfinished(name);
      if (!file) return fail(file.error());
      files_.push_back(std::move(*file));
    }
    return {};
  }

  Result<void> write(std::string_view bytes) {
    const bool is_small_dump = !std::exchange(has_written_, true) && bytes.size() < dump_step_bytes;
    if (!is_small_dump && !has_room_for(bytes.size())) {
      return fail(ErrorCode::storage_full,
                  "there is no room for the dump in " + folder_.string() + " beside --store-reserve");
    }
    for (const io::File& file : files_) {
      if (auto written = file.write(bytes); !written) return written;
    }
    return {};
  }

  Result<void> publish(const StoreMark& mark) {
    for (const io::File& file : files_) {
      if (auto synced = file.sync(); !synced) return synced;
    }
    const Result<std::string> digest = digest_of_file(unfinished_path(options_.files, names_.back()));
    if (!digest) return fail(digest.error());
    StoreNote during = StoreNote::read(options_.store);
    const Result<DataFiles> originals = find_originals(during);
    if (!originals) return fail(originals.error());
    StoreNote after = during;
    after.equal_at = mark;
    const DataFiles unused = find_unused_logs(options_.files);
    after.log_lacks_save = !unused.empty() && (during.log_lacks_save || mark != during.equal_at);
    std::erase_if(after.files, [&](const DataFile& file) { return !has_file(unused, file.name); });
    for (const std::string& name : names_) {
      after.files.push_back({.name = name, .digest = *digest, .origin = DataFile::Origin::saved});
      during.files.push_back(after.files.back());
    }
    if (auto noted = during.write(options_.store); !noted) return noted;
    if (auto replaced = replace(*originals); !replaced) return replaced;
    if (!originals->empty() && originals->front().kind == FileKind::log_folder) {
      if (auto removed = remove_log_folder(*originals, *digest, during); !removed) return removed;
    }
    for (DataFile& file : std::span(after.files).last(names_.size()))
      file.stamp = stamp_of(folder_ / file.name).value_or(std::nullopt).value_or(FileStamp());
    return after.write(options_.store);
  }

 private:
  // The margin is for what clients write until the next look.
  [[nodiscard]] bool has_room_for(std::uint64_t bytes) const {
    const std::uint64_t kept = options_.kept_free_bytes();
    const std::uint64_t margin = kept / 8;
    std::error_code unknown;
    return fs::space(folder_, unknown).available >= kept + margin + files_.size() * bytes;
  }

  // Redis, and the user of a backup script, must still be able to read it.
  [[nodiscard]] Result<io::File> create_unfinished(const std::string& name) const {
    Result<io::File> file = io::File::open(unfinished_path(options_.files, name), O_WRONLY | O_CREAT | O_EXCL);
    if (struct stat like{}; file && ::stat(like_.c_str(), &like) == 0) {
      ::fchmod(file->descriptor(), (like.st_mode & 0666U) | 0600U);
      std::ignore = ::fchown(file->descriptor(), like.st_uid, like.st_gid);
    }
    return file;
  }

  // Returns the files whose bytes no SAVE has written, and whatever a crash has left in the folder of logs.
  [[nodiscard]] Result<DataFiles> find_originals(const StoreNote& note) const {
    Result<DataFiles> files = find_data_files(options_.files);
    if (auto compared = files ? note.find_changed(*files, options_.files, options_.store) : files; !compared)
      return compared;
    std::erase_if(*files, [](const DataFile& file) {
      return file.origin == DataFile::Origin::saved && file.kind != FileKind::log_folder;
    });
    return files;
  }

  // No name is ever without a file.
  Result<void> replace(const DataFiles& originals) const {
    fs::path kept = folder_ / "before-armazem";
    std::error_code error;
    for (int number = 2; !originals.empty() && !fs::create_directory(kept, error) && !error; ++number) {
      kept.replace_extension(std::to_string(number));
    }
    Result<void> done = io::file_result(error, "create", kept);
    for (const DataFile& file : originals) {
      if (done) done = keep_copy(folder_ / file.name, kept / file.name);
    }
    for (const std::string& name : names_) {
      if (done) done = io::rename_durably(unfinished_path(options_.files, name), folder_ / name);
      if (!done && &name == &names_.front() && !originals.empty() &&
          fs::exists(unfinished_path(options_.files, name), error)) {
        fs::remove_all(kept, error);  // Nothing was replaced, and each new try would add another copy.
      }
    }
    return done;
  }

  // Redis prefers a log with a manifest. It stops if a part of that is missing, and without a manifest it appends to a
  // stray LOG.1.incr.aof and replays it. So the old parts go while the manifest names only a link to the new log.
  // The link's number begins with 0, so Redis never takes its name for a new part.
  Result<void> remove_log_folder(const DataFiles& originals, const std::string& digest, StoreNote& note) const {
    const FileOptions& files = options_.files;
    const std::string manifest = manifest_name(files);
    const std::string stem = files.log_folder + "/" + files.log + ".";
    std::string link = stem + "0.incr.aof";
    while (has_file(originals, link)) link.insert(stem.size(), "0");
    std::ostringstream line;
    line << "file " << std::quoted(fs::path(link).filename().string()) << " seq 1 type i\n";

    const Result<io::File> file = create_unfinished(manifest);
    Result<void> done = file ? file->write(line.str()) : fail(file.error());
    if (done) done = file->sync();
    const auto of_manifest = done ? digest_of_file(unfinished_path(files, manifest)) : fail(done.error());
    if (!of_manifest) return fail(of_manifest.error());
    note.files.push_back({.name = manifest, .digest = *of_manifest});
    note.files.push_back({.name = link, .digest = digest, .origin = DataFile::Origin::saved});
    done = note.write(options_.store);
    if (done) done = keep_copy(folder_ / files.log, folder_ / link);
    if (done) done = io::rename_durably(unfinished_path(files, manifest), folder_ / manifest);
    for (const DataFile& old : originals) {
      if (done && old.kind == FileKind::log_folder && old.name != manifest) done = remove_durably(folder_ / old.name);
    }
    if (done) done = remove_durably(folder_ / manifest);
    if (done) done = remove_durably(folder_ / link);
    ::rmdir((folder_ / files.log_folder).c_str());  // It stays if another server has files in it.
    return done;
  }

  static Result<void> remove_durably(const fs::path& file) {
    std::error_code error;
    fs::remove(file, error);
    return error ? io::file_result(error, "remove", file) : io::sync_path(file.parent_path());
  }

  static Result<void> keep_copy(const fs::path& file, const fs::path& copy) {
    std::error_code error;
    const bool has_new_folder = fs::create_directory(copy.parent_path(), error);
    fs::create_hard_link(file, copy, error);
    if (error) fs::copy_file(file, copy, error);
    Result<void> done = io::file_result(error, "create", copy);
    if (done && !fs::is_symlink(copy, error)) done = io::sync_path(copy);
    if (done && has_new_folder) done = io::sync_path(copy.parent_path().parent_path());
    return done ? io::sync_path(copy.parent_path()) : done;
  }

  const SaverOptions& options_;
  const fs::path& folder_ = options_.files.folder;
  fs::path like_;  // New files get its owner and mode.
  std::vector<std::string> names_;
  std::vector<io::File> files_;
  bool has_written_ = false;
};

}  // namespace

DumpSaver::DumpSaver(Store& store, ChangeLog& changes, SaverOptions options)
    : store_(store),
      changes_(changes),
      options_(std::move(options)),
      state_{options_.files.folder, options_.files.dump, options_.files.is_append_only} {
  const std::optional<FileStamp> dump = stamp_of(options_.files.folder / options_.files.dump).value_or(std::nullopt);
  state_.saved_at_seconds = dump ? dump->written_ns / 1'000'000'000 : SystemTime().wall_ms() / 1000;
  remove_unfinished();
  read_saved_mark();
  running_.start(loops_[0], follow_save_points());
}

DumpSaver::~DumpSaver() {
  is_closing_ = true;
  running_.wait();
  StoreNote note = StoreNote::read(options_.store);
  if (auto marked = note.backdate_saved_files(options_.files.folder, options_.store); !marked) {
    log::warn("the next start may not notice a backup that is put back", {{"reason", marked.error().message}});
  }
}

std::shared_ptr<const DumpSaver::Progress> DumpSaver::begin() { return begin(Cause::command); }

std::shared_ptr<const DumpSaver::Progress> DumpSaver::begin(Cause cause) {
  if (const MutexLock lock(mutex_); std::exchange(state_.is_saving, true)) return nullptr;
  const auto progress = std::make_shared<Progress>();
  running_.start(loops_[0], run(progress, cause));
  return progress;
}

DumpSaver::State DumpSaver::state() const {
  const MutexLock lock(mutex_);
  return state_;
}

Result<void> DumpSaver::save_at_stop(int signal) {
  is_closing_ = true;
  resp::SettingValues settings = options_.settings();
  const std::string& words = settings[signal == SIGINT ? "shutdown-on-sigint" : "shutdown-on-sigterm"];
  if (!saves_at_stop(settings["save"], words, options_.files.is_append_only)) return {};
  const auto progress = std::make_shared<Progress>();
  io::run_to_end(loops_[0], save_last(progress));
  // The files of another program are left alone on purpose.
  if (progress->stage != Stage::failed || !check_files_are_ours()) return {};
  return fail(ErrorCode::unavailable, "the store has all writes, but Redis's files lack some: " + progress->error);
}

Task<void> DumpSaver::save_last(std::shared_ptr<Progress> progress) {
  while (state().is_saving) co_await sleep_until(MonotonicClock::now() + save_point_interval / 10);
  const std::uint64_t changes = co_await unsaved_changes();
  const bool has_files = !find_data_files(options_.files).value_or(DataFiles()).empty();
  if (changes == 0 && has_files) co_return;
  log::info("saving before the stop");
  co_await run(std::move(progress), Cause::stop);
}

Task<void> DumpSaver::follow_save_points() {
  while (!is_closing_) {
    const MonotonicTime now = MonotonicClock::now();
    const auto since_saved = std::chrono::floor<std::chrono::seconds>(now - saved_at_);
    const std::optional<std::uint64_t> needed = changes_for_save(options_.settings()["save"], since_saved);
    if (needed && now >= rests_until_ && !state().is_saving) {
      const std::uint64_t changes = co_await unsaved_changes();
      if (changes >= *needed && !is_closing_) begin(Cause::save_point);
    }
    co_await sleep_until(now + save_point_interval);
  }
}

Task<std::uint64_t> DumpSaver::unsaved_changes() {
  const Deadline deadline = Deadline::after(MonotonicClock::now(), std::chrono::minutes(1));
  const Result<ChangeLogState> changes = co_await changes_.change_log_state(deadline);
  if (!changes || changes->id != saved_mark_.log_id) co_return std::numeric_limits<std::uint64_t>::max();
  co_return changes->newest.position - saved_mark_.position;
}

void DumpSaver::read_saved_mark() {
  const StoreNote note = StoreNote::read(options_.store);
  saved_mark_ = options_.files.is_append_only && note.log_lacks_save ? StoreMark() : note.equal_at;
}

// Such a file may be a backup that was put back, or belong to a Redis that shares the folder.
Result<void> DumpSaver::check_files_are_ours() const {
  Result<DataFiles> files = find_data_files(options_.files);
  if (!files) return fail(files.error());
  const Result<DataFiles> changed =
      StoreNote::read(options_.store).find_changed(*files, options_.files, options_.store);
  if (!changed) return fail(changed.error());
  const auto is_in_use = [this](const DataFile& file) {
    return file.kind != FileKind::dump && may_have_writer(options_.files.folder / file.name, file.origin);
  };
  if (const auto used = std::ranges::find_if(*files, is_in_use); used != files->end()) {
    return fail(ErrorCode::precondition, "a running Redis may be writing " + used->name + "; if none is, send SAVE");
  }
  if (changed->empty()) return {};
  return fail(ErrorCode::precondition, "another program has written " + changed->front().name +
                                           ". Send SAVE to replace it, or restart the server to choose");
}

Task<void> DumpSaver::run(std::shared_ptr<Progress> progress, Cause cause) {
  const MonotonicTime begun = MonotonicClock::now();
  const Result<void> saved = co_await save(*progress, cause);
  remove_unfinished();
  read_saved_mark();
  if (saved) log::info("saved", {{"file", (options_.files.folder / options_.files.dump).string()}});
  else log::error("the dump was not saved", {{"reason", saved.error().message}});
  const MonotonicTime ended = MonotonicClock::now();
  rests_until_ = ended + rest_after_save(ended - begun, !saved);
  if (saved) saved_at_ = begun;  // The dump is of that moment.
  const MutexLock lock(mutex_);
  state_.is_saving = false;
  state_.last_duration_seconds = (ended - begun) / std::chrono::seconds(1);
  state_.has_last_failed = !saved;
  if (saved) {
    ++state_.saves;
    state_.saved_at_seconds = SystemTime().wall_ms() / 1000;
  } else {
    progress->error = saved.error().message;
  }
  progress->stage = saved ? Stage::saved : Stage::failed;
}

// The mark comes before the moment, so a write between them counts as not saved.
Task<Result<void>> DumpSaver::save(Progress& progress, Cause cause) {
  if (auto known = cause == Cause::command ? Result<void>() : check_files_are_ours(); !known) co_return known;
  const Result<void> settled = co_await options_.settle();
  if (!settled) co_return settled;
  const Deadline deadline = Deadline::after(MonotonicClock::now(), std::chrono::minutes(1));
  const Result<ChangeLogState> changes = co_await changes_.change_log_state(deadline);
  if (!changes) co_return fail(changes.error());
  const Result<std::unique_ptr<StoreMoment>> moment = co_await store_.hold_moment(deadline);
  if (!moment) co_return fail(moment.error());
  progress.stage = Stage::writing;

  NewFiles files(options_);
  if (auto opened = files.open(); !opened) co_return opened;
  const WriteBytes write = [&](std::string_view bytes) {
    return is_closing_ && cause != Cause::stop ? fail(ErrorCode::unavailable, "the server stops") : files.write(bytes);
  };
  const redis_files::ItemSizes sizes = StoreNote::read(options_.store).item_sizes;
  const Result<void> dumped = co_await dump_store(**moment, sizes, write);
  if (!dumped) co_return dumped;
  const StoreMark mark{changes->id, changes->newest.position};
  co_return files.publish(mark);
}

void DumpSaver::remove_unfinished() const {
  for (const std::string& name : {options_.files.dump, options_.files.log, manifest_name(options_.files)}) {
    ::unlink(unfinished_path(options_.files, name).c_str());
  }
}

}  // namespace armazem::drop_in
