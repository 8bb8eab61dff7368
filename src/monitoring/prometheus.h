// The text of /metrics: what the protocols report, process and build, and the metrics of core/metrics.h.
//
// Thread rule: any thread.
#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "core/metrics.h"
#include "monitoring/loop_counters.h"

namespace armazem {

// A metric at one moment, with a sample for each combination of labels.
struct LabelledMetric {
  using Labels = std::vector<std::pair<std::string, std::string>>;  // names and values
  struct Sample {
    Labels labels = {};
    double value = 0;           // of a counter or a gauge
    LatencyTotal latency = {};  // of a histogram
  };

  Metric::Kind kind;
  std::string name;
  std::string help;
  std::vector<Sample> samples = {};
};

class Exposition {
 public:
  // Appends the metrics of a protocol. Called for each scrape, on any thread.
  using Source = std::function<void(std::vector<LabelledMetric>&)>;

  explicit Exposition(std::vector<Source> sources) : sources_(std::move(sources)) {}

  [[nodiscard]] std::string text() const;

 private:
  const std::vector<Source> sources_;
};

}  // namespace armazem
