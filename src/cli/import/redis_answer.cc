#include "cli/import/redis_answer.h"

#include <algorithm>
#include <charconv>

namespace armazem::cli {
namespace {

constexpr std::string_view resp_line_end = "\r\n";
constexpr std::size_t resp_line_bytes_max = std::size_t{64} << 10;
constexpr std::int64_t resp_length_max = std::int64_t{1} << 40;  // sums of lengths cannot overflow

std::unexpected<Error> not_redis() { return fail(ErrorCode::internal, "the answer does not come from Redis"); }

}  // namespace

Result<void> RedisAnswerParser::feed(std::string_view& bytes) {
  while (!bytes.empty() && !is_complete()) {
    if (string_left_ > 0) {
      if (Result<void> taken = take_string_bytes(bytes); !taken) return taken;
      continue;
    }
    const std::size_t used = std::min(bytes.find('\n'), bytes.size() - 1) + 1;
    line_.append(bytes.substr(0, used));
    bytes.remove_prefix(used);
    if (line_.size() > resp_line_bytes_max || line_.find_first_of("+-:$*") != 0) return not_redis();
    if (!line_.ends_with(resp_line_end)) continue;
    line_.resize(line_.size() - resp_line_end.size());
    if (Result<void> taken = take_line(line_); !taken) return taken;
    line_.clear();
  }
  return {};
}

Result<void> RedisAnswerParser::take_line(std::string_view line) {
  const char kind = line.front();
  const std::string_view text = line.substr(1);
  --missing_;
  if (kind == '-') {
    answer_.error = text;
    return {};
  }
  if (kind == '+') {
    add_string(text);
    return {};
  }
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return not_redis();
  if (form_ == Form::outline && (kind != '$' || number == -1)) add_string(text);
  if (kind == ':') answer_.number = number;
  if (kind == ':' || number == -1) return {};
  if (number < 0 || number > resp_length_max || missing_ > std::uint64_t{resp_length_max}) return not_redis();
  const auto length = static_cast<std::uint64_t>(number);
  if (kind == '*') {
    missing_ += length;
  } else {
    begin_string(length);
    string_left_ = length + resp_line_end.size();
  }
  return {};
}

void RedisAnswerParser::add_string(std::string_view text) {
  begin_string(text.size());
  if (!answer_.too_large) answer_.strings.back() = text;
}

void RedisAnswerParser::begin_string(std::uint64_t size) {
  answer_.too_large = answer_.too_large || size >= room_;
  if (answer_.too_large) {
    answer_.strings.clear();
    return;
  }
  room_ -= size + 1;
  answer_.strings.emplace_back().reserve(size);
}

Result<void> RedisAnswerParser::take_string_bytes(std::string_view& bytes) {
  std::string_view piece = bytes.substr(0, 1);
  if (string_left_ > resp_line_end.size()) {
    piece = bytes.substr(0, string_left_ - resp_line_end.size());
    if (!answer_.too_large) answer_.strings.back().append(piece);
  } else if (piece.front() != resp_line_end[resp_line_end.size() - string_left_]) {
    return not_redis();
  }
  string_left_ -= piece.size();
  bytes.remove_prefix(piece.size());
  return {};
}

}  // namespace armazem::cli
