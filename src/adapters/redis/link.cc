#include "adapters/redis/link.h"

#include <cstring>
#include <utility>

#include "adapters/redis/server_info.h"

namespace armazem::redis {

// ---- protocol

RedisReplyParser::RedisReplyParser() {
  ARMAZEM_ASSERT(reader_ != nullptr);
  // No command of ours is answered by an array, and a wrong length could take all memory.
  static redisReplyObjectFunctions without_arrays = [this] {
    redisReplyObjectFunctions functions = *reader_->fn;
    functions.createArray = [](const redisReadTask*, auto) -> void* { return nullptr; };
    return functions;
  }();
  reader_->fn = &without_arrays;
}

std::optional<RedisReply> RedisReplyParser::next() {
  void* reply = nullptr;
  ::redisReaderGetReply(reader_.get(), &reply);
  if (reply == nullptr) return std::nullopt;
  return RedisReply(static_cast<redisReply*>(reply));
}

std::string RedisReplyParser::error() const {
  if (reader_->err != 0) return std::string("protocol error: ") + reader_->errstr;
  if (reader_->len - reader_->pos <= reply_bytes_max) return "";
  return "protocol error: a reply above " + std::to_string(reply_bytes_max) + " bytes";
}

void append_command(std::string& out, std::span<const std::string_view> arguments) {
  out.append("*").append(std::to_string(arguments.size())).append("\r\n");
  for (const std::string_view argument : arguments) {
    out.append("$").append(std::to_string(argument.size())).append("\r\n").append(argument).append("\r\n");
  }
}

// ---- requests

namespace {

constexpr std::size_t read_bytes = std::size_t{64} << 10;
constexpr std::size_t unsent_bytes_max = std::size_t{16} << 20;
constexpr std::chrono::milliseconds pause_min{5};
constexpr std::chrono::milliseconds pause_max{1'000};
constexpr std::chrono::milliseconds ping_after{1'000};  // without a reply
constexpr std::string_view ping_command[] = {"PING"};

std::string reason(int error) {
  return error == io::end_of_stream ? "the node closed the connection" : std::string(std::strerror(error));
}

// A server that does not know AUTH repeats its arguments, or their beginning.
std::string without_login(std::string_view refusal, const std::string& password) {
  std::string text(refusal.substr(0, refusal.find(", with args beginning with")));
  for (auto at = text.find(password); !password.empty() && at != text.npos; at = text.find(password, at + 3)) {
    text.replace(at, password.size(), "***");
  }
  return text;
}

}  // namespace

RedisLink::RedisLink(LinkContext& context, io::HostPort node)
    : context_(context),
      node_(std::move(node)),
      breaker_(context.options.breaker_open),
      last_used_(MonotonicClock::now()),
      last_reply_(last_used_) {
  context_.scope.spawn(run());
}

RedisLink::~RedisLink() { ARMAZEM_ASSERT(ended() && waiting_.empty()); }

std::optional<Error> RedisLink::refusal(RequestKind kind) {
  std::string why;
  // Requests wait for the very first attempt to connect, never for a later one.
  const bool waits = state_ == LinkState::connecting && first_attempt_;
  if (retired_) {
    why = "no longer used";
  } else if (breaker_.open() && kind != RequestKind::probe) {
    why = "no requests for a moment, because it keeps failing: " + problem_;
  } else if (state_ != LinkState::up && !waits) {
    why = problem_;
  } else if (waiting_.size() >= context_.options.waiting_max || unsent_.size() >= unsent_bytes_max) {
    context_.failures[LinkContext::overloaded].add();
    return Error{ErrorCode::overloaded, "redis " + node_.text() + ": too many requests wait"};
  } else {
    return std::nullopt;
  }
  context_.failures[LinkContext::at_once].add();
  return unavailable(why);
}

Task<Result<RedisReply>> RedisLink::ask(std::span<const std::string_view> arguments, Deadline deadline,
                                        RequestKind kind) {
  if (auto refused = refusal(kind)) co_return fail(std::move(*refused));
  last_used_ = MonotonicClock::now();
  const MonotonicTime timeout = last_used_ + context_.options.command_timeout;
  OneShot<Result<RedisReply>> reply;
  append_command(unsent_, arguments);
  waiting_.push_back({&reply, timeout, deadline});
  wake_.signal();
  co_return co_await reply.value();
}

// Hands out what has arrived. Returns why the connection cannot go on; empty: it can.
std::string RedisLink::deliver_replies() {
  Wakeups woken;
  while (auto reply = parser_->next()) {
    if (waiting_.empty()) return "protocol error: a reply without a request";
    if (auto* const caller = waiting_.front().reply) caller->deliver(std::move(*reply), woken);
    waiting_.pop_front();
  }
  return parser_->error();
}

void RedisLink::expire_requests(MonotonicTime now) {
  if (waiting_.empty()) return;
  // Large replies may take longer than the timeout, but something arrives all the time.
  const bool silent = last_reply_ + context_.options.command_timeout <= now;
  if (state_ == LinkState::up && silent && waiting_.front().timeout <= now) {
    context_.failures[LinkContext::timed_out].add();
    break_off("no answer within " + std::to_string(context_.options.command_timeout.count()) + " ms");
    return;
  }
  Wakeups woken;
  for (Waiting& waiting : waiting_) {
    if (waiting.reply == nullptr) continue;
    const bool timed_out = waiting.timeout <= now;
    if (!timed_out && !waiting.deadline.expired(now)) continue;
    Error error = unavailable(!timed_out                ? "no answer before the deadline"
                              : state_ == LinkState::up ? "no answer in time"
                                                        : "still connecting");
    if (!timed_out) error.code = ErrorCode::deadline_exceeded;
    std::exchange(waiting.reply, nullptr)->deliver(fail(std::move(error)), woken);
  }
}

// ---- the connection

Task<void> RedisLink::run() {
  while (!retired_) {
    state_ = LinkState::connecting;
    ++attempts_;
    connect_by_ = MonotonicClock::now() + context_.options.connect_timeout;
    Result<void> connected = co_await connect();
    if (connected) connected = co_await log_in();
    if (!connected) break_off(connected.error().message);
    const bool usable = state_ == LinkState::connecting;  // else it broke off meanwhile
    context_.connects[usable].add();
    if (usable) co_await serve();
    first_attempt_ = false;
    handle_.reset();
    unsent_.clear();
    pause_until_ = MonotonicClock::now() + backoff(pause_min, pause_max, attempts_, context_.random);
    while (!retired_ && MonotonicClock::now() < pause_until_) co_await wake_.wait();
  }
  state_ = LinkState::ended;
}

Task<Result<void>> RedisLink::connect() {
  parser_ = std::make_unique<RedisReplyParser>();
  const auto addresses = co_await context_.resolver.resolve(node_);
  if (!addresses) co_return fail(addresses.error());
  if (state_ == LinkState::down) co_return fail(ErrorCode::unavailable, problem_);
  auto socket = io::begin_connect((*addresses)[static_cast<std::size_t>(attempts_ - 1) % addresses->size()]);
  if (!socket) co_return fail(std::move(socket.error()));
  handle_ = std::make_unique<io::IoHandle>(std::move(*socket), context_.loop);
  io::Connected connected(*handle_);
  if (const int error = co_await connected; error != 0) co_return fail(ErrorCode::unavailable, reason(error));
  if (context_.tls == nullptr) co_return Result<void>();
  auto session = context_.tls->session_with(node_.host);
  if (!session) co_return fail(std::move(session.error()));
  handle_->secure(std::move(*session));
  io::ShakeHands shake(*handle_);
  const int error = co_await shake;
  if (error == 0) co_return Result<void>();
  const std::string& problem = handle_->tls()->problem();
  co_return fail(ErrorCode::unavailable, "TLS: " + (problem.empty() ? reason(error) : problem));
}

// AUTH, always a PING, and INFO: the kernel accepts connections even for a process that is stopped. Requests may already
// be waiting in `unsent_`: these go first.
Task<Result<void>> RedisLink::log_in() {
  const RedisOptions& options = context_.options;
  std::string commands;
  if (!options.password.empty()) {
    std::vector<std::string_view> auth = {"AUTH", options.user, options.password};
    if (options.user.empty()) auth.erase(auth.begin() + 1);
    append_command(commands, auth);
  }
  append_command(commands, ping_command);
  constexpr std::string_view info_command[] = {"INFO", "server"};
  append_command(commands, info_command);
  io::WriteAll write(*handle_, commands, {});
  const io::IoResult sent = co_await write;
  if (sent.error != 0) co_return fail(ErrorCode::unavailable, reason(sent.error));
  buffer_.resize(read_bytes);
  for (int missing = options.password.empty() ? 1 : 2; missing > 0; --missing) {
    const Result<RedisReply> reply = co_await next_reply();
    if (!reply) co_return fail(reply.error());
    if (reply->type() == REDIS_REPLY_ERROR) {
      co_return fail(ErrorCode::unavailable, "log-in refused: " + without_login(reply->text(), options.password));
    }
  }
  const Result<RedisReply> info = co_await next_reply();
  if (!info) co_return fail(info.error());
  run_id_ = info->type() == REDIS_REPLY_STRING ? run_id_of(info->text()) : "";
  ++context_.log_ins;
  co_return Result<void>();
}

// Only for the log-in, while nothing else reads.
Task<Result<RedisReply>> RedisLink::next_reply() {
  while (true) {
    if (auto reply = parser_->next()) co_return std::move(*reply);
    if (!parser_->error().empty()) co_return fail(ErrorCode::unavailable, parser_->error());
    io::ReadSome read(*handle_, buffer_);
    const io::IoResult got = co_await read;
    if (got.error != 0) co_return fail(ErrorCode::unavailable, reason(got.error));
    parser_->feed({buffer_.data(), got.bytes});
  }
}

Task<void> RedisLink::serve() {
  state_ = LinkState::up;
  attempts_ = 0;
  last_reply_ = MonotonicClock::now();
  for (Waiting& waiting : waiting_) waiting.timeout = last_reply_ + context_.options.command_timeout;
  if (!breaker_.open()) problem_.clear();
  context_.connections.add();
  TaskScope scope(context_.loop);
  scope.spawn(receive());
  scope.spawn(send());
  co_await scope.join();
  context_.connections.subtract();
}

Task<void> RedisLink::send() {
  std::string sending;
  while (state_ == LinkState::up) {
    if (unsent_.empty()) {
      co_await wake_.wait();
      continue;
    }
    sending.clear();
    sending.swap(unsent_);
    io::WriteAll write(*handle_, sending, {});
    const io::IoResult sent = co_await write;
    if (sent.error != 0) break_off(reason(sent.error));
  }
}

Task<void> RedisLink::receive() {
  while (state_ == LinkState::up) {
    io::ReadSome read(*handle_, buffer_);
    const io::IoResult got = co_await read;
    if (got.error != 0) {
      break_off(reason(got.error));
      break;
    }
    last_reply_ = MonotonicClock::now();
    parser_->feed({buffer_.data(), got.bytes});
    if (std::string why = deliver_replies(); !why.empty()) {
      context_.failures[LinkContext::protocol_error].add();
      break_off(std::move(why));
    }
  }
}

void RedisLink::break_off(std::string why) {
  if (state_ == LinkState::down) return;
  state_ = LinkState::down;
  problem_ = std::move(why);
  if (!retired_) note_failure();
  Wakeups woken;
  for (const Waiting& waiting : waiting_) {
    if (waiting.reply != nullptr) waiting.reply->deliver(fail(unavailable(problem_)), woken);
  }
  waiting_.clear();
  if (handle_) handle_->cancel();
  wake_.signal(woken);
}

// ---- health

void RedisLink::refused(const std::string& why) {
  context_.failures[LinkContext::refused_by_node].add();
  problem_ = why;
  note_failure();
}

void RedisLink::tick(MonotonicTime now) {
  expire_requests(now);
  if (state_ == LinkState::connecting && now >= connect_by_) {
    break_off("not connected within " + std::to_string(context_.options.connect_timeout.count()) + " ms");
  }
  if (state_ == LinkState::down && now >= pause_until_) wake_.signal();
  if (state_ != LinkState::up || pinging_ || retired_) return;
  if (breaker_.take_probe(now) || (!breaker_.open() && waiting_.empty() && now - last_reply_ >= ping_after)) {
    pinging_ = true;
    context_.scope.spawn(ping());
  }
}

Task<void> RedisLink::ping() {
  const Result<RedisReply> reply = co_await ask(ping_command, Deadline::none(), RequestKind::probe);
  pinging_ = false;
  if (reply && reply->type() == REDIS_REPLY_STATUS) {
    breaker_.probe_succeeded();
    problem_.clear();
    co_return;
  }
  // A connection that broke off has been counted there.
  if (reply) problem_ = reply->text();
  if (reply || breaker_.probing()) note_failure();
}

void RedisLink::retire() {
  if (retired_) return;
  retired_ = true;
  break_off("no longer used");
  wake_.signal();
}

}  // namespace armazem::redis
