// When the dump is written without a SAVE, by the directives `save` and `shutdown-on-sigterm`.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>

namespace armazem::drop_in {

inline constexpr std::string_view default_save_points = "3600 1 300 100 60 10000";

// Returns how many changes make a save due, this long after the last one. nullopt: it is too early for every point.
// `points` has pairs of seconds and changes.
[[nodiscard]] std::optional<std::uint64_t> changes_for_save(std::string_view points, std::chrono::seconds since_saved);

// Returns the time without an automatic save after one that took `duration`. So saving takes a tenth of the time at most.
[[nodiscard]] std::chrono::nanoseconds rest_after_save(std::chrono::nanoseconds duration, bool has_failed) noexcept;

// `words` are those of `shutdown-on-sigterm`. Redis's log has every write, so `writes_log` always needs a save.
[[nodiscard]] bool saves_at_stop(std::string_view points, std::string_view words, bool writes_log);

}  // namespace armazem::drop_in
