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

std::string date_of(const DataFile& file) { return rfc3339(file.stamp.written_ns / 1'000'000); }

tl::unexpected<Error> stop_start(std::string why) { return fail(ErrorCode::precondition, std::move(why)); }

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
    if (done && fs::exists(beside(".loaded"))) done = adopt_loaded();
    if (done && !fs::exists(store_ / "CURRENT")) done = options_.restore();
    if (done) done = check_no_other_store();
    if (done) done = compare_files();
    if (done) done = fs::exists(store_) && !fs::is_empty(store_) ? start_again() : start_first();
    if (done) note_location();
    return done;
  }

 private:
  [[nodiscard]] fs::path beside(std::string_view suffix) const { return fs::path(store_).concat(suffix); }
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

  // Returns the kind that Redis would load with these settings, if that is there.
  [[nodiscard]] std::optional<FileKind> configured_kind() const {
    for (const DataFile& file : present_) {
      if ((file.kind != FileKind::dump) == options_.files.is_append_only) return file.kind;
    }
    return std::nullopt;
  }

  // ---- without a store

  Result<void> start_first() {
    if (const std::optional<FileKind> kind = configured_kind()) return load(kind);
    if (!present_.empty()) {
      return stop_start("there is only " + path_of(newest_of(present_)) +
                        ", which Redis ignores with these settings. " + "To load it, start with --appendonly " +
                        (options_.files.is_append_only ? "no" : "yes") + ". To start empty, move it away");
    }
    fs::path other = find_any_data(folder_, 0);
    for (const fs::path& usual : options_.usual_folders) {
      if (other.empty()) other = find_any_data(usual, 3);
    }
    if (!other.empty()) {
      return stop_start("the settings name no data in " + folder_.string() + ", but there is " + other.string() +
                        ". Name it with --dir, --dbfilename and --appendonly, or a store with ARMAZEM_DATA. To start "
                        "empty, move it away");
    }
    log::warn("there is no store and no file of Redis, so the server starts empty", {{"dir", folder_.string()}});
    return load(std::nullopt);
  }

  // The files of Redis are older than any store that was made of them, and a copy of the store may be older, too.
  [[nodiscard]] Result<void> check_no_other_store() const {
    const bool has_store = fs::exists(store_ / "CURRENT");
    const bool is_noted = fs::exists(folder_ / location_name);
    const fs::path sign = folder_ / (is_noted ? location_name : "armazem");
    const std::string last = is_noted ? io::read_plain_text(sign, PATH_MAX).value_or("?") : sign.string();
    if (!is_noted && !fs::exists(sign / "CURRENT")) return {};
    if (std::error_code missing; has_store && fs::equivalent(last, store_, missing)) return {};
    return stop_start(folder_.string() + " was served from the store " + last +
                      ". Mount that, and name it in ARMAZEM_DATA. To go on with " +
                      (has_store ? store_.string() : "the files of Redis") + " instead, move " + sign.string() +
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
    if (!fs::exists(store_ / "CURRENT")) {
      return stop_start(store_.string() + " has files, but no store. Restore it, or name a new folder in ARMAZEM_DATA");
    }
    if (changed_.empty()) {
      warn_that_files_are_not_loaded();
      return keep_store(note_.equal_at);
    }
    const Result<StoreHistory> history = history_of(store_, note_.equal_at);
    if (!history) return fail(history.error());
    const std::optional<FileKind> configured = configured_kind();
    const bool is_configured = configured && std::ranges::count(changed_, *configured, &DataFile::kind) > 0;
    if (is_configured && !history->is_written) return load(configured);

    const FileKind kind = is_configured ? *configured : newest_of(changed_).kind;
    const std::string id =
        std::to_string(key_hash(note_.text() + StoreNote{history->end, unstamped(changed_)}.text()) >> 32U);
    if (options_.keep == "redis-" + id) return load(kind);
    if (options_.keep == "armazem-" + id) return keep_store({});
    std::erase_if(changed_, [kind](const DataFile& file) { return file.kind != kind; });
    const DataFile& file = newest_of(changed_);
    const std::string doubt = history->is_written
                                  ? "The store has data of its own, last written at " + history->last_write
                                  : "With this setting of appendonly, Redis would ignore it";
    return stop_start(path_of(file) + " of " + date_of(file) + " is new to the store " + store_.string() +
                      ", or was put back. " + doubt + ". To serve the store, set ARMAZEM_KEEP=armazem-" + id +
                      ". To load the file, and keep the store as " + beside(".previous").string() +
                      ", set ARMAZEM_KEEP=redis-" + id);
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
    return StoreNote{equal_at, present_, {}, note_.item_sizes}.write(store_);
  }

  [[nodiscard]] Result<StoreHistory> history_of(const fs::path& folder, const StoreMark& mark) const {
    const SystemTime time;
    const io::LoopGroup loops("history", 1);
    const Result<OpenedStore> opened = options_.maker.open(folder, time);
    return opened ? wait_for(loops[0], history_since(*opened->changes, mark)) : fail(opened.error());
  }

  // ---- loading

  Result<void> load(std::optional<FileKind> kind) {
    if (Result<void> made = make_store(kind, beside(".loading")); !made) {
      std::ignore = remove_folder(beside(".loading"));  // Redis may need the room.
      return fail(made.error().code, made.error().message + ". The files of Redis are unchanged");
    }
    const Result<void> renamed = io::rename_durably(beside(".loading"), beside(".loaded"));
    return renamed ? adopt_loaded() : renamed;
  }

  Result<void> make_store(std::optional<FileKind> kind, const fs::path& into) {
    const auto files = kind ? files_to_load(options_.files, *kind) : std::vector<fs::path>();
    if (!files) return fail(files.error());
    LoadRequest request{*files, kind != FileKind::dump, into, options_.replay, options_.accepts_losses};
    request.options.is_before_redis_7 = kind == FileKind::single_log;
    if (auto loaded = load_store(request, options_.maker); !loaded) return loaded;
    if (kind == FileKind::dump && !options_.files.is_append_only) note_newer_logs();
    const Result<StoreHistory> history = history_of(into, {});
    if (!history) return fail(history.error());
    // If Redis would load other files, a change of those says nothing about the data that is loaded here.
    return StoreNote{kind == configured_kind() ? history->end : StoreMark(), present_, {}, item_sizes_of(*files)}.write(
        into);
  }

  // A dump that SAVE has written names no server.
  [[nodiscard]] redis_files::ItemSizes item_sizes_of(const std::vector<fs::path>& files) const {
    constexpr std::streamsize head_bytes = 64;
    std::string head(head_bytes, '\0');
    if (!files.empty()) std::ifstream(files.front()).read(head.data(), head_bytes);
    return head.find("-ver") == std::string::npos ? note_.item_sizes : redis_files::item_sizes_of_dump(head);
  }

  void note_newer_logs() {
    for (DataFile& file : present_) {
      if (file.stamp.written_ns <= present_.back().stamp.written_ns || file.origin == DataFile::Origin::saved) continue;
      file.origin = DataFile::Origin::passed_over;
      log::warn("a file is newer than the dump, but only --appendonly yes loads it", {{"file", path_of(file)}});
    }
  }

  Result<void> adopt_loaded() {
    if (fs::exists(store_ / "CURRENT")) {
      if (auto removed = remove_folder(beside(".previous")); !removed) return removed;
      if (auto renamed = io::rename_durably(store_, beside(".previous")); !renamed) return renamed;
      log::warn("the files of Redis have changed, and were loaded again",
                {{"old_store", beside(".previous").string()}});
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
