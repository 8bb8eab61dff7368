// A connection to Redis whose calls block. It has its own loop, so it works inside the sink of an HTTP answer. A slow
// Redis then slows down the list, and nothing piles up in memory.
//
// Thread rule: one thread at a time.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>
#include <vector>

#include "async/scope.h"
#include "cli/import/redis_connection.h"
#include "io/io_loop.h"

namespace armazem::cli {

class BlockingRedis {
 public:
  // Connects and signs in. `session` must outlive this.
  BlockingRedis(const ClientSession& session, RedisAddress address);
  BlockingRedis(const BlockingRedis&) = delete;
  BlockingRedis& operator=(const BlockingRedis&) = delete;
  ~BlockingRedis();

  void ask(const std::vector<std::string_view>& command);
  // Sends the commands. If the connection fails, the missing answers are errors.
  std::vector<RedisAnswer> exchange();
  // Returns whether enough commands have been gathered for one exchange.
  [[nodiscard]] bool is_full() const noexcept;
  [[nodiscard]] const std::optional<Failure>& failure() const noexcept { return connection_->failure(); }
  void give_up(const std::string& why) { connection_->give_up(client_exit::refused, why); }
  void give_up_for(const std::string& error_of_redis) { connection_->give_up_for(error_of_redis); }

 private:
  Task<void> receive(std::vector<RedisAnswer>& answers);
  Task<void> close();

  io::LoopGroup loops_{"redis", 1};
  Sweeper sweeper_;
  ClientSession session_;
  std::unique_ptr<RedisConnection> connection_;
  std::size_t commands_ = 0;
  std::size_t bytes_ = 0;
  BackgroundTasks sweeping_;
};

}  // namespace armazem::cli
