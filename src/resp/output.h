// The bytes that a connection has still to send.
//
// Any code on the connection's loop may append whole answers to `buffer()` and call `send()`, also while the connection
// reads or waits for a command. A coroutine of its own waits for the socket, and only if the socket is full. The output
// has no limit of its own: the caller counts `unsent()` against its permit.
//
// Thread rule: the loop that owns the socket.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <utility>

#include "async/scope.h"
#include "io/io_handle.h"
#include "server/listener.h"

namespace armazem::resp {

class Output {
 public:
  struct Events {
    std::function<void()> on_write_error;  // A write has failed, so the client is gone.
    std::function<void()> on_drained;  // The output had to wait for the socket, and is empty now.
  };

  // A write may wait `timeout` for the client. The references must outlive the output.
  Output(io::IoHandle& socket, const ListenerLoop& on, std::chrono::milliseconds timeout, Events events) noexcept
      : socket_(socket), on_(on), timeout_(timeout), events_(std::move(events)), writer_(on.loop) {}

  // The reference stays valid, but `send` takes the contents.
  [[nodiscard]] std::string& buffer() noexcept { return gathered_; }
  [[nodiscard]] std::size_t unsent() const noexcept { return gathered_.size() + queued_bytes_ + sending_.size(); }
  // Returns how many bytes the socket has taken, also of a write that still waits or has failed.
  [[nodiscard]] std::uint64_t written() const noexcept {
    return written_ + (write_ ? write_->await_resume().bytes : 0);
  }
  // Returns the value that `written` will have when the whole buffer is sent.
  [[nodiscard]] std::uint64_t end_position() const noexcept { return written_ + unsent(); }
  // Begins to send the buffer. It does not wait.
  void send();
  // Makes `send` keep a few answers back until `send_now`. A delay that has begun is never prolonged.
  void delay_until(MonotonicTime end) noexcept { delay_end_ = std::min(delay_end_, end); }
  [[nodiscard]] bool is_delay_over(MonotonicTime now) const noexcept { return now >= delay_end_; }
  void send_now();
  // Waits until all that `send` has begun is written, or has failed. Only one coroutine may wait at a time, and one must
  // have waited before the output is destroyed.
  Task<void> drain() { return writer_.join(); }
  // Drops everything that is not being written yet, now and later.
  void abandon() noexcept { is_abandoned_ = true; }

  [[nodiscard]] bool is_waiting() const noexcept { return write_.has_value(); }
  [[nodiscard]] bool is_overdue(MonotonicTime now) const noexcept { return write_ && now >= write_due_; }
  // Gives a write that waits its whole timeout again.
  void restart_timeout() noexcept;
  // Frees the buffers, unless they are in use.
  void shrink() noexcept;

 private:
  // Returns true if the socket has not taken all of it yet.
  [[nodiscard]] bool begin_write();
  void end_write(const io::IoResult& result);
  Task<void> keep_writing();

  io::IoHandle& socket_;
  const ListenerLoop& on_;
  const std::chrono::milliseconds timeout_;
  const Events events_;
  std::string gathered_;  // It grows while `sending_` is written.
  // A backlog is kept in pieces. One buffer would be copied as it grows, and freed only when all of it has been sent.
  std::list<std::string> queued_;
  std::size_t queued_bytes_ = 0;
  std::string sending_;
  std::optional<io::WriteAll> write_;
  TaskScope writer_;
  MonotonicTime write_due_ = MonotonicTime::max();
  MonotonicTime delay_end_ = MonotonicTime::max();
  std::uint64_t due_position_ = 0;  // `write_due_` is for the output up to here.
  std::uint64_t written_ = 0;  // It counts the writes that have ended.
  bool is_abandoned_ = false;
};

}  // namespace armazem::resp
