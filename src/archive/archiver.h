// Keeps the archive of a running store, with one thread each for the packer, the sender and the pruning.
//
// No write waits for any of them. A task that fails tries again, and says why in the log and in `trouble`.
//
// Thread rule: `trouble` on any thread; the rest on one that is none of the loops.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "archive/packer.h"
#include "archive/sender.h"
#include "core/mutex.h"

namespace armazem::archive {

class Archiver {
 public:
  struct Parts {
    std::unique_ptr<Bucket> bucket;
    std::unique_ptr<Bucket> outbox_files;
    std::unique_ptr<Outbox> outbox;  // It is open.
    std::function<void(const Error&)> on_replaced;  // It must stop the store's writes. Any thread may call it.
  };
  // `source` and `time` must outlive it.
  Archiver(Parts parts, ArchiveSource& source, const Options& options, const TimeSource& time);
  // Sends the rest, for up to 10 s. It ends the process if a task hangs in a call that cannot be interrupted.
  ~Archiver();

  // Call it before the store takes a write. A new chain must reach the archive, and so must a server that was replaced.
  // Any other waits a few seconds for the first check, so that it learns of a successor before it listens.
  [[nodiscard]] Result<void> start(std::uint64_t random, bool was_replaced);

  // Returns what has been wrong for over a minute.
  [[nodiscard]] std::optional<std::string> trouble() const;

 private:
  enum Job : std::size_t { sending, packing, pruning, jobs };
  struct Failure {
    std::string reason;
    MonotonicTime since;
    bool was_logged = false;
  };

  void pack();
  void send();
  void prune_regularly();
  void spawn(const char* name, void (Archiver::*work)());
  // Records how a step has ended, and wakes the other threads.
  void note(Job job, const std::optional<Error>& error);
  // Returns false if the threads must stop.
  bool wait(MonotonicTime until, const std::function<bool()>& is_over = nullptr);
  [[nodiscard]] std::chrono::milliseconds lag() const;

  const Parts parts_;
  const Options options_;
  Outbox& outbox_ = *parts_.outbox;
  Packer packer_;
  Sender sender_;

  mutable Mutex mutex_;
  ConditionVariable changed_;
  std::array<std::optional<Failure>, jobs> failures_ GUARDED_BY(mutex_);
  std::array<MonotonicTime, jobs> next_log_ GUARDED_BY(mutex_) = {};
  // These are atomic for the conditions of `wait`. After a change, lock the mutex and wake the threads.
  std::atomic<bool> has_checked_{false};
  std::atomic<bool> is_sending_{true};
  std::atomic<bool> is_closing_{false};
  std::size_t threads_ended_ GUARDED_BY(mutex_) = 0;
  std::stop_source stop_;
  std::vector<std::jthread> threads_;

  Counters<jobs> failed_{"armazem_archive_failures_total",
                         "Steps of the archive that failed and will be tried again.",
                         "task",
                         {"send", "pack", "prune"}};
  Reading lag_{"armazem_archive_lag_seconds", "Age of the oldest write that may be missing from the archive.",
               [this] { return std::chrono::duration<double>(lag()).count(); }};
  Reading waiting_{"armazem_archive_outbox_bytes", "Changes that wait on the data disk until the archive takes them.",
                   [this] { return static_cast<double>(outbox_.state().waiting_bytes()); }};
};

}  // namespace armazem::archive
