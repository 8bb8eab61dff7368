// The requests for data through both protocols, as one figure each. Health checks and PING are none.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

#include "monitoring/overview.h"

namespace armazem {

inline constexpr std::string_view request_counts = "armazem_http_requests_total";
inline constexpr std::string_view request_durations = "armazem_http_request_duration_seconds";
inline constexpr std::string_view command_counts = "armazem_resp_commands_total";
inline constexpr std::string_view command_durations = "armazem_resp_command_duration_seconds";

// By the labels of a request of HTTP.
[[nodiscard]] bool is_data_request(std::string_view labels);
[[nodiscard]] bool is_failed_request(std::string_view labels);

class Traffic {
 public:
  enum class Part : std::uint8_t { all, reads, writes };

  // Both must outlive it.
  Traffic(const Activity& activity, const CommandKinds& commands, Part part = Part::all);

  [[nodiscard]] std::optional<double> per_second() const { return rate("_count"); }
  [[nodiscard]] std::optional<double> mean_seconds() const;
  [[nodiscard]] std::optional<double> quantile(double q) const { return activity_.quantile(q, durations_); }
  // Of all parts.
  [[nodiscard]] std::optional<double> errors_per_second() const;

 private:
  [[nodiscard]] std::optional<double> rate(std::string_view suffix) const;

  const Activity& activity_;
  std::array<Activity::Series, 2> durations_;
};

}  // namespace armazem
