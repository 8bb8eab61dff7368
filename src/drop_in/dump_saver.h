// Writes one moment of the store as the files that Redis would load. Clients are served meanwhile.
//
// It saves for SAVE and BGSAVE, at the save points, and at a normal stop (drop_in/save_points.h).
//
// Order of effects: the new files are written and synced under other names. The store's note learns their digests. Files
// that no SAVE has written are kept in before-armazem/. The new files get their names, and our part of the folder of
// logs is removed. Only then does the note say that they equal the store. So after a crash at any step, Redis finds its
// old data or the new, and we serve the store.
#pragma once

#include <atomic>
#include <filesystem>
#include <functional>

#include "async/scope.h"
#include "core/mutex.h"
#include "drop_in/redis_options.h"
#include "drop_in/store_note.h"
#include "io/io_loop.h"
#include "ports/changes.h"
#include "ports/store.h"
#include "resp/session/saver.h"

namespace armazem::drop_in {

struct SaverOptions {
  FileOptions files;
  std::filesystem::path store;
  // The store refuses writes when less than this is free, so a dump fails before that.
  std::function<std::uint64_t()> kept_free_bytes;
  // It is awaited first, and returns the elements of failed blocking pops to their keys.
  std::function<Task<Result<void>>()> settle;
  std::function<resp::SettingValues()> settings;  // It returns them as CONFIG SET has left them.
};

class DumpSaver final : public resp::Saver {
 public:
  // `store` and `changes` must outlive the saver.
  DumpSaver(Store& store, ChangeLog& changes, SaverOptions options);
  // It gives up a dump that is being written.
  ~DumpSaver() override;

  std::shared_ptr<const Progress> begin() override;
  [[nodiscard]] State state() const override;
  // Call it when no client is served any more. It blocks until the files have all writes, if the settings ask for that.
  Result<void> save_at_stop(int signal);

 private:
  Task<void> follow_save_points();
  Task<void> save_last(std::shared_ptr<Progress> progress);
  // Returns how many changes the files lack. The number is huge if they are of another store.
  Task<std::uint64_t> unsaved_changes();
  enum class Cause : std::uint8_t { command, save_point, stop };
  std::shared_ptr<const Progress> begin(Cause cause);
  Task<void> run(std::shared_ptr<Progress> progress, Cause cause);
  Task<Result<void>> save(Progress& progress, Cause cause);
  [[nodiscard]] Result<void> check_files_are_ours() const;
  void read_saved_mark();
  void remove_unfinished() const;

  Store& store_;
  ChangeLog& changes_;
  const SaverOptions options_;
  std::atomic<bool> is_closing_{false};  // No save is begun for a save point, and a running one is given up.
  // These three belong to the loop.
  StoreMark saved_mark_;  // Its id is empty if the files lack an unknown number of changes.
  MonotonicTime saved_at_ = MonotonicClock::now();
  MonotonicTime rests_until_ = saved_at_;
  mutable Mutex mutex_;
  State state_ GUARDED_BY(mutex_);
  io::LoopGroup loops_{"save", 1};  // It serves no client, so it may block.
  BackgroundTasks running_;
};

}  // namespace armazem::drop_in
