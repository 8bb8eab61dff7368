#include "resp/protocol/request_parser.h"

#include <algorithm>
#include <utility>

#include "core/counter_text.h"
#include "core/text.h"
#include "resp/limits.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

using ParserStep = RequestParser::Step;

constexpr std::size_t length_line_max = 32;
constexpr std::size_t pieces_kept = 1024;

ParserStep malformed(std::string_view error) { return {ParserStep::Kind::malformed, 0, error}; }

constexpr std::string_view unauthenticated_length = "unauthenticated bulk length";
constexpr std::string_view longer_than_announced = "a bulk string is longer than its length";

std::string over_limit_error(std::size_t arguments, std::size_t bytes, RequestLimits limits) {
  const std::string setting = " (" + std::string(limits.setting) + "), but this one has ";
  if (arguments > limits.arguments_max) {
    return "ERR a request may have " + std::to_string(limits.arguments_max) + " arguments" + setting +
           std::to_string(arguments);
  }
  return "ERR a request may have " + std::to_string(limits.bytes_max) + " bytes" + setting + "at least " +
         std::to_string(bytes);
}

// A line such as "$5\r\n".
struct LengthLine {
  std::size_t size = 0;  // 0: incomplete
  std::optional<std::int64_t> number = {};  // nullopt: malformed
};

LengthLine read_length_line(std::string_view input) noexcept {
  // Nearly every line has a short number without a sign or a leading zero, which one pass reads.
  constexpr std::size_t short_line_max = 8;
  std::size_t at = 1;
  std::int64_t number = 0;
  for (; at < std::min(input.size(), short_line_max) && input[at] >= '0' && input[at] <= '9'; ++at) {
    number = 10 * number + (input[at] - '0');
  }
  if (at > 1 && input[1] != '0' && input.substr(at, 2) == "\r\n") return {at + 2, number};

  const std::string_view start = input.substr(0, length_line_max);
  const auto end = static_cast<std::size_t>(std::ranges::find(start, '\n') - start.begin());
  if (end == start.size()) return {start.size() == length_line_max ? length_line_max : 0};
  if (end < 2 || start[end - 1] != '\r') return {end + 1};
  return {end + 1, parse_counter(start.substr(1, end - 2))};
}

// The line before a bulk string.
struct BulkLine {
  std::size_t size = 0;  // 0: it is incomplete or malformed
  std::size_t length = 0;
  std::string_view error = {};
};

BulkLine read_bulk_line(std::string_view input) noexcept {
  if (input.empty()) return {};
  if (input.front() != '$') return {.error = "expected '$'"};
  const auto [size, length] = read_length_line(input);
  if (size == 0) return {};
  if (!length || *length < 0 || *length > announced_bytes_max) return {.error = "invalid bulk length"};
  return {size, static_cast<std::size_t>(*length)};
}

bool is_blank(char c) noexcept { return c == ' ' || (c >= '\t' && c <= '\r'); }

char unescaped(char c) noexcept {
  constexpr std::string_view letters = "nrtba";
  constexpr std::string_view meanings = "\n\r\t\b\a";
  const std::size_t at = letters.find(c);
  return at == std::string_view::npos ? c : meanings[at];
}

// `rest` begins after the opening quote. False: it is not closed, or no blank follows.
bool take_quoted(std::string_view& rest, char quote, std::string& word) {
  for (; !rest.empty() && rest.front() != quote; rest.remove_prefix(1)) {
    const bool escapes = rest.front() == '\\' && rest.size() > 1 && (quote == '"' || rest[1] == '\'');
    if (!escapes) {
      word.push_back(rest.front());
    } else if (rest.size() > 3 && rest[1] == 'x' && hex_value(rest[2]) >= 0 && hex_value(rest[3]) >= 0) {
      word.push_back(static_cast<char>(16 * hex_value(rest[2]) + hex_value(rest[3])));
      rest.remove_prefix(3);
    } else {
      word.push_back(unescaped(rest[1]));
      rest.remove_prefix(1);
    }
  }
  if (rest.empty()) return false;
  rest.remove_prefix(1);
  return rest.empty() || is_blank(rest.front());
}

bool is_http(const std::vector<std::string>& words) {
  std::string first = words.front();
  for (char& c : first) c = static_cast<char>(c | 0x20);
  const bool is_request_line = words.size() == 3 && words[2].starts_with("HTTP/") && first != "set";
  return is_request_line || first == "post" || first == "host:";
}

}  // namespace

void Request::assign(Arguments arguments) {
  bytes_size_ = 0;
  arguments_.clear();
  for (const std::string_view argument : arguments) bytes_size_ += argument.size();
  bytes_ = std::make_unique_for_overwrite<char[]>(bytes_size_);  // NOLINT(modernize-avoid-c-arrays)
  arguments_.reserve(arguments.size());
  char* next = bytes_.get();
  for (const std::string_view argument : arguments) {
    arguments_.emplace_back(next, argument.size());
    next += argument.copy(next, argument.size());
  }
}

void Request::prefetch() const noexcept {
  constexpr std::size_t cache_line_bytes = 64;
  constexpr std::size_t bytes_max = 3 * cache_line_bytes;
  for (std::size_t at = 0; at < std::min(bytes_size_, bytes_max); at += cache_line_bytes) {
    __builtin_prefetch(bytes_.get() + at);
  }
}

