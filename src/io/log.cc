#include "io/log.h"

#include <fcntl.h>
#include <poll.h>
#include <spdlog/details/os.h>
#include <spdlog/sinks/ansicolor_sink.h>
#include <spdlog/spdlog.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <utility>

#include "core/mutex.h"
#include "core/text.h"

namespace armazem::log {
namespace {

// Fixed after setup.
Format current_format = Format::text;
int output = STDERR_FILENO;

constexpr int reader_wait_ms_max = 500;

Mutex output_mutex;
std::uint64_t dropped_lines GUARDED_BY(output_mutex) = 0;
std::string unwritten GUARDED_BY(output_mutex);  // It is the rest of the last line.

spdlog::level::level_enum level_of(Level level) noexcept {
  constexpr std::array levels{spdlog::level::trace, spdlog::level::debug, spdlog::level::info,
                              spdlog::level::warn,  spdlog::level::err,   spdlog::level::off};
  return levels[static_cast<std::size_t>(level)];
}

std::string as_text(std::string_view message, Fields fields) {
  std::string line(message);
  for (const Field& field : fields) {
    // Control characters could rewrite what a terminal shows.
    const auto special = [](char c) { return c == ' ' || c == '"' || c == '=' || static_cast<unsigned char>(c) < ' '; };
    const bool plain = std::ranges::none_of(field.value, special) && !field.value.empty();
    line.append("  ").append(field.name).append("=").append(plain ? field.value : json_string(field.value));
  }
  return line;
}

// The pattern adds time and level around it.
std::string as_json(std::string_view message, Fields fields) {
  std::string line = "\"msg\":" + json_string(message);
  for (const Field& field : fields) {
    line.append(",").append(json_string(field.name)).append(":");
    line.append(field.quoted ? json_string(field.value) : field.value);
  }
  return line;
}

void emit(Level level, std::string_view message, Fields fields) {
  const std::string line = current_format == Format::json ? as_json(message, fields) : as_text(message, fields);
  spdlog::default_logger_raw()->log(level_of(level), spdlog::string_view_t(line));
}

// A pipe with room takes 4 KiB without blocking, and a file always has room.
bool has_room_within(int milliseconds) noexcept {
  pollfd wanted{.fd = output, .events = POLLOUT, .revents = 0};
  return ::poll(&wanted, 1, milliseconds) > 0;
}

// A terminal with room may take only one byte, so it needs O_NONBLOCK. That flag on standard error would reach the shell,
// too. After `sudo -u`, only /dev/tty may be opened.
int open_output() noexcept {
  if (::isatty(STDERR_FILENO) == 0) return STDERR_FILENO;
  const bool controls_process = ::tcgetsid(STDERR_FILENO) == ::getsid(0);
  const char* const path = controls_process ? "/dev/tty" : "/proc/self/fd/2";
  const int own = ::open(path, O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
  return own >= 0 ? own : STDERR_FILENO;
}

// Returns false if the reader has taken nothing for that long.
bool write_rest(int wait_ms) REQUIRES(output_mutex) {
  while (!unwritten.empty() && has_room_within(wait_ms)) {
    const ssize_t written = ::write(output, unwritten.data(), std::min<std::size_t>(unwritten.size(), PIPE_BUF));
    if (written < 0 && errno == EAGAIN) break;
    unwritten.erase(0, written > 0 ? static_cast<std::size_t>(written) : std::string::npos);
  }
  return unwritten.empty();
}

// The sink calls it within `emit`, whose caller has the mutex.
ssize_t take_text(void* /*cookie*/, const char* text, std::size_t size) {
  output_mutex.assert_held();
  unwritten.append(text, size);
  return static_cast<ssize_t>(size);
}

}  // namespace

Field::Field(std::string_view field_name, std::string_view text) : name(field_name), value(text), quoted(true) {}

void setup(Level level, Format format) {
  current_format = format;
  if (output == STDERR_FILENO) output = open_output();
  static FILE* const lines = ::fopencookie(nullptr, "w", {nullptr, take_text, nullptr, nullptr});
  const bool has_colors = ::isatty(output) != 0 && spdlog::details::os::is_color_terminal();
  auto logger = std::make_shared<spdlog::logger>(
      "armazem", std::make_shared<spdlog::sinks::ansicolor_sink<spdlog::details::console_nullmutex>>(
                     lines, has_colors ? spdlog::color_mode::always : spdlog::color_mode::never));
  if (format == Format::text) {
    logger->set_pattern("%H:%M:%S.%e %^%5l%$ %v");
  } else {
    logger->set_pattern("{\"time\":\"%Y-%m-%dT%H:%M:%S.%eZ\",\"level\":\"%l\",%v}", spdlog::pattern_time_type::utc);
  }
  logger->set_level(level_of(level));
  logger->flush_on(spdlog::level::trace);
  spdlog::set_default_logger(std::move(logger));
}

bool enabled(Level level) noexcept { return spdlog::should_log(level_of(level)); }

void write(Level level, std::string_view message, Fields fields) {
  if (!enabled(level)) return;
  const MutexLock lock(output_mutex);
  if (!write_rest(0) || !has_room_within(dropped_lines == 0 ? reader_wait_ms_max : 0)) {
    ++dropped_lines;
    return;
  }
  if (dropped_lines > 0) {
    emit(std::max(level, Level::warn), "standard error was full, so the log has a gap",
         {{"dropped_lines", std::exchange(dropped_lines, 0)}});
  }
  emit(level, message, fields);
  write_rest(reader_wait_ms_max);
}

}  // namespace armazem::log
