#include "io/log.h"

#include <poll.h>
#include <spdlog/sinks/ansicolor_sink.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <utility>

#include "core/mutex.h"
#include "core/text.h"

namespace armazem::log {
namespace {

// Fixed after setup.
Format current_format = Format::text;

constexpr int reader_wait_ms_max = 500;

Mutex output_mutex;
std::uint64_t dropped_lines GUARDED_BY(output_mutex) = 0;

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
  pollfd output{.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
  return ::poll(&output, 1, milliseconds) > 0;
}

}  // namespace

Field::Field(std::string_view field_name, std::string_view text) : name(field_name), value(text), quoted(true) {}

void setup(Level level, Format format) {
  current_format = format;
  std::shared_ptr<spdlog::logger> logger;
  if (format == Format::text) {
    logger = std::make_shared<spdlog::logger>("armazem", std::make_shared<spdlog::sinks::ansicolor_stderr_sink_mt>());
    logger->set_pattern("%H:%M:%S.%e %^%5l%$ %v");
  } else {
    logger = std::make_shared<spdlog::logger>("armazem", std::make_shared<spdlog::sinks::stderr_sink_mt>());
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
  if (!has_room_within(dropped_lines == 0 ? reader_wait_ms_max : 0)) {
    ++dropped_lines;
    return;
  }
  if (dropped_lines > 0) {
    emit(std::max(level, Level::warn), "standard error was full, so the log has a gap",
         {{"dropped_lines", std::exchange(dropped_lines, 0)}});
  }
  emit(level, message, fields);
}

}  // namespace armazem::log
