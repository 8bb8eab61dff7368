// One connection to a Redis port on 127.0.0.1, blocking, with a deadline per command. It never repeats a command.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "faults/blocking_socket.h"

namespace armazem::faults {

// Of RESP2, without arrays.
struct RedisAnswer {
  enum class Kind : std::uint8_t { not_sent, none_came, status, error, number, bytes, null };
  Kind kind = Kind::not_sent;
  std::string text;

  [[nodiscard]] bool had_no_effect() const {
    const bool is_refusal = text.starts_with("TRYAGAIN") || text.starts_with("LOADING");
    return kind == Kind::not_sent || (kind == Kind::error && is_refusal);
  }
};

class RedisConnection {
 public:
  RedisConnection(std::uint16_t port, std::chrono::milliseconds timeout) : socket_(port), timeout_(timeout) {}

  RedisAnswer ask(const std::vector<std::string>& words);

 private:
  bool greet();
  RedisAnswer exchange(const std::vector<std::string>& words);
  RedisAnswer receive();

  BlockingSocket socket_;
  std::chrono::milliseconds timeout_;
};

}  // namespace armazem::faults
