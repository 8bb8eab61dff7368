#include "cli/export/blocking_redis.h"

#include <utility>

namespace armazem::cli {

BlockingRedis::BlockingRedis(const ClientSession& session, RedisAddress address)
    : sweeper_(session.time),
      session_{session.options, session.time, loops_[0], sweeper_, session.endpoint, {}},
      connection_(std::make_unique<RedisConnection>(session_, std::move(address))) {
  sweeping_.start(loops_[0], sweeper_.run());
  io::run_to_end(loops_[0], connection_->open());
}

BlockingRedis::~BlockingRedis() { io::run_to_end(loops_[0], close()); }

Task<void> BlockingRedis::close() {
  connection_.reset();
  sweeper_.finish();
  co_return;
}

void BlockingRedis::ask(const std::vector<std::string_view>& command) {
  connection_->ask_words(command);
  for (const std::string_view word : command) bytes_ += word.size();
  ++commands_;
}

bool BlockingRedis::is_full() const noexcept {
  constexpr std::size_t commands_max = 1000;
  constexpr std::size_t bytes_max = std::size_t{256} << 10;
  return commands_ >= commands_max || bytes_ >= bytes_max;
}

std::vector<RedisAnswer> BlockingRedis::exchange() {
  std::vector<RedisAnswer> answers(std::exchange(commands_, 0));
  bytes_ = 0;
  io::run_to_end(loops_[0], receive(answers));
  return answers;
}

Task<void> BlockingRedis::receive(std::vector<RedisAnswer>& answers) {
  for (RedisAnswer& answer : answers) {
    answer = co_await connection_->answer();
    if (failure()) answer.error = "no answer";
  }
}

}  // namespace armazem::cli
