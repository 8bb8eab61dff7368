// Unix time as dates and times of day in UTC.
#pragma once

#include <chrono>
#include <cstdint>
#include <initializer_list>
#include <string>

namespace armazem {

struct CalendarTime {
  unsigned year, month, day, weekday, hour, minute, second;
};

[[nodiscard]] inline CalendarTime calendar_time(std::uint64_t unix_seconds) {
  const std::chrono::sys_days days{std::chrono::days(static_cast<int>(unix_seconds / 86'400))};
  const std::chrono::year_month_day date(days);
  const auto in_day = static_cast<unsigned>(unix_seconds % 86'400);
  return {static_cast<unsigned>(static_cast<int>(date.year())),
          static_cast<unsigned>(date.month()),
          static_cast<unsigned>(date.day()),
          std::chrono::weekday(days).c_encoding(),
          in_day / 3600,
          in_day / 60 % 60,
          in_day % 60};
}

// Replaces the numbers in `text`, which has their widths already. strftime takes seven times as long.
inline void put_numbers(char* text, std::initializer_list<unsigned> numbers) noexcept {
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  for (unsigned number : numbers) {
    while (!is_digit(*text)) ++text;
    char* const begin = text;
    while (is_digit(*text)) ++text;
    for (char* at = text; at != begin; number /= 10) *--at = static_cast<char>('0' + number % 10);
  }
}

// RFC 3339 in UTC with milliseconds: "2026-11-23T21:00:00.123Z".
[[nodiscard]] inline std::string rfc3339(std::uint64_t unix_ms) {
  const CalendarTime time = calendar_time(unix_ms / 1000);
  std::string text = "1970-01-01T00:00:00.000Z";
  put_numbers(text.data(), {time.year, time.month, time.day, time.hour, time.minute, time.second,
                            static_cast<unsigned>(unix_ms % 1000)});
  return text;
}

}  // namespace armazem
