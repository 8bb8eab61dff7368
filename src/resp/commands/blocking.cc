#include "resp/commands/blocking.h"

#include <cmath>
#include <cstdint>
#include <limits>
#include <utility>

#include "core/counter_text.h"
#include "resp/commands/call.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

constexpr std::string_view timeout_out_of_range = "ERR timeout is out of range";
constexpr std::int64_t timeout_ms_max = std::numeric_limits<std::int64_t>::max();

bool note_timeout(Call& call, std::int64_t ms) {
  const bool fits = ms <= timeout_ms_max - static_cast<std::int64_t>(call.view.now_ms());
  if (ms < 0 || !fits) {
    call.reply.error(fits ? "ERR timeout is negative" : timeout_out_of_range);
    return false;
  }
  if (call.blocking != nullptr) call.blocking->outcome.timeout = std::chrono::milliseconds(ms);
  return true;
}

}  // namespace

void wait_for_keys(Call& call, std::string kept) {
  if (call.blocking == nullptr) return;
  call.blocking->outcome.waits = true;
  call.blocking->outcome.kept = std::move(kept);
}

void wait_in_line(Call& call, std::string_view name) {
  if (call.blocking != nullptr) call.blocking->outcome.line = name;
}

std::optional<std::string_view> kept_of_last_try(const Call& call) noexcept {
  if (call.blocking == nullptr || !call.blocking->kept) return std::nullopt;
  return *call.blocking->kept;
}

bool read_timeout_in_seconds(Call& call, std::string_view argument) {
  const std::optional<long double> seconds = parse_decimal(argument);
  if (!seconds) {
    call.reply.error("ERR timeout is not a float or out of range");
    return false;
  }
  const long double ms = std::ceil(*seconds * 1000);
  if (ms >= static_cast<long double>(timeout_ms_max)) return note_timeout(call, timeout_ms_max);
  return note_timeout(call, ms < 0 ? -1 : static_cast<std::int64_t>(ms));
}

bool read_timeout_in_milliseconds(Call& call, std::string_view argument) {
  if (const std::optional<std::int64_t> ms = parse_counter(argument)) return note_timeout(call, *ms);
  call.reply.error("ERR timeout is not an integer or out of range");
  return false;
}

}  // namespace armazem::resp
