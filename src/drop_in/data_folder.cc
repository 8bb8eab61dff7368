#include "drop_in/data_folder.h"

#include <fcntl.h>
#include <sys/file.h>

#include <algorithm>
#include <cerrno>
#include <fstream>

#include "core/calendar.h"
#include "drop_in/loader.h"
#include "drop_in/store_note.h"
#include "drop_in/wait_for.h"
#include "io/log.h"
#include "io/saved_text.h"

namespace armazem::drop_in {
namespace {

namespace fs = std::filesystem;

// If the store is not in the folder of Redis, this file there has its path.
constexpr std::string_view location_name = "armazem.location";

struct StoreHistory {
  StoreMark end;
  bool is_written = true;
  std::string last_write = "an unknown time";
};

// An expiry is in the change log, too, but is no write.
Task<Result<StoreHistory>> history_since(ChangeLog& changes, StoreMark mark) {
  const Result<ChangeLogState> state = co_await changes.change_log_state(Deadline::none());
  if (!state) co_return fail(state.error());
  StoreHistory history{{state->id, state->newest.position}};
  history.is_written =
      mark.log_id != state->id || mark.position < state->oldest || mark.position > history.end.position;
  ChangesRequest request{history.is_written ? state->oldest : mark.position, limits::change_page_max};
  while (request.after.position < history.end.position) {
    const Result<ChangePage> page = co_await changes.read_changes(request, Deadline::none());
    if (!page) co_return fail(page.error());
    const auto write = std::find_if(page->changes.rbegin(), page->changes.rend(),
                                    [](const Change& change) { return !change.expired_at_ms; });
    if (write != page->changes.rend()) history.last_write = rfc3339(write->version.ms());
    history.is_written = history.is_written || write != page->changes.rend() || page->changes.empty();
    if (page->changes.empty()) break;
    request.after = page->next;
  }
  co_return history;
}

const DataFile& newest_of(const DataFiles& files) {
  return *std::ranges::max_element(files, {}, [](const DataFile& file) { return file.stamp.written_ns; });
}

DataFiles of_kind(DataFiles files, FileKind kind) {
  std::erase_if(files, [kind](const DataFile& file) { return file.kind != kind; });
  return files;
}

std::string date_of(const DataFile& file) { return rfc3339(file.stamp.written_ns / 1'000'000); }

std::unexpected<Error> stop_start(std::string why) { return fail(ErrorCode::precondition, std::move(why)); }

Result<void> remove_folder(const fs::path& folder) {
  std::error_code error;
  fs::remove_all(folder, error);
  return io::file_result(error, "remove", folder);
}

class Preparation {
 public:
  explicit Preparation(const FolderOptions& options) noexcept : options_(options) {}

  Result<void> run() {
    Result<void> done = remove_folder(beside(".loading"));
    if (done && fs::exists(beside(".loaded"))) done = adopt_loaded(false);
    if (done && !fs::exists(store_ / "CURRENT")) done = options_.restore();
    if (done) done = check_no_other_store();
    if (done) done = compare_files();
    if (done) done = has_store() ? start_again() : start_first();
    if (done) note_location();
    return done;
  }

 private:
  [[nodiscard]] fs::path beside(std::string_view suffix) const { return fs::path(store_).concat(suffix); }
  [[nodiscard]] bool has_store() const { return fs::exists(store_) && !fs::is_empty(store_); }
  [[nodiscard]] std::string path_of(const DataFile& file) const { return folder_ / file.name; }

  Result<void> compare_files() {
    note_ = StoreNote::read(store_);
    Result<DataFiles> present = find_data_files(options_.files);
    Result<DataFiles> changed = present ? note_.find_changed(*present, options_.files, store_) : present;
    if (!changed) return fail(changed.error());
    present_ = std::move(*present);
    changed_ = std::move(*changed);
    return {};
  }

  [[nodiscard]] std::string names() const {
    const FileOptions& files = options_.files;
    return "--dbfilename " + files.dump + " --appendfilename " + files.log + " --appenddirname " + files.log_folder;
  }

  // Returns the kind that every version of Redis would load with these settings, if there is one.
  [[nodiscard]] std::optional<FileKind> certain_kind() const {
    const auto has = [this](FileKind kind) { return !of_kind(present_, kind).empty(); };
    if (!options_.files.is_append_only) return has(FileKind::dump) ? std::optional(FileKind::dump) : std::nullopt;
    if (has(FileKind::log_folder) == has(FileKind::single_log)) return std::nullopt;
    return present_.front().kind;
  }

