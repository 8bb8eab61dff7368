#include "http/handlers/watch_readings.h"

#include <algorithm>
#include <string>
#include <utility>

#include "core/text.h"
#include "http/protocol/query_readings.h"
#include "http/server/access.h"

namespace armazem::http {
namespace {

class EitherWatch final : public BodyStream {
 public:
  EitherWatch(std::vector<ChangeFilter> either, Identity identity, std::unique_ptr<BodyStream> all)
      : either_(std::move(either)), identity_(std::move(identity)), all_(std::move(all)) {
    for (const ChangeFilter& filter : either_) {
      std::string& opening = openings_.emplace_back(std::string(data_opening) + json_string(filter.text));
      if (filter.by == ChangeFilter::By::prefix) opening.pop_back();  // the closing quote
    }
  }

  Task<Result<std::string>> next() override {
    const MonotonicTime silent_until = MonotonicClock::now() + silence_max;
    while (true) {
      Result<std::string> piece = co_await all_->next();
      if (!piece || piece->empty()) co_return piece;
      if (!still_allowed()) co_return std::string();
      std::string kept = wanted_events(*piece);
      if (!kept.empty()) co_return kept;
      if (MonotonicClock::now() >= silent_until) co_return std::string(": nothing new\n\n");
    }
  }
  void stop() noexcept override { all_->stop(); }

 private:
  static constexpr std::string_view data_opening = "\ndata: {\"key\":";
  // Events that are left out take the place of heartbeats.
  static constexpr std::chrono::seconds silence_max{5};

  [[nodiscard]] bool still_allowed() const {
    return std::ranges::all_of(
        either_, [this](const ChangeFilter& one) { return Access::still_allowed(identity_, Right::read, one.text); });
  }

  [[nodiscard]] std::string wanted_events(std::string_view events) const {
    std::string kept;
    while (!events.empty()) {
      const std::string_view event = events.substr(0, std::min(events.find("\n\n"), events.size()) + 2);
      events.remove_prefix(event.size());
      const std::size_t data = event.find(data_opening);
      const auto opens = [&](const std::string& opening) { return event.substr(data).starts_with(opening); };
      if (data == event.npos || std::ranges::any_of(openings_, opens)) kept.append(event);
    }
    return kept;
  }

  const std::vector<ChangeFilter> either_;
  const Identity identity_;
  const std::unique_ptr<BodyStream> all_;
  std::vector<std::string> openings_;  // of the data of wanted events
};

}  // namespace

std::optional<Problem> admit_watch(const Request& request, WatchRequest& into, std::vector<ChangeFilter>& either) {
  const QueryReadings readings = readings_of(request.query);
  const auto last_event_id = request.head.header(Header::last_event_id);
  if (auto problem = parse_watch(readings.likely, last_event_id, into)) return problem;
  const auto allowed = [&](const WatchRequest& asked) {
    return Access::still_allowed(request.identity, Right::read, asked.filter.text);
  };
  WatchRequest other;
  if (!readings.even || !readings.other || parse_watch(*readings.other, last_event_id, other) || !allowed(other)) {
    return Access::check(request, Right::read, into.filter.text);
  }
  if (!allowed(into)) {
    into = std::move(other);
    return std::nullopt;
  }
  either = {into.filter, other.filter};
  std::string& common = into.filter.text;
  common.erase(std::ranges::mismatch(common, other.filter.text).in1, common.end());
  into.filter.by = ChangeFilter::By::prefix;
  return std::nullopt;
}

std::unique_ptr<BodyStream> only_events_of(std::vector<ChangeFilter> either, Identity identity,
                                           std::unique_ptr<BodyStream> all) {
  return std::make_unique<EitherWatch>(std::move(either), std::move(identity), std::move(all));
}

}  // namespace armazem::http
