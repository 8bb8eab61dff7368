#include "faults/redis_connection.h"

#include <charconv>

namespace armazem::faults {

RedisAnswer RedisConnection::ask(const std::vector<std::string>& words) {
  // A proxy accepts connections even if it has no server. Without the PING, each write would then be unknown.
  if (!socket_.is_open() && (!socket_.connect() || !greet())) {
    socket_.close();
    return {};
  }
  return exchange(words);
}

bool RedisConnection::greet() {
  return api_key().empty() ? exchange({"PING"}).text == "PONG" : exchange({"AUTH", api_key()}).text == "OK";
}

RedisAnswer RedisConnection::exchange(const std::vector<std::string>& words) {
  std::string request = "*";
  request.append(std::to_string(words.size())).append("\r\n");
  for (const std::string& word : words) {
    request.append("$").append(std::to_string(word.size())).append("\r\n").append(word).append("\r\n");
  }
  RedisAnswer answer = socket_.send(request) ? receive() : RedisAnswer{RedisAnswer::Kind::none_came, ""};
  if (answer.kind == RedisAnswer::Kind::none_came) socket_.close();
  return answer;
}

RedisAnswer RedisConnection::receive() {
  using Kind = RedisAnswer::Kind;
  const auto deadline = std::chrono::steady_clock::now() + timeout_;
  std::string bytes;
  while (!bytes.contains("\r\n")) {
    if (!socket_.receive_some(bytes, deadline)) return {Kind::none_came, ""};
  }
  const std::size_t end = bytes.find("\r\n");
  const std::string line = bytes.substr(1, end - 1);
  switch (bytes.front()) {
    case '+': return {Kind::status, line};
    case '-': return {Kind::error, line};
    case ':': return {Kind::number, line};
    case '$': break;
    default: return {Kind::none_came, ""};
  }
  if (line == "-1") return {Kind::null, ""};
  std::size_t length = 0;
  if (std::from_chars(line.data(), line.data() + line.size(), length).ec != std::errc()) return {Kind::none_came, ""};
  while (bytes.size() < end + 2 + length + 2) {
    if (!socket_.receive_some(bytes, deadline)) return {Kind::none_came, ""};
  }
  return {Kind::bytes, bytes.substr(end + 2, length)};
}

}  // namespace armazem::faults
