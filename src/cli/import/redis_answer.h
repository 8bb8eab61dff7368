// Answers of a Redis server (RESP2), read as they arrive. hiredis would hold each of them whole, and a value of Redis
// may have gigabytes; this drops what is over a limit.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/result.h"

namespace armazem::cli {

struct RedisAnswer {
  std::optional<std::string> error;
  std::optional<std::int64_t> number;
  std::vector<std::string> strings;  // of nested arrays, too, in their order; none of a null
  bool too_large = false;            // then it has no strings
};

// Of one answer.
class RedisAnswerParser {
 public:
  enum class Form : std::uint8_t {
    strings,
    outline,  // Numbers and the lengths of arrays become strings, too. A null becomes "-1".
  };
  // Each string counts one byte more than it has.
  explicit RedisAnswerParser(std::size_t bytes_max, Form form = Form::strings) noexcept
      : room_(bytes_max), form_(form) {}

  // Takes what belongs to the answer off the front. internal: it is not RESP2.
  Result<void> feed(std::string_view& bytes);
  [[nodiscard]] bool is_complete() const noexcept { return missing_ == 0 && string_left_ == 0; }
  [[nodiscard]] RedisAnswer& answer() noexcept { return answer_; }

 private:
  Result<void> take_line(std::string_view line);
  Result<void> take_string_bytes(std::string_view& bytes);
  void add_string(std::string_view text);
  void begin_string(std::uint64_t size);

  RedisAnswer answer_;
  std::size_t room_;
  Form form_;
  std::uint64_t missing_ = 1;      // elements that have not begun
  std::uint64_t string_left_ = 0;  // with its CRLF
  std::string line_;
};

}  // namespace armazem::cli
