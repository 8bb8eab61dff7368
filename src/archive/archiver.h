// Keeps the archive of a running store, with one thread each to pack, send, audit and prune, and a few to answer claims.
//
// No write waits for any of them. A task that fails tries again, and says why in the log and in `trouble`.
//
// Thread rule: `trouble` and `mark` on any thread; the rest on one that is none of the loops.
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

#include "archive/auditor.h"
#include "archive/packer.h"
#include "archive/second_copy.h"
#include "archive/sender.h"
#include "core/mutex.h"

namespace armazem::archive {

class Archiver final : public SecondCopy {
 public:
  struct Parts {
    std::unique_ptr<Bucket> bucket;
    std::unique_ptr<Bucket> outbox_files;
    std::unique_ptr<Outbox> outbox;  // It is open.
    std::function<void(const Error&)> on_replaced;  // It must stop the store's writes. Any thread may call it.
    // It gets true when a stop leaves writes unsent, and false when those of earlier runs have arrived.
    std::function<void(bool)> note_unsent;
    Identity identity;
    MarkFile mark_file;
    StartNotes start_notes;
  };
  // `source` and `time` must outlive it.
  Archiver(Parts parts, ArchiveSource& source, const Options& options, const TimeSource& time);
  // Sends the rest, for up to 10 s. It ends the process if a task hangs in a call that cannot be interrupted.
  ~Archiver() override;

  // Call it before the store takes a write. A new chain must reach the archive, and so must a server that was replaced.
  // Any other waits for its first upload while the archive answers, so that it learns of a rival before it listens.
  [[nodiscard]] Result<void> start(bool was_replaced);

  [[nodiscard]] std::optional<std::string> trouble() const override;
  [[nodiscard]] std::optional<std::uint64_t> mark() override;
  void note_clean_stop() noexcept override { has_stopped_cleanly_ = true; }
  [[nodiscard]] std::chrono::milliseconds keep() const noexcept { return packer_.keep(); }

 private:
  enum Job : std::size_t { sending, packing, answering, auditing, pruning, jobs };
  struct Failure {
    std::string reason;
    MonotonicTime since;
    bool was_logged = false;
  };

  void pack();
  void send();
  void answer_claims();
  void audit();
  void prune_regularly();
  void await_first_upload(const ObjectHead& inherited);
  // Returns whether the archive has all writes.
  bool send_rest(MonotonicTime until);
  void spawn(const char* name, void (Archiver::*work)());
  // Records how a step has ended, and wakes the other threads.
  void note(Job job, const std::optional<Error>& error);
  // Returns false if the threads must stop.
  bool wait(MonotonicTime until, const std::function<bool()>& is_over = nullptr);
  [[nodiscard]] std::chrono::milliseconds lag() const;

  const Parts parts_;
  const Options options_;
  ArchiveSource& source_;
  Outbox& outbox_ = *parts_.outbox;
  Packer packer_;
  Sender sender_;
  Auditor auditor_;
  ClaimAnswerer answerer_{*parts_.bucket};
  std::atomic<MonotonicTime> next_answer_;

  mutable Mutex mutex_;
  ConditionVariable changed_;
  std::array<std::optional<Failure>, jobs> failures_ GUARDED_BY(mutex_);
  std::array<MonotonicTime, jobs> next_log_ GUARDED_BY(mutex_) = {};
  // These are atomic for the conditions of `wait`. After a change, lock the mutex and wake the threads.
  std::atomic<bool> has_audited_last_{false};
  std::atomic<bool> is_sending_{true};
  std::atomic<bool> is_closing_{false};
  std::size_t threads_ended_ GUARDED_BY(mutex_) = 0;
  bool has_stopped_cleanly_ = false;
  std::stop_source stop_;
  std::vector<std::jthread> threads_;

  Counters<jobs> failed_{"armazem_archive_failures_total",
                         "Steps of the archive that failed and will be tried again.",
                         "task",
                         {"send", "pack", "answer", "audit", "prune"}};
  Reading lag_{lag_metric, lag_metric_help, [this] { return std::chrono::duration<double>(lag()).count(); }};
  Reading waiting_{"armazem_archive_outbox_bytes", "Changes that wait on the data disk until the archive takes them.",
                   [this] { return static_cast<double>(outbox_.state().waiting_bytes()); }};
};

}  // namespace armazem::archive
