// Connections to the nodes of a Redis Cluster, and the protocol that is spoken on them: RESP2, read by hiredis.
//
// Thread rule: the loop's own thread.
#pragma once

#include <hiredis/hiredis.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <random>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "adapters/redis/redis_cache.h"
#include "async/event.h"
#include "async/scope.h"
#include "core/metrics.h"
#include "core/time.h"
#include "io/io_handle.h"
#include "io/tls.h"

namespace armazem::redis {

// A node's answer, read by hiredis.
class RedisReply {
 public:
  explicit RedisReply(redisReply* owned) noexcept : reply_(owned, &::freeReplyObject) {}

  [[nodiscard]] int type() const noexcept { return reply_->type; }  // REDIS_REPLY_…
  [[nodiscard]] long long integer() const noexcept { return reply_->integer; }
  // Of a string, a status or an error.
  [[nodiscard]] std::string_view text() const noexcept { return {reply_->str, reply_->len}; }

 private:
  std::unique_ptr<redisReply, decltype(&::freeReplyObject)> reply_;
};

inline constexpr std::size_t reply_bytes_max = (std::size_t{64} << 20) + (std::size_t{64} << 10);

class RedisReplyParser {
 public:
  RedisReplyParser();
  void feed(std::string_view bytes) { ::redisReaderFeed(reader_.get(), bytes.data(), bytes.size()); }
  // The next whole reply. nullopt: more bytes are needed, or there is an error.
  [[nodiscard]] std::optional<RedisReply> next();
  // Empty: none. After an error there are no more replies.
  [[nodiscard]] std::string error() const;

 private:
  const std::unique_ptr<redisReader, decltype(&::redisReaderFree)> reader_{::redisReaderCreate(), &::redisReaderFree};
};

// Appends one command to `out`.
void append_command(std::string& out, std::span<const std::string_view> arguments);

// Stops requests to a node that keeps failing. While it is open, requests fail at once; later a ping in the background
// finds out whether the node is healthy again. No user's request is spent on that.
inline constexpr int breaker_failures_max = 5;  // in a row

class Breaker {
 public:
  explicit Breaker(std::chrono::milliseconds open_time) noexcept : open_time_(open_time) {}

  [[nodiscard]] bool open() const noexcept { return failures_ >= breaker_failures_max; }
  [[nodiscard]] bool probing() const noexcept { return probing_; }

  // True once after the open time: the caller sends the ping.
  bool take_probe(MonotonicTime now) noexcept {
    if (!open() || probing_ || now < open_until_) return false;
    probing_ = true;
    return true;
  }
  void probe_succeeded() noexcept {
    probing_ = false;
    failures_ = 0;
  }
  // A request that was sent before the breaker opened does not close it.
  void request_succeeded() noexcept {
    if (!open()) failures_ = 0;
  }
  // True when this failure opened the breaker.
  template <class Random>
  bool failed(MonotonicTime now, Random& random) {
    if (open() ? !probing_ : ++failures_ < breaker_failures_max) return false;
    probing_ = false;
    open_until_ = now + backoff(open_time_, open_time_, 0, random);
    return true;
  }

 private:
  const std::chrono::milliseconds open_time_;
  int failures_ = 0;  // in a row, up to the bound
  bool probing_ = false;
  MonotonicTime open_until_{};
};

// What the links of one loop share. It outlives them.
struct LinkContext {
  io::IoLoop& loop;
  const RedisOptions& options;
  io::Resolver& resolver;
  const io::TlsContext* tls;  // nullptr without TLS
  std::mt19937_64 random{std::random_device{}()};
  TaskScope scope{loop};
  std::uint64_t log_ins = 0;  // Each may have changed the `run_id` of a link.