  [[nodiscard]] std::string why_it_is_not_certain() const {
    if (changed_.front().kind == FileKind::dump) return "Redis loads a dump only with --appendonly no";
    return "there are two logs, one as Redis 7 writes it and one as Redis 6 does";
  }

  struct Question {
    std::string doubt;
    DataFiles files;  // Each kind among them is offered.
    std::string_view otherwise = {};  // It describes the choice of none of them, if that is possible.
    StoreMark end = {};
  };

  // Does what ARMAZEM_KEEP says, if that answers this very question. Otherwise the start stops.
  Result<void> ask(const Question& question) {
    const std::string state = note_.text() + names() + StoreNote{question.end, unstamped(question.files)}.text();
    const auto answer = [&](const std::string& side, const std::string& subject) {
      return side + "-" + std::to_string(key_hash(state + subject) >> 32U);
    };
    std::string text = question.doubt;
    if (!question.otherwise.empty()) {
      const std::string own = answer("armazem", has_store() ? "" : question.doubt);
      if (options_.keep == own) return has_store() ? keep_store({}) : load(std::nullopt);
      text.append(". To ").append(question.otherwise).append(", set ARMAZEM_KEEP=" + own);
    }
    const bool can_load = options_.is_archive_empty();
    for (const FileKind kind : {FileKind::log_folder, FileKind::single_log, FileKind::dump}) {
      const DataFiles files = of_kind(question.files, kind);
      if (files.empty()) continue;
      if (const auto whole = files_to_load(options_.files, kind); !whole) {
        text += ". One log is no choice: " + whole.error().message;
        continue;
      }
      const DataFile& file = newest_of(files);
      if (can_load && options_.keep == answer("redis", file.name)) return load(kind);
      text += ". To load " + path_of(file) + " of " + date_of(file) +
              (has_store() ? " and keep the store as " + free_name().string() : "") +
              ", set ARMAZEM_KEEP=" + answer("redis", file.name) +
              (can_load ? "" : " and ARMAZEM_ARCHIVE to a new, empty archive");
    }
    return stop_start(text);
  }

  // ---- without a store

  Result<void> start_first() {
    if (const std::optional<FileKind> kind = certain_kind()) return load(kind);
    if (!present_.empty()) return ask({why_it_is_not_certain(), present_});
    fs::path other = find_any_data(folder_, 0);
    for (const fs::path& usual : options_.usual_folders) {
      if (other.empty()) other = find_any_data(usual, 3);
    }
    if (!other.empty()) {
      return ask({"the settings name no data in " + folder_.string() + ", but there is " + other.string() +
                      ". If it is this server's, name it with --dir, --dbfilename, --appendfilename and "
                      "--appendonly yes, or a store with ARMAZEM_DATA",
                  {},
                  "start empty"});
    }
    log::warn("there is no store and no file of Redis, so the server starts empty", {{"dir", folder_.string()}});
    return load(std::nullopt);
  }

  // The files of Redis are older than any store that was made of them, and a copy of the store may be older, too.
  [[nodiscard]] Result<void> check_no_other_store() const {
    const bool is_noted = fs::exists(folder_ / location_name);
    const fs::path sign = folder_ / (is_noted ? location_name : "armazem");
    const std::string last = is_noted ? io::read_plain_text(sign, PATH_MAX).value_or("?") : sign.string();
    if (!is_noted && !fs::exists(sign / "CURRENT")) return {};
    if (std::error_code missing; has_store() && fs::equivalent(last, store_, missing)) return {};
    return stop_start(folder_.string() + " was served from the store " + last +
                      ". Mount that, and name it in ARMAZEM_DATA. To go on with " +
                      (has_store() ? store_.string() : "the files of Redis") + " instead, move " + sign.string() +
                      " away");
  }

  void note_location() const {
    const fs::path location = folder_ / location_name;
    if (store_ == fs::weakly_canonical(folder_) / "armazem" || !fs::exists(folder_)) return;
    if (auto noted = io::replace_file(location, store_.string()); !noted) {
      log::warn("cannot note where the store is", {{"reason", noted.error().message}});
    }
  }

  // ---- with a store

