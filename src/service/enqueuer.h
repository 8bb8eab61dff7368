// Writes by way of the queue: many requests share one message, and each learns what became of its own mutation.
//
// No artificial delay: up to `messages_in_flight_max` messages of a partition are in progress, and writes that arrive
// meanwhile gather for the next one. An idle partition sends a single mutation at once.
//
// A mutation passes these states: gathering, sending, confirmed (a quorum of the queue's nodes has it), decided (a
// worker's reply came). A reply may overtake the confirm. Replies find their write by the version that was sent; a
// reply that finds none is dropped. Two writes may have the same version: requests with the same Idempotency-Key that
// were both overtaken get the same new stamp. Only one of them is sent at a time.
//
// A message is in progress until its replies have come (`replies_awaited` at most), not only until its confirm. So
// the slower the workers are, the more writes share a message. A message costs the broker far more than the writes in
// it. When `early_message_mutations` have gathered, this cost is small, and one more message may follow a confirmed
// one. It passes through the broker while the worker is still busy.
//
// An unresponsive queue must not hold up every write. A partition is suspect while its oldest message has been
// unconfirmed for longer than `silence_after`, or while its last message failed. New writes are then refused at once,
// and their writer applies them directly; one write per `probe_interval` is let through to try the queue. If the
// store does not respond either, the writer has no alternative. A partition then takes the write although it is silent
// or has not confirmed one message: a slow queue is better than none.
//
// A worker that hangs keeps its messages until the broker misses its heartbeats. A write in a message that later ones
// have overtaken for `overtaken_after` does not wait for it: its writer applies it directly. So do the writers of all
// confirmed writes while no worker replies at all. Every partition is suspect then, so that the queue does not fill with
// writes that were applied already.
//
// Thread rule: `submit`, `expire` and the methods of ReplySink from any thread.
#pragma once

#include <cstdint>
#include <span>
#include <unordered_map>
#include <vector>

#include "async/event.h"
#include "async/scope.h"
#include "core/limits.h"
#include "core/metrics.h"
#include "core/mutex.h"
#include "core/time.h"
#include "ports/queue.h"