ParserStep RequestParser::next(std::string_view input, RequestLimits limits, Request& into) {
  const Step step = is_dropping()          ? next_dropped(input, limits, into)
                    : input.front() == '*' ? next_array(input, limits, into)
                                           : next_inline(input, limits, into);
  if (step.kind != Step::Kind::incomplete) restart();
  return step;
}

void RequestParser::restart() {
  at_ = announced_ = 0;
  pieces_.clear();
  if (pieces_.capacity() > pieces_kept) pieces_.shrink_to_fit();
}

std::size_t RequestParser::give_up(std::string_view input, std::string_view error) {
  if (announced_ == 0 || is_dropping()) return 0;
  begin_to_drop(input, std::string(error));
  return std::exchange(at_, 0);
}

void RequestParser::begin_to_drop(std::string_view input, std::string error) {
  const Piece name = pieces_.empty() ? Piece{} : pieces_.front();
  dropped_ = std::make_unique<Dropped>(
      Dropped{excerpt(input.substr(name.begin, name.size)), std::move(error), announced_ - pieces_.size()});
  pieces_ = std::vector<Piece>();
}

ParserStep RequestParser::next_dropped(std::string_view input, RequestLimits limits, Request& into) {
  if (limits.before_auth) return malformed(unauthenticated_length);
  Dropped& dropped = *dropped_;
  std::size_t at = std::exchange(at_, 0);
  for (; dropped.arguments_left > 0; --dropped.arguments_left) {
    const BulkLine line = dropped.bytes_left ? BulkLine() : read_bulk_line(input.substr(at));
    if (!line.error.empty()) return malformed(line.error);
    if (!dropped.bytes_left && line.size == 0) return {Step::Kind::incomplete, at};
    const std::size_t end = at + line.size + dropped.bytes_left.value_or(line.length);
    at = std::min(end, input.size());
    dropped.bytes_left = end - at;
    if (end + 2 > input.size()) return {Step::Kind::incomplete, at};
    if (input.substr(end, 2) != "\r\n") return malformed(longer_than_announced);
    at += 2;
    dropped.bytes_left.reset();
  }
  const std::string_view name = dropped.name;
  into.assign({&name, 1});
  return {Step::Kind::dropped, at, dropped.error};
}

ParserStep RequestParser::next_array(std::string_view input, RequestLimits limits, Request& into) {
  if (announced_ == 0) {
    const auto [size, count] = read_length_line(input);
    if (size == 0) return {};
    if (!count || *count > announced_arguments_max) return malformed("invalid multibulk length");
    if (*count <= 0) return {Step::Kind::nothing, size};
    at_ = size;
    announced_ = static_cast<std::size_t>(*count);
  }
  const bool has_too_many = announced_ > limits.arguments_max;
  if (limits.before_auth && has_too_many) return malformed("unauthenticated multibulk length");
  if (limits.before_auth && at_ > limits.bytes_max + 2) return malformed(unauthenticated_length);
  while (pieces_.size() < announced_) {
    const BulkLine line = read_bulk_line(input.substr(at_));
    if (line.size == 0) return line.error.empty() ? Step() : malformed(line.error);
    const std::size_t begin = at_ + line.size;
    const std::size_t end = begin + line.length;
    // The command's name is read in any case.
    if (end > limits.bytes_max || (has_too_many && !pieces_.empty())) {
      begin_to_drop(input, over_limit_error(announced_, end, limits));
      return next_dropped(input, limits, into);
    }
    if (end + 2 > input.size()) return {};
    if (input[end] != '\r' || input[end + 1] != '\n') return malformed(longer_than_announced);
    pieces_.push_back({static_cast<std::uint32_t>(begin), static_cast<std::uint32_t>(line.length)});
    at_ = end + 2;
  }
  boost::container::small_vector<std::string_view, 8> arguments;
  arguments.reserve(pieces_.size());
  for (const Piece piece : pieces_) arguments.push_back(input.substr(piece.begin, piece.size));
  into.assign({arguments.data(), arguments.size()});
  return {Step::Kind::request, at_};
}

ParserStep RequestParser::next_inline(std::string_view input, RequestLimits limits, Request& into) {
  const std::size_t end = input.find('\n', at_);
  if (std::min(end, input.size()) > std::min(inline_bytes_max, limits.bytes_max)) {
    return malformed("too big inline request");
  }
  at_ = input.size();
  if (end == std::string_view::npos) return {};
  const auto words = split_inline(input.substr(0, end));
  if (!words) return malformed("unbalanced quotes in request");
  if (words->empty()) return {Step::Kind::nothing, end + 1};
  if (is_http(*words)) return {Step::Kind::http};
  const std::vector<std::string_view> arguments(words->begin(), words->end());
  into.assign(arguments);
  return {Step::Kind::request, end + 1};
}

std::optional<std::vector<std::string>> split_inline(std::string_view line) {
  std::vector<std::string> words;
  while (true) {
    while (!line.empty() && is_blank(line.front())) line.remove_prefix(1);
    if (line.empty()) return words;
    std::string& word = words.emplace_back();
    while (!line.empty() && !is_blank(line.front())) {
      const char c = line.front();
      line.remove_prefix(1);
      if (c != '"' && c != '\'') {
        word.push_back(c);
      } else if (!take_quoted(line, c, word)) {
        return std::nullopt;
      }
    }
  }
}

}  // namespace armazem::resp
