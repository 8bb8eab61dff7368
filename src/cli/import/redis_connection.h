// One connection to the Redis server of an import or export. Commands are gathered, and sent when an answer is wanted.
//
// Thread rule: the session's loop. One call at a time.
#pragma once

#include <cstddef>
#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "cli/client.h"
#include "cli/import/redis_address.h"
#include "cli/import/redis_answer.h"
#include "io/io_handle.h"

namespace armazem::cli {

class RedisConnection final : private Sweepable {
 public:
  static constexpr std::size_t small_answer_bytes_max = std::size_t{1} << 20;

  RedisConnection(ClientSession& session, RedisAddress address);
  RedisConnection(const RedisConnection&) = delete;
  RedisConnection& operator=(const RedisConnection&) = delete;
  ~RedisConnection();

  // Connects and signs in.
  Task<void> open();
  void ask_words(std::span<const std::string_view> command);
  void ask(std::initializer_list<std::string_view> command) { ask_words(command); }
  // The next one, within --timeout. After a failure it is empty.
  Task<RedisAnswer> answer(std::size_t bytes_max = small_answer_bytes_max,
                           RedisAnswerParser::Form form = RedisAnswerParser::Form::strings);
  // The same, but an error is a failure, unless it says that a key has another type by now.
  Task<RedisAnswer> needed_answer(std::size_t bytes_max = small_answer_bytes_max);

  // The first failure stays, and ends all traffic.
  void give_up(int exit_code, const std::string& why);
  void give_up_for(const std::string& error_of_redis);
  [[nodiscard]] const std::optional<Failure>& failure() const noexcept { return failure_; }
  [[nodiscard]] const RedisAddress& address() const noexcept { return address_; }
  // Turns an age that Redis has told into Unix milliseconds. So the clocks need not agree.
  [[nodiscard]] std::uint64_t time_before(std::uint64_t age_ms) const;

 private:
  void sweep(MonotonicTime now) override;
  void begin_wait();
  Task<void> connect();
  Task<void> shake_hands();
  Task<void> sign_in();
  void lost(const std::string& what, int error);

  ClientSession& session_;
  const RedisAddress address_;
  std::optional<io::IoHandle> socket_;
  std::optional<Failure> failure_;
  std::string unsent_;
  std::string buffer_;
  std::string_view unread_;  // of the buffer
  MonotonicTime deadline_ = MonotonicTime::max();
  bool has_answered_ = false;
};

}  // namespace armazem::cli