namespace armazem {

struct EnqueuerOptions {
  std::size_t message_mutations_max = limits::message_mutations_max;
  std::size_t message_bytes_max = limits::message_bytes_max;
  std::size_t messages_in_flight_max = limits::messages_in_flight_max;
  std::size_t early_message_mutations = limits::message_mutations_max / 2;
  std::size_t pending_mutations_max = limits::pending_mutations_max;  // gathering, over all partitions
  std::size_t pending_bytes_max = limits::pending_bytes_max;
  std::chrono::milliseconds confirm_timeout{2'000};
  std::chrono::milliseconds silence_after{300};
  std::chrono::milliseconds probe_interval{500};
  // Confirmed mutations have had no reply for this long: the workers are unavailable until the next reply.
  std::chrono::milliseconds workers_silent_after{1'000};
  std::chrono::milliseconds overtaken_after{500};
  std::chrono::milliseconds replies_awaited{0};  // 0: a message is in progress until its confirm
};

// What is known of a mutation that was given to the queue.
struct QueuedWrite {
  enum class Status : std::uint8_t {
    decided,  // `outcome` says how
    confirmed,  // durable in the queue, not decided in time
    reply_lost,  // durable in the queue, but no reply will come. The writer then applies it directly.
    maybe,  // it may be in the queue or not, or a write with the same version is being sent
    not_queued,  // certainly not in the queue
  };
  Status status = Status::not_queued;
  Outcome outcome;
};

// How long a write waits for a worker's decision once it is confirmed.
struct DecisionWait {
  MonotonicTime until;  // the past: not at all
  bool needs_worker = false;  // Nobody else will apply it, so it also waits for silent workers.
  bool no_alternative = false;  // the store cannot take the write: use a silent partition, too
  bool may_stay_queued = false;  // Its client accepts a 202, so it enters the queue although the workers are silent.
};

class Enqueuer final : public ReplySink {
 public:
  // `executor` runs the loops that publish; all must outlive the enqueuer.
  Enqueuer(QueuePublisher& publisher, Executor& executor, const TimeSource& time, EnqueuerOptions options = {});
  Enqueuer(const Enqueuer&) = delete;
  Enqueuer& operator=(const Enqueuer&) = delete;
  ~Enqueuer() override { close(); }

  // Conditional mutations never come here: a redelivered create-only write could succeed after its 412 was sent.
  // `mutation` must stay alive and unchanged until the task has ended.
  Task<QueuedWrite> submit(const Mutation& mutation, DecisionWait wait);

  [[nodiscard]] std::size_t partitions() const noexcept { return partitions_.size(); }

  // Ends writes that have waited long enough or whose partition is silent. To be called a few times per second.
  void expire(MonotonicTime now);

  void on_replies(std::span<const Reply> replies) override;
  void on_replies_lost() override;

  // From now on a write ends as soon as it is confirmed. For a server that stops: it may end before a worker replies,
  // so it applies the waiting writes itself.
  void stop_waiting();
  // Whether `stop_waiting` was called.
  [[nodiscard]] bool stops() const;
  // Refuses new mutations, lets messages to the broker end without waiting for replies, and returns when none is
  // left. Not on the executor.
  void close();

 private:
  struct Write;  // in the frame of `submit`
  struct VersionHash {
    std::size_t operator()(const Version& version) const noexcept {
      return static_cast<std::size_t>(version.op().bits() ^ version.tick().bits());
    }
  };
  struct Message {
    std::uint64_t number = 0;  // tells its writes from others with the same version
    MonotonicTime begun;
    MonotonicTime confirmed_at = MonotonicTime::max();  // or failed
    std::size_t undecided = 0;  // of its writes
  };
  struct Partition {
    std::vector<Write*> gathering;
    std::vector<Message> in_progress;
    std::uint64_t newest_decided = 0;  // number of the latest message that a reply came for
    int failures = 0;  // messages in a row that were not confirmed; one that was certainly not sent counts as two
    MonotonicTime next_probe = MonotonicTime::min();  // of a suspect partition
    Event changed;  // there is something to send, or room for it
  };

  [[nodiscard]] bool may_send(const Partition& partition) const noexcept REQUIRES(mutex_);
  Task<void> send_loop(std::size_t index);
  Task<void> send(std::size_t index, std::uint64_t number, std::vector<Mutation> mutations);
  [[nodiscard]] std::vector<Mutation> begin_message(Partition& partition) REQUIRES(mutex_);
  void end_message(Partition& partition, std::uint64_t number, std::span<const Mutation> mutations,
                   const Result<void>& sent);
  [[nodiscard]] bool refuses(const Write& write, Partition& partition, MonotonicTime now) REQUIRES(mutex_);
  void confirm(Write& write, MonotonicTime now, Wakeups& woken) REQUIRES(mutex_);
  void finish(Write& write, QueuedWrite::Status status, Wakeups& woken) REQUIRES(mutex_);
  void finish_confirmed(QueuedWrite::Status status, Wakeups& woken) REQUIRES(mutex_);
  void refuse_gathering(Partition& partition, bool without_alternative, Wakeups& woken) REQUIRES(mutex_);
  void stop_gathering(Write& write) REQUIRES(mutex_);
  void make_room(Partition& partition, MonotonicTime now, Wakeups& woken) REQUIRES(mutex_);
  [[nodiscard]] bool workers_silent(MonotonicTime now) noexcept REQUIRES(mutex_);
  [[nodiscard]] bool is_silent(const Partition& partition, MonotonicTime now) const noexcept REQUIRES(mutex_);

  QueuePublisher& publisher_;
  Executor& executor_;
  const TimeSource& time_;
  const EnqueuerOptions options_;

  Counter messages_{"armazem_enqueuer_messages_total", "Messages given to the queue."};
  Counter mutations_{"armazem_enqueuer_mutations_total", "Mutations in them."};
  Counter unconfirmed_{"armazem_enqueuer_unconfirmed_total", "Messages that the queue did not confirm."};
  Counter turned_away_{"armazem_enqueuer_turned_away_total",
                       "Mutations applied directly because the queue or the workers were unavailable."};
  Counter replies_{"armazem_enqueuer_replies_total", "Replies of workers."};
  Counter unclaimed_{"armazem_enqueuer_replies_unclaimed_total", "Replies for which no request was waiting any more."};
  Counter overtaken_{"armazem_enqueuer_overtaken_total",
                     "Confirmed writes applied directly because their worker hangs."};
  Gauge gathering_metric_{"armazem_enqueuer_gathering", "Mutations waiting for a message."};
  Gauge confirmed_metric_{"armazem_enqueuer_waiting_for_reply", "Confirmed mutations whose client waits."};

  mutable Mutex mutex_;
  std::vector<Partition> partitions_;  // their number never changes; their content is guarded by mutex_
  std::unordered_map<Version, Write*, VersionHash> writes_ GUARDED_BY(mutex_);  // from submit to the end
  std::uint64_t last_message_ GUARDED_BY(mutex_) = 0;
  std::size_t gathering_ GUARDED_BY(mutex_) = 0;
  std::size_t gathering_bytes_ GUARDED_BY(mutex_) = 0;
  std::size_t confirmed_ GUARDED_BY(mutex_) = 0;  // writes whose message is confirmed
  MonotonicTime replied_ GUARDED_BY(mutex_) =
      MonotonicTime::min();  // the last reply, or the first confirm of a busy period
  bool workers_silent_ GUARDED_BY(mutex_) = false;
  bool stops_waiting_ GUARDED_BY(mutex_) = false;
  bool closing_ GUARDED_BY(mutex_) = false;
  BackgroundTasks background_;  // the send loops, and the messages in progress
};

}  // namespace armazem