  Result<void> start_again() {
    if (Result<void> whole = options_.check(); !whole) {
      if (whole.error().code != ErrorCode::data_damaged || present_.empty()) return whole;
      const Result<void> loaded = ask({"the store cannot be opened, but the files of Redis are there", present_});
      return loaded ? loaded
                    : fail(whole.error().code, loaded.error().message + ". Otherwise: " + whole.error().message);
    }
    if (!fs::exists(store_ / "CURRENT")) {
      return stop_start(store_.string() + " has files, but no store. Restore it, or name a new folder in ARMAZEM_DATA");
    }
    if (!note_.names.empty() && note_.names != names()) {
      return ask({"the store " + store_.string() + " was made for " + note_.names +
                      ". If this is another server, move its files to a dir of its own",
                  present_, "serve the store under the new names"});
    }
    const Result<bool> is_behind = is_behind_its_note();
    if (!is_behind) return fail(is_behind.error());
    if (*is_behind) changed_ = present_;
    if (changed_.empty()) {
      warn_that_files_are_not_loaded();
      return keep_store(note_.equal_at);
    }
    const bool lacks_save = options_.files.is_append_only && note_.log_lacks_save;
    const Result<StoreHistory> history = history_of(store_, lacks_save ? StoreMark() : note_.equal_at);
    if (!history) return fail(history.error());
    const std::optional<FileKind> kind = certain_kind();
    std::string doubt;
    if (lacks_save) doubt = "the store has the data of a dump, which the log may lack";
    else if (history->is_written) doubt = "the store was last written at " + history->last_write;
    else if (kind != changed_.front().kind) doubt = why_it_is_not_certain();
    else if (!options_.is_archive_empty()) doubt = "the archive is in use or does not answer";
    else return load(kind, has_only_loaded_files());
    return ask(
        {path_of(newest_of(changed_)) + " is new to the store " + store_.string() + ", or was put back, but " + doubt,
         changed_, "serve the store", history->end});
  }

  // A backup or a restored archive also begins at position 0, but only a SAVE makes that its mark.
  [[nodiscard]] bool has_only_loaded_files() const {
    const auto is_saved = [](const DataFile& file) { return file.origin == DataFile::Origin::saved; };
    return note_.equal_at.position == 0 && std::ranges::none_of(note_.files, is_saved);
  }

  // A copy of a running server can have the files of a SAVE, and a store from before it.
  [[nodiscard]] Result<bool> is_behind_its_note() const {
    if (note_.equal_at.position == 0) return false;
    const SystemTime time;
    const io::LoopGroup loops("history", 1);
    const Result<OpenedStore> opened = options_.maker.open(store_, time);
    if (!opened) return fail(opened.error());
    const Result<ChangeLogState> state = wait_for(loops[0], opened->changes->change_log_state(Deadline::none()));
    if (!state) return fail(state.error());
    return state->id == note_.equal_at.log_id && state->newest.position < note_.equal_at.position;
  }

  // A backup with the same bytes can be put back without any trace.
  void warn_that_files_are_not_loaded() const {
    if (present_.empty()) return;
    const DataFile& file = newest_of(present_);
    log::warn(
        "the store is served, because it has the data of Redis's files or newer data. To restore such a file as a "
        "backup, stop the server, run 'touch' on the file, and start again",
        {{"file", path_of(file)}, {"of", date_of(file)}});
  }

  // The name of a conflict must outlast a new mount, which may touch all files.
  static DataFiles unstamped(DataFiles files) {
    for (DataFile& file : files) file.stamp = {.written_ns = file.stamp.written_ns};
    return files;
  }

  Result<void> keep_store(const StoreMark& equal_at) {
    StoreNote note = note_;
    note.equal_at = equal_at;
    note.files = known_files();
    note.names = names();
    if (note.room_bytes != 0) note.room_bytes = std::max(note.room_bytes, fs::space(store_).available);
    return note.write(store_);
  }

  // A start with appendonly no must not make the logs new that the store has loaded or saved.
  [[nodiscard]] DataFiles known_files() const {
    DataFiles known = find_unused_logs(options_.files);
    std::erase_if(known, [&](const DataFile& log) { return !has_file(note_.files, log.name); });
    const Result<DataFiles> changed = note_.find_changed(known, options_.files, store_);
    if (!changed) return present_;
    std::erase_if(known, [&](const DataFile& log) { return has_file(*changed, log.name); });
    known.insert(known.end(), present_.begin(), present_.end());
    return known;
  }

  [[nodiscard]] Result<StoreHistory> history_of(const fs::path& folder, const StoreMark& mark) const {
    const SystemTime time;
    const io::LoopGroup loops("history", 1);
    const Result<OpenedStore> opened = options_.maker.open(folder, time);
    return opened ? wait_for(loops[0], history_since(*opened->changes, mark)) : fail(opened.error());
  }

  // ---- loading

  Result<void> load(std::optional<FileKind> kind, bool was_never_written = false) {
    if (Result<void> made = make_store(kind, beside(".loading")); !made) {
      std::ignore = remove_folder(beside(".loading"));  // Redis may need the room.
      return fail(made.error().code, made.error().message + ". The files of Redis are unchanged");
    }
    const Result<void> renamed = io::rename_durably(beside(".loading"), beside(".loaded"));
    return renamed ? adopt_loaded(was_never_written) : renamed;
  }

