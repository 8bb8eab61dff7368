// One client's socket with its two buffers, and the times by which bytes must move. The other parts of a connection share it.
//
// Requests own their bytes and the output sends without the connection's help. So a command that waits holds neither buffer.
//
// Thread rule: the loop that owns the socket.
#pragma once

#include <cstdint>

#include "io/io_handle.h"
#include "resp/deliveries.h"
#include "resp/input.h"
#include "resp/output.h"
#include "resp/server.h"
#include "resp/session/session.h"
#include "server/pace.h"

namespace armazem::resp {

// What the connection's coroutine is doing.
enum class Phase : std::uint8_t {
  running,
  writing,  // The commands that it runs may write.
  paying,  // They wait for the client's rate.
  reading,
  shrinking,  // It was reading, and has been woken to free its buffers.
  waiting_for_client,  // Its answers lack memory until the client reads.
  draining,  // Only the last answers are left.
};

class Link {
 public:
  // The references must outlive the link.
  Link(io::FileDescriptor descriptor, const ListenerLoop& loop, const ServerOptions& server_options,
       LoopMetrics& loop_metrics, Session& served, Output::Events events);

  const ListenerLoop& on;
  const ServerOptions& options;
  LoopMetrics& metrics;
  Session& session;
  io::IoHandle socket;
  Input in;
  Output out;
  Deliveries deliveries;
  Phase phase = Phase::running;
  MonotonicTime last_progress;  // Commands were last answered then, or read while none was held.
  MonotonicTime read_due = MonotonicTime::max();

  [[nodiscard]] bool is_reading() const noexcept { return phase == Phase::reading || phase == Phase::shrinking; }
  [[nodiscard]] bool is_lost() const noexcept { return session.presence.is_lost(); }
  [[nodiscard]] bool has_closed() const noexcept { return socket.hung_up() || session.presence.has_gone(); }
  [[nodiscard]] bool stays_open() const noexcept { return !session.ending && !has_closed(); }

  // ---- the beginning and the end

  // If it fails, the output has the error or the client is lost.
  Task<void> shake_hands();
  // Sends the last answers.
  Task<void> flush();
  // Lets the client read them: closing at once while it still sends would reset the connection and drop them.
  Task<void> linger();
  void close() noexcept;

  // ---- bytes that move

  // Takes the result of a read into `in`. Returns false if no more can be read.
  [[nodiscard]] bool note_received(const io::IoResult& received);
  // Call it first in each sweep.
  void note_output(MonotonicTime now);
  // Returns true if the client has taken too long to send a request, to read an answer, or to authenticate.
  [[nodiscard]] bool is_overdue(MonotonicTime now) const noexcept;

  // See server/socket_queues.h.
  [[nodiscard]] std::uint64_t arrived_position() const noexcept;
  [[nodiscard]] std::uint64_t sent_position() const noexcept;
  // These two are as of the last sweep.
  [[nodiscard]] std::uint64_t moved_bytes() const noexcept { return received_bytes_ + paced_position_; }
  [[nodiscard]] bool leaves_answer_unread() const noexcept {
    return out.is_waiting() && sent_position() <= paced_position_;
  }
  // Returns true if the socket has taken no byte since the sweep before the last one.
  [[nodiscard]] bool is_output_stuck() const noexcept { return out.written() == written_before_sweep_; }
  [[nodiscard]] MonotonicTime last_read() const noexcept { return last_read_; }
  [[nodiscard]] int last_read_error() const noexcept { return last_read_error_; }
  // A large answer last got its timeout again then.
  [[nodiscard]] MonotonicTime last_answer_step() const noexcept { return last_answer_step_; }
  [[nodiscard]] MonotonicTime last_traffic() const noexcept;

 private:
  void count_output() noexcept;
  void note_answer_progress(MonotonicTime now) noexcept;

  std::uint64_t received_bytes_ = 0;
  int last_read_error_ = 0;
  MonotonicTime last_read_;
  Pace request_pace_;
  std::uint64_t counted_output_bytes_ = 0;
  std::uint64_t written_at_sweep_ = 0;
  std::uint64_t written_before_sweep_ = 0;
  MonotonicTime last_output_;  // A sweep has last found then that the socket took bytes, such as a push.
  Pace answer_pace_;
  std::uint64_t paced_position_ = 0;  // `answer_pace_` has counted the output up to here.
  MonotonicTime last_answer_step_;
};

}  // namespace armazem::resp
