// Lua scripts, and what running one needs to know.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "access/key_ring.h"
#include "core/time.h"
#include "resp/commands/command.h"
#include "resp/processor_time.h"

namespace armazem::resp {

struct Script {
  std::string sha;  // of the source: 40 hexadecimal digits in lower case
  std::string source;
};

[[nodiscard]] std::string sha1_text(std::string_view bytes);

// A command such as KEYS has one inside MULTI, too: it finds its keys as a script does, and has the same limits.
struct ScriptContext {
  std::shared_ptr<const Script> script;  // It is null for such a command.
  std::shared_ptr<const ApiKey> api_key;  // null: there are no API keys
  bool read_only = false;

  // The last thing that the API key did not allow. The connection logs it, because the write step knows no caller.
  struct Forbidden {
    Needs wanted;
    std::string name;
  };
  mutable std::optional<Forbidden> forbidden = {};
};

// All writes wait while a script runs.
namespace script_limits {
inline constexpr std::size_t source_bytes_max = std::size_t{128} << 10;
// This is the default of --script-time. BullMQ cleans 10,000 jobs in one call, with 50,000 commands.
inline constexpr std::chrono::milliseconds time_default{2'000};
// Others hardly notice this much processor time. It is the limit for compiling, which happens on an I/O loop.
inline constexpr std::chrono::milliseconds short_time_max{10};
inline constexpr std::size_t memory_bytes_max = std::size_t{128} << 20;
// Of one string or table, or the largest value if that is more: nothing interrupts one instruction, and
// the time in which Lua enlarges a table of colliding keys grows with the square of its size.
inline constexpr std::size_t block_bytes_max = std::size_t{4} << 20;
}  // namespace script_limits

// The long scripts, reading scripts and large writes of one client may take half of the time. Thread rule: any thread.
class ScriptTime {
 public:
  // `paid_at` is the client's, and must outlive this.
  explicit ScriptTime(std::atomic<MonotonicTime>& paid_at) noexcept : paid_at_(paid_at) {}

  [[nodiscard]] MonotonicTime next_turn() const noexcept { return paid_at_.load(std::memory_order_relaxed) - burst; }
  // `was_heavy`: it exceeded a limit, or worked on megabytes. Otherwise a long time means that the thread was not
  // scheduled, unless a script used it: `script_time` is its processor time.
  void charge(MonotonicTime begun, MonotonicTime ended, bool was_heavy,
              std::chrono::nanoseconds script_time = {}) const noexcept {
    const auto most = (was_heavy ? 50 : 2) * script_limits::short_time_max + busy_slowdown_max * script_time;
    const auto used = std::min<MonotonicClock::duration>(ended - begun, most);
    paid_at_.store(std::max(paid_at_.load(std::memory_order_relaxed), begun) + 2 * used, std::memory_order_relaxed);
  }

 private:
  static constexpr std::chrono::milliseconds burst{5};
  static constexpr int busy_slowdown_max = 4;  // On a busy machine, others wait longer than a script computes.
  std::atomic<MonotonicTime>& paid_at_;
};

}  // namespace armazem::resp