  Result<void> make_store(std::optional<FileKind> kind, const fs::path& into) {
    const auto files = kind ? files_to_load(options_.files, *kind) : std::vector<fs::path>();
    if (!files) return fail(files.error());
    LoadRequest request{*files, kind != FileKind::dump, into, options_.replay, options_.accepts_losses};
    request.options.is_before_redis_7 = kind == FileKind::single_log;
    if (auto loaded = load_store(request, options_.maker); !loaded) return loaded;
    const DataFiles logs = kind ? find_unused_logs(options_.files) : DataFiles();
    if (!logs.empty()) {
      log::warn("a file may be newer than the dump, but only --appendonly yes loads it",
                {{"file", path_of(newest_of(logs))}});
    }
    // Such a log may be stale, or a copy of the volume may have changed the times. So it needs a question.
    const bool is_log_older = !logs.empty() && newest_of(logs).stamp.written_ns <= newest_of(present_).stamp.written_ns;
    const Result<StoreHistory> history = history_of(into, {});
    if (!history) return fail(history.error());
    const std::uint64_t room = fs::space(into).available;
    if (room < options_.room_bytes_min) {
      return fail(ErrorCode::storage_full, "the load leaves " + std::to_string(room >> 10) + " KiB free for " +
                                               store_.string() + ", and writes need " +
                                               std::to_string(options_.room_bytes_min >> 10) +
                                               " KiB. Make room on that disk, or set ARMAZEM_STORE_RESERVE");
    }
    // If Redis would load other files, a change of those says nothing about the data that is loaded here.
    const StoreMark equal_at = kind == certain_kind() ? history->end : StoreMark();
    return StoreNote{equal_at, known_files(), {}, item_sizes_of(*files), names(), is_log_older, room}.write(into);
  }

  // A dump that SAVE has written names no server.
  [[nodiscard]] redis_files::ItemSizes item_sizes_of(const std::vector<fs::path>& files) const {
    constexpr std::streamsize head_bytes = 64;
    std::string head(head_bytes, '\0');
    if (!files.empty()) std::ifstream(files.front()).read(head.data(), head_bytes);
    return head.contains("-ver") ? redis_files::item_sizes_of_dump(head) : note_.item_sizes;
  }

  [[nodiscard]] fs::path free_name() const {
    fs::path name = beside(".previous");
    for (int number = 2; fs::exists(name); ++number) name = beside(".previous." + std::to_string(number));
    return name;
  }

  // A server that only serves a nightly dump must not fill its disk with old stores.
  Result<void> adopt_loaded(bool was_never_written) {
    if (has_store()) {
      const fs::path kept = was_never_written ? beside(".unwritten") : free_name();
      if (auto removed = remove_folder(kept); !removed) return removed;
      if (auto renamed = io::rename_durably(store_, kept); !renamed) return renamed;
      std::ignore = StoreNote().write(kept);  // If it is moved back, the start asks.
      log::warn("the files of Redis were loaded again. Delete the old store when you no longer need it",
                {{"old_store", kept.string()}});
    }
    const Result<void> renamed = io::rename_durably(beside(".loaded"), store_);
    if (renamed) return {};
    return stop_start(renamed.error().message + ". If that is a mount point, name a folder inside it in ARMAZEM_DATA");
  }

  const FolderOptions& options_;
  const fs::path& folder_ = options_.files.folder;
  const fs::path& store_ = options_.store;
  StoreNote note_;
  DataFiles present_;
  DataFiles changed_;
};

}  // namespace

Result<io::File> prepare_store(const FolderOptions& options) try {
  if (!fs::is_directory(options.files.folder) && !fs::exists(options.store)) {
    return stop_start("dir: there is no folder " + options.files.folder.string() + ". Mount it, or create it");
  }
  Result<io::File> lock = io::File::open(options.store.string() + ".lock", O_RDWR | O_CREAT | O_NOFOLLOW);
  if (!lock)
    return fail(std::move(lock.error()).with_context("the data is kept on disk, so it needs a writable volume"));
  if (::flock(lock->descriptor(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return stop_start("another server uses " + options.store.string() + ". Stop it, or give each its own dir");
  }
  if (auto prepared = Preparation(options).run(); !prepared) return fail(prepared.error());
  return lock;
} catch (const fs::filesystem_error& error) {
  return fail(io::file_result(error.code(), "look at", error.path1()).error());
}

}  // namespace armazem::drop_in
