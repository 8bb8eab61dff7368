#include "monitoring/traffic.h"

#include <algorithm>
#include <string>

namespace armazem {
namespace {

std::optional<double> sum_of_known(std::optional<double> one, std::optional<double> other) {
  return one || other ? std::optional(one.value_or(0) + other.value_or(0)) : std::nullopt;
}

bool belongs_to(Traffic::Part part, bool reads) {
  return part == Traffic::Part::all || reads == (part == Traffic::Part::reads);
}

}  // namespace

bool is_data_request(std::string_view labels) {
  constexpr std::array<std::string_view, 4> routes{"/store", "/store/{key}", "/batch", "/operations/{version}"};
  return std::ranges::find(routes, label_of(labels, "route")) != routes.end();
}

bool is_failed_request(std::string_view labels) {
  return is_data_request(labels) && label_of(labels, "status").starts_with('5');
}

Traffic::Traffic(const Activity& activity, const CommandKinds& commands, Part part) : activity_(activity) {
  const auto requests = [part](std::string_view labels) {
    const std::string_view method = label_of(labels, "method");
    return is_data_request(labels) && belongs_to(part, method == "GET" || method == "HEAD");
  };
  const auto data_commands = [part, &commands](std::string_view labels) {
    const auto found = commands.find(label_of(labels, "command"));
    return found != commands.end() && belongs_to(part, found->second == CommandKind::read);
  };
  durations_ = {{{request_durations, requests}, {command_durations, data_commands}}};
}

std::optional<double> Traffic::rate(std::string_view suffix) const {
  std::optional<double> total;
  for (const auto& [name, wanted] : durations_) {
    total = sum_of_known(total, activity_.rate(std::string(name).append(suffix), wanted));
  }
  return total;
}

std::optional<double> Traffic::mean_seconds() const {
  const double count = per_second().value_or(0);
  return count > 0 ? std::optional(rate("_sum").value_or(0) / count) : std::nullopt;
}

std::optional<double> Traffic::errors_per_second() const {
  return sum_of_known(activity_.rate(request_counts, is_failed_request), activity_.rate("armazem_resp_failed_total"));
}

}  // namespace armazem
