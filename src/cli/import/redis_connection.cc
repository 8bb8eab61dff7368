#include "cli/import/redis_connection.h"

#include <cerrno>
#include <system_error>
#include <utility>

#include "core/text.h"

namespace armazem::cli {
namespace {

constexpr std::size_t redis_read_bytes = std::size_t{64} << 10;
constexpr std::size_t redis_error_shown_bytes_max = 300;

}  // namespace

RedisConnection::RedisConnection(ClientSession& session, RedisAddress address)
    : session_(session), address_(std::move(address)), buffer_(redis_read_bytes, '\0') {
  session_.sweeper.add(*this);
}

RedisConnection::~RedisConnection() { session_.sweeper.remove(*this); }

void RedisConnection::sweep(MonotonicTime now) {
  if (socket_ && now >= deadline_) socket_->cancel();
}

void RedisConnection::begin_wait() { deadline_ = session_.time.now() + session_.options.timeout; }

void RedisConnection::give_up(int exit_code, const std::string& why) {
  if (!failure_) failure_ = Failure{exit_code, address_.text() + ": " + printable(why)};
}

void RedisConnection::give_up_for(const std::string& error_of_redis) {
  const std::string_view code = std::string_view(error_of_redis).substr(0, error_of_redis.find(' '));
  std::string why = "it says: " + std::string(utf8_prefix(error_of_redis, redis_error_shown_bytes_max));
  if (code == "NOAUTH")
    why = "it needs a password; give it with " + address_.flag + "-password-file or in REDISCLI_AUTH";
  if (code == "MOVED" || code == "ASK") why = "it is a replica of a Redis Cluster, or its slots are moving; " + why;
  const bool passes = code == "LOADING" || code == "BUSY" || code == "MASTERDOWN" || code == "CLUSTERDOWN";
  give_up(passes ? client_exit::unavailable : client_exit::refused, why);
}

void RedisConnection::lost(const std::string& what, int error) {
  std::string why = error == ECANCELED           ? "no answer in time (--timeout)"
                    : error == io::end_of_stream ? "it closed the connection"
                                                 : std::generic_category().message(error);
  if (socket_ && !has_answered_) why += address_.tls ? ". Without TLS, use redis://" : ". For TLS, use rediss://";
  give_up(client_exit::unavailable, what + ": " + why);
}

Task<void> RedisConnection::open() {
  co_await connect();
  if (!failure_ && address_.tls) co_await shake_hands();
  if (!failure_ && !address_.password.empty()) co_await sign_in();
}

Task<void> RedisConnection::connect() {
  io::Resolver resolver;
  const auto addresses = co_await resolver.resolve(address_.host);
  if (!addresses) co_return give_up(client_exit::unavailable, addresses.error().message);
  int error = EADDRNOTAVAIL;
  for (const io::SocketAddress& address : *addresses) {
    Result<io::FileDescriptor> begun = io::begin_connect(address);
    if (!begun) continue;
    begin_wait();
    io::Connected connected(socket_.emplace(std::move(*begun), session_.loop));
    error = co_await connected;
    if (error == 0) co_return;
    socket_.reset();
  }
  lost("cannot connect", error);
}

Task<void> RedisConnection::shake_hands() {
  auto tls = address_.tls->session_with(address_.host.host);
  if (!tls) co_return give_up(client_exit::unavailable, tls.error().message);
  if (!socket_) co_return;
  io::IoHandle& socket = *socket_;
  socket.secure(std::move(*tls));
  io::ShakeHands shake(socket);
  const int error = co_await shake;
  if (error == EPROTO) {
    const std::string advice = "; " + address_.flag + "-ca-file names the authorities to trust";
    give_up(client_exit::unavailable, "no TLS: " + socket.tls()->problem() + advice);
  } else if (error != 0) {
    lost("no TLS", error);
  }
}

// The server's error is not shown: if it does not know AUTH, it repeats the arguments.
Task<void> RedisConnection::sign_in() {
  if (address_.user.empty()) {
    ask({"AUTH", address_.password});
  } else {
    ask({"AUTH", address_.user, address_.password});
  }
  const RedisAnswer said = co_await answer();
  if (!said.error) co_return;
  give_up(client_exit::refused, said.error->starts_with("WRONGPASS")
                                    ? "the user or the password is wrong"
                                    : "it refuses to sign in; perhaps it has no password, or no users");
}

void RedisConnection::ask_words(std::span<const std::string_view> command) {
  unsent_.append("*").append(std::to_string(command.size())).append("\r\n");
  for (const std::string_view word : command) {
    unsent_.append("$").append(std::to_string(word.size())).append("\r\n").append(word).append("\r\n");
  }
}

Task<RedisAnswer> RedisConnection::answer(std::size_t bytes_max, RedisAnswerParser::Form form) {
  if (failure_ || !socket_) co_return RedisAnswer();
  io::IoHandle& socket = *socket_;
  begin_wait();
  if (!unsent_.empty()) {
    io::WriteAll write(socket, unsent_, {});
    const io::IoResult sent = co_await write;
    if (sent.error != 0) lost("cannot send", sent.error);
    unsent_.clear();
  }
  RedisAnswerParser parser(bytes_max, form);
  while (!failure_) {
    if (const Result<void> fed = parser.feed(unread_); !fed) {
      give_up(client_exit::refused, fed.error().message);
    } else if (parser.is_complete()) {
      has_answered_ = true;
      co_return std::move(parser.answer());
    } else if (session_.time.now() >= deadline_) {  // a read that never has to wait is never cancelled
      lost("cannot read", ECANCELED);
    } else {
      io::ReadSome read(socket, buffer_);
      const io::IoResult received = co_await read;
      if (received.error != 0) lost("cannot read", received.error);
      unread_ = std::string_view(buffer_).substr(0, received.bytes);
    }
  }
  co_return RedisAnswer();
}

std::uint64_t RedisConnection::time_before(std::uint64_t age_ms) const {
  const std::uint64_t now_ms = session_.time.wall_ms();
  return now_ms > age_ms ? now_ms - age_ms : 0;
}

Task<RedisAnswer> RedisConnection::needed_answer(std::size_t bytes_max) {
  RedisAnswer said = co_await answer(bytes_max);
  if (said.error && !said.error->starts_with("WRONGTYPE")) give_up_for(*said.error);
  co_return said;
}

}  // namespace armazem::cli
