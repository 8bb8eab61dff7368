#include "io/io_handle.h"

#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

#include "io/tls.h"

// The sockets do not block, so no call is ever interrupted by a signal (EINTR).
namespace armazem::io {
namespace {

IoResult result_of(ssize_t bytes) noexcept {
  return bytes < 0 ? IoResult{errno} : IoResult{0, static_cast<std::size_t>(bytes)};
}

// One call for headers and body.
IoResult send_both(int descriptor, const std::array<std::string_view, 2>& pieces) noexcept {
  if (pieces[1].empty()) return result_of(::send(descriptor, pieces[0].data(), pieces[0].size(), MSG_NOSIGNAL));
  std::array<iovec, 2> parts{};
  std::ranges::transform(pieces, parts.begin(),
                         [](std::string_view piece) { return iovec{const_cast<char*>(piece.data()), piece.size()}; });
  msghdr message{};
  message.msg_iov = parts.data();
  message.msg_iovlen = parts.size();
  return result_of(::sendmsg(descriptor, &message, MSG_NOSIGNAL));
}

}  // namespace

IoHandle::IoHandle(FileDescriptor descriptor, IoLoop& loop) : descriptor_(std::move(descriptor)), loop_(loop) {
  loop_.watch(descriptor_.get(), *this);
}

IoHandle::~IoHandle() { ARMAZEM_ASSERT(receiving_ == nullptr && sending_ == nullptr); }

void IoHandle::secure(std::unique_ptr<TlsSession> session) {
  tls_ = std::move(session);
  if (tls_) tls_->descriptor_ = descriptor_.get();
}

void IoHandle::on_events(std::uint32_t events) {
  // To receive, a TLS session may first have to send.
  if (tls_ || (events & ~std::uint32_t{EPOLLOUT}) != 0) readable_ = true;
  if ((events & EPOLLIN) != 0) has_new_input_ = true;
  if ((events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0 && !hung_up_) {
    hung_up_ = true;
    hung_up_at_ = MonotonicClock::now();
    if (on_hang_up_) on_hang_up_();
  }
  IoOperation* const received =
      receiving_ != nullptr && receiving_->attempt() ? std::exchange(receiving_, nullptr) : nullptr;
  IoOperation* const sent = sending_ != nullptr && sending_->attempt() ? std::exchange(sending_, nullptr) : nullptr;
  // A resumed coroutine may destroy this handle, so the second of two is only posted.
  if (received != nullptr && sent != nullptr) loop_.post(sent->self_);
  if (IoOperation* const ended = received != nullptr ? received : sent) ended->self_.resume();
}

std::size_t IoHandle::unreceived_bytes() const noexcept {
  int queued = 0;
  ::ioctl(descriptor_.get(), FIONREAD, &queued);  // NOLINT(cppcoreguidelines-pro-type-vararg)
  return static_cast<std::size_t>(queued) + (tls_ ? 1 : 0);
}

void IoHandle::cancel() {
  for (IoOperation** slot : {&receiving_, &sending_}) {
    if (*slot == nullptr) continue;
    IoOperation& operation = *std::exchange(*slot, nullptr);
    operation.result_.error = ECANCELED;
    loop_.post(operation.self_);
  }
}

void IoHandle::shutdown_send() noexcept {
  if (tls_) tls_->close();
  ::shutdown(descriptor_.get(), SHUT_WR);
}

bool ReadSome::attempt() {
  if (!handle_.readable_) return false;
  handle_.has_new_input_ = false;
  if (handle_.tls() != nullptr) {
    result_ = handle_.tls()->receive(buffer_);
  } else {
    result_ = result_of(::recv(handle_.descriptor(), buffer_.data(), buffer_.size(), 0));
    if (result_.error == 0 && result_.bytes == 0) result_.error = end_of_stream;
  }
  const bool nothing_left =
      result_.error == EAGAIN || (handle_.tls() == nullptr && result_.error == 0 && result_.bytes < buffer_.size());
  if (nothing_left) handle_.readable_ = handle_.hung_up_;  // the next byte raises a new event
  return result_.error != EAGAIN;
}

bool WriteAll::attempt() {
  while (!pieces_[0].empty() || !pieces_[1].empty()) {
    const IoResult sent = handle_.tls() == nullptr ? send_both(handle_.descriptor(), pieces_)
                                                   : handle_.tls()->send(pieces_[0].empty() ? pieces_[1] : pieces_[0]);
    if (sent.error == EAGAIN) return false;
    result_ = {sent.error, result_.bytes + sent.bytes};
    if (sent.error != 0) return true;
    const std::size_t of_first = std::min(sent.bytes, pieces_[0].size());
    pieces_[0].remove_prefix(of_first);
    pieces_[1].remove_prefix(sent.bytes - of_first);
  }
  return true;
}

bool ShakeHands::attempt() {
  result_.error = handle_.tls()->shake_hands();
  return result_.error != EAGAIN;
}

bool AcceptNext::attempt() {
  do socket = FileDescriptor(::accept4(handle_.descriptor(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
  while (!socket.is_open() && errno == ECONNABORTED);  // that client was gone before its turn
  result_.error = socket.is_open() ? 0 : errno;
  return result_.error != EAGAIN;
}

bool Connected::attempt() {
  socklen_t size = sizeof result_.error;
  if (::getsockopt(handle_.descriptor(), SOL_SOCKET, SO_ERROR, &result_.error, &size) != 0) result_.error = errno;
  sockaddr_storage peer{};
  size = sizeof peer;
  return result_.error != 0 || ::getpeername(handle_.descriptor(), reinterpret_cast<sockaddr*>(&peer), &size) == 0;
}

}  // namespace armazem::io
