// Sockets on a loop, and the operations that coroutines wait for.
//
// An operation tries at once. Only if the socket is not ready, its coroutine suspends until the operation has ended:
// done, failed or cancelled. One operation that receives and one that sends at a time.
//
// Thread rule: the loop's own thread.
#pragma once

#include <array>
#include <coroutine>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "async/event.h"
#include "core/assert.h"
#include "io/io_loop.h"
#include "io/socket.h"

namespace armazem::io {

class IoOperation;
class TlsSession;

class IoHandle final : public IoWatcher {
 public:
  // `descriptor` must not block. The loop must outlive the handle.
  IoHandle(FileDescriptor descriptor, IoLoop& loop);
  IoHandle(const IoHandle&) = delete;
  IoHandle& operator=(const IoHandle&) = delete;
  ~IoHandle();

  // From now on through this session, which begins with `ShakeHands`; nullptr: without one.
  void secure(std::unique_ptr<TlsSession> session);
  [[nodiscard]] TlsSession* tls() const noexcept { return tls_.get(); }

  [[nodiscard]] int descriptor() const noexcept { return descriptor_.get(); }
  // Ends the operations that wait, if there are any, with ECANCELED.
  void cancel();
  // Tells the other side that no more data will come.
  void shutdown_send() noexcept;
  // The other side sends no more, or has disconnected. Data that it sent before may still have to be received.
  [[nodiscard]] bool hung_up() const noexcept { return hung_up_; }
  [[nodiscard]] MonotonicTime hung_up_at() const noexcept { return hung_up_at_; }
  // It is called once, when `hung_up` becomes true. It must not destroy the handle.
  void on_hang_up(std::function<void()> call) noexcept { on_hang_up_ = std::move(call); }
  // Returns how much the system has for the next receives. A TLS session may have more, so that counts as one byte.
  [[nodiscard]] std::size_t unreceived_bytes() const noexcept;
  // The loop has learnt of more data since the last receive.
  [[nodiscard]] bool has_new_input() const noexcept { return has_new_input_; }
  void close() noexcept { descriptor_.reset(); }

 private:
  friend class IoOperation;
  friend class ReadSome;
  void on_events(std::uint32_t events) override;

  FileDescriptor descriptor_;
  IoLoop& loop_;
  std::unique_ptr<TlsSession> tls_;
  IoOperation* receiving_ = nullptr;  // waits, in that direction
  IoOperation* sending_ = nullptr;
  bool readable_ = true;  // until a receive finds no data
  bool has_new_input_ = false;
  bool hung_up_ = false;  // the end of the stream must still be received, and no event will announce it
  MonotonicTime hung_up_at_;
  std::function<void()> on_hang_up_;
};

class IoOperation {
 public:
  [[nodiscard]] bool await_ready() { return attempt(); }
  void await_suspend(std::coroutine_handle<> self) noexcept {
    ARMAZEM_ASSERT(slot() == nullptr);
    self_ = self;
    slot() = this;
  }
  // 0, or why it failed.
  [[nodiscard]] int await_resume() const noexcept { return result_.error; }

 protected:
  enum class Direction : std::uint8_t { receive, send };
  IoOperation(IoHandle& handle, Direction direction) noexcept : handle_(handle), direction_(direction) {}
  virtual ~IoOperation() = default;
  IoOperation(const IoOperation&) = default;

  // Tries; false when the socket is not ready.
  virtual bool attempt() = 0;

  IoHandle& handle_;
  IoResult result_;

 private:
  friend class IoHandle;
  [[nodiscard]] IoOperation*& slot() const noexcept {
    return direction_ == Direction::receive ? handle_.receiving_ : handle_.sending_;
  }

  const Direction direction_;
  std::coroutine_handle<> self_;
};

// Receives what is there, at least one byte.
class ReadSome final : public IoOperation {
 public:
  ReadSome(IoHandle& handle, std::span<char> buffer) noexcept
      : IoOperation(handle, Direction::receive), buffer_(buffer) {}
  [[nodiscard]] IoResult await_resume() const noexcept { return result_; }

 private:
  bool attempt() override;

  const std::span<char> buffer_;
};

// Sends everything, or fails.
class WriteAll final : public IoOperation {
 public:
  WriteAll(IoHandle& handle, std::string_view first, std::string_view second) noexcept
      : IoOperation(handle, Direction::send), pieces_{first, second} {}
  [[nodiscard]] IoResult await_resume() const noexcept { return result_; }

 private:
  bool attempt() override;

  std::array<std::string_view, 2> pieces_;
};

// The beginning of a TLS session. The handle must have been secured. After EPROTO the session has the reason.
class ShakeHands final : public IoOperation {
 public:
  explicit ShakeHands(IoHandle& handle) noexcept : IoOperation(handle, Direction::receive) {}

 private:
  bool attempt() override;
};

// Takes the next connection of a listening socket.
class AcceptNext final : public IoOperation {
 public:
  explicit AcceptNext(IoHandle& listener) noexcept : IoOperation(listener, Direction::receive) {}
  FileDescriptor socket;

 private:
  bool attempt() override;
};

// Waits until a connection that was begun by `begin_connect` (io/socket.h) is established.
class Connected final : public IoOperation {
 public:
  explicit Connected(IoHandle& handle) noexcept : IoOperation(handle, Direction::send) {}

 private:
  bool attempt() override;
};

// A socket that a driver owns, reads and writes (libpq). Coroutines only wait until it is ready.
//
// Level-triggered, one event per wait, because the driver may leave bytes in the socket.
class BorrowedSocket final : public IoWatcher {
 public:
  // Both must outlive this object. Destroy it before the driver closes the descriptor.
  BorrowedSocket(int descriptor, IoLoop& loop) : descriptor_(descriptor), loop_(loop) {
    loop_.watch(descriptor_, *this, EPOLLONESHOT);
  }
  BorrowedSocket(const BorrowedSocket&) = delete;
  BorrowedSocket& operator=(const BorrowedSocket&) = delete;
  ~BorrowedSocket() {
    ARMAZEM_ASSERT(!waiting_);
    loop_.unwatch(descriptor_);
  }

  // co_await readable() and so on: true when ready (also after an error, which the driver will find), false when
  // cancelled. One wait at a time.
  [[nodiscard]] auto readable() { return begin_wait(EPOLLIN).value(); }
  [[nodiscard]] auto writable() { return begin_wait(EPOLLOUT).value(); }
  [[nodiscard]] auto readable_or_writable() { return begin_wait(EPOLLIN | EPOLLOUT).value(); }

  // Ends the wait, if there is one.
  void cancel() { end_wait(false); }

 private:
  OneShot<bool>& begin_wait(std::uint32_t events) {
    ARMAZEM_ASSERT(!std::exchange(waiting_, true));
    loop_.watch(descriptor_, *this, events | EPOLLONESHOT, EPOLL_CTL_MOD);
    return ready_.emplace();
  }
  void end_wait(bool ready) {
    if (std::exchange(waiting_, false)) ready_->deliver(ready);
  }
  // An event may still be on its way when the wait has been cancelled.
  void on_events(std::uint32_t) override { end_wait(true); }

  const int descriptor_;
  IoLoop& loop_;
  std::optional<OneShot<bool>> ready_;
  bool waiting_ = false;
};

}  // namespace armazem::io
