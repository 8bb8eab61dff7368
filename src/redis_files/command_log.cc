#include "redis_files/command_log.h"

#include "core/text.h"

namespace armazem::redis_files {
namespace {

constexpr std::string_view line_end = "\r\n";
constexpr std::string_view malformed_command = "a command is malformed";

// Reads a line such as "$12".
std::uint64_t read_count_line(FileInput& in, char mark) {
  constexpr std::size_t line_bytes_max = 24;
  const std::string_view ahead = in.peek(line_bytes_max);
  const std::size_t end = ahead.find(line_end);
  const bool is_marked = ahead.empty() || ahead.front() == mark;
  if (is_marked && end == std::string_view::npos) in.take(line_bytes_max);  // This notices a cut.
  const bool has_line = is_marked && end != std::string_view::npos;
  const auto count = has_line ? parse_digits<std::uint64_t>(ahead.substr(1, end - 1)) : std::nullopt;
  count ? in.skip(end + line_end.size()) : in.refuse(malformed_command);
  return count.value_or(0);
}

bool has_start_of_command(std::string_view bytes) noexcept {
  constexpr std::string_view start = "\r\n*";
  for (std::size_t at = bytes.find(start); at != std::string_view::npos; at = bytes.find(start, at + 1)) {
    const std::size_t end = bytes.find_first_not_of("0123456789", at + start.size());
    if (end != std::string_view::npos && bytes.substr(end).starts_with("\r\n$")) return true;
  }
  return false;
}

std::string read_word(FileInput& in, std::size_t bytes_max) {
  const std::uint64_t size = read_count_line(in, '$');
  if (size > bytes_max) {
    in.refuse("a value has more than " + std::to_string(bytes_max) + " bytes (ARMAZEM_VALUE_MAX)",
              ErrorCode::precondition);
  }
  // A false length in the middle must not pass for a torn end, because all later commands would be dropped.
  const std::string_view ahead = in.peek(size + line_end.size());
  if (ahead.size() < size + line_end.size() && has_start_of_command(ahead)) in.refuse("a value has a false length");
  std::string word(in.take(size));
  if (in.take(line_end.size()) != line_end) in.refuse(malformed_command);
  return word;
}

}  // namespace

Words read_logged_command(FileInput& in, std::size_t word_bytes_max) {
  for (bool is_comment = false; in.ok() && (is_comment || in.peek(1) == "#");) is_comment = in.take(1) != "\n";
  Words words;
  if (in.is_at_end()) return words;
  const std::uint64_t count = read_count_line(in, '*');
  if (count == 0) in.refuse(malformed_command);
  while (words.size() < count && in.ok()) words.push_back(read_word(in, word_bytes_max));
  if (!in.ok()) words.clear();
  return words;
}

}  // namespace armazem::redis_files
