// Structured logs: a message and fields, as text or as one JSON object a line. Values of keys never go in.
//
// A full pipe, socket or terminal must not stop the server. A line waits half a second for room. From then on, lines are
// dropped and counted until there is some.
//
// Thread rule: `setup` once before other threads; the rest from any thread.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>
#include <type_traits>

namespace armazem::log {

enum class Level { trace, debug, info, warn, error, off };
enum class Format { text, json };

// To standard error.
void setup(Level level, Format format);
[[nodiscard]] bool enabled(Level level) noexcept;

struct Field {
  Field(std::string_view field_name, std::string_view text);
  template <class Number>
    requires std::is_arithmetic_v<Number>
  Field(std::string_view field_name, Number number) : name(field_name), value(std::to_string(number)), quoted(false) {
    if constexpr (std::is_same_v<Number, bool>) value = number ? "true" : "false";
  }

  std::string_view name;
  std::string value;
  bool quoted;
};

using Fields = std::initializer_list<Field>;
void write(Level level, std::string_view message, Fields fields);

inline void debug(std::string_view message, Fields fields = {}) { write(Level::debug, message, fields); }
inline void info(std::string_view message, Fields fields = {}) { write(Level::info, message, fields); }
inline void warn(std::string_view message, Fields fields = {}) { write(Level::warn, message, fields); }
inline void error(std::string_view message, Fields fields = {}) { write(Level::error, message, fields); }

}  // namespace armazem::log