  enum CommandFailure : std::uint8_t { refused_by_node, timed_out, protocol_error, overloaded, at_once };
  Counters<5> failures{"armazem_redis_failures_total",
                       "Commands that failed.",
                       "kind",
                       {"refused-by-node", "timeout", "protocol", "overloaded", "at-once"}};
  Counters<2> connects{"armazem_redis_connects_total", "Connections begun.", "result", {"failed", "connected"}};
  Gauge connections{"armazem_redis_connections", "Connections that are open."};
  Counter breaker_openings{"armazem_redis_breaker_openings_total", "Times that requests to a node were stopped."};
};

enum class RequestKind : std::uint8_t {
  normal,
  probe,   // also while the breaker is open
};

// One loop's connection to one node. Reconnects with growing pauses, until it is retired.
//
// All requests of one turn of the loop go out in one send, and the replies come back in the same order. A late or
// malformed reply makes that order doubtful, so then the connection is closed and all requests on it fail.
class RedisLink {
 public:
  RedisLink(LinkContext& context, io::HostPort node);
  ~RedisLink();

  // An error reply is a reply. Errors: unavailable (not connected, breaker open, connection lost or silent),
  // overloaded, deadline_exceeded. The arguments must live until the task first suspends.
  Task<Result<RedisReply>> ask(std::span<const std::string_view> arguments, Deadline deadline, RequestKind kind);
  // Reports a reply like LOADING: the node is connected, but of no use.
  void refused(const std::string& why);
  void succeeded() noexcept { breaker_.request_succeeded(); }

  [[nodiscard]] const io::HostPort& node() const noexcept { return node_; }
  [[nodiscard]] bool healthy() const noexcept { return state_ == LinkState::up && !breaker_.open(); }
  [[nodiscard]] bool breaker_open() const noexcept { return breaker_.open(); }
  // Why it is not healthy, for people.
  [[nodiscard]] const std::string& problem() const noexcept { return problem_; }
  // It names the node's process, which may have loaded old entries at its start. It is nullopt before the first
  // connection, and empty if the user may not send INFO.
  [[nodiscard]] const std::optional<std::string>& run_id() const noexcept { return run_id_; }
  [[nodiscard]] MonotonicTime last_used() const noexcept { return last_used_; }

  // To be called a few dozen times per second: timeouts, the end of a pause, pings.
  void tick(MonotonicTime now);

  // Fails all requests, from now on; `ended` becomes true soon after.
  void retire();
  [[nodiscard]] bool ended() const noexcept { return state_ == LinkState::ended; }

 private:
  enum class LinkState : std::uint8_t { connecting, up, down, ended };
  struct Waiting {
    OneShot<Result<RedisReply>>* reply;  // nullptr: no caller waits any more, and the reply is dropped
    MonotonicTime timeout;
    Deadline deadline;
  };

  [[nodiscard]] std::optional<Error> refusal(RequestKind kind);
  [[nodiscard]] Error unavailable(const std::string& why) const {
    return {ErrorCode::unavailable, "redis " + node_.text() + ": " + why};
  }

  Task<void> run();
  Task<Result<void>> connect();
  Task<Result<void>> log_in();
  Task<Result<RedisReply>> next_reply();
  Task<void> serve();
  Task<void> send();
  Task<void> receive();
  Task<void> ping();

  std::string deliver_replies();
  void expire_requests(MonotonicTime now);
  void break_off(std::string why);
  void note_failure() {
    if (breaker_.failed(MonotonicClock::now(), context_.random)) context_.breaker_openings.add();
  }

  LinkContext& context_;
  const io::HostPort node_;
  Breaker breaker_;
  LinkState state_ = LinkState::connecting;
  bool retired_ = false;
  bool first_attempt_ = true;
  std::string problem_ = "not yet connected";
  int attempts_ = 0;  // to connect, since the last connection
  std::optional<std::string> run_id_;

  std::unique_ptr<io::IoHandle> handle_;
  std::unique_ptr<RedisReplyParser> parser_;
  std::vector<char> buffer_;
  MonotonicTime connect_by_{};
  MonotonicTime pause_until_{};
  Event wake_;  // of the sender, for work; in a pause, for its end

  std::string unsent_;
  std::deque<Waiting> waiting_;  // in the order of the replies to come
  MonotonicTime last_used_;
  MonotonicTime last_reply_;
  bool pinging_ = false;
};

}  // namespace armazem::redis
