// The measurements: per operation, by outcome, and for each second.
//
// Each loop counts on its own and hands over at the end of each interval, so that a request takes no lock.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <chrono>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "client/http_client.h"
#include "load/options.h"

namespace armazem::bench {

inline constexpr std::chrono::seconds interval_length{1};

[[nodiscard]] inline double in_ms(std::chrono::nanoseconds duration) {
  return static_cast<double>(duration.count()) / 1e6;
}

// Durations with a relative error below 0.8 % in constant memory: every power of two of nanoseconds is cut into 128
// equal buckets (the idea of Gil Tene's HdrHistogram).
class LatencyHistogram {
 public:
  using Duration = std::chrono::nanoseconds;
  // 73 minutes; longer durations count as this. Negative ones count as zero.
  static constexpr std::uint64_t longest_ns = (std::uint64_t{1} << 42) - 1;

  void record(Duration duration) {
    const std::uint64_t ns =
        std::min(static_cast<std::uint64_t>(std::max<Duration::rep>(duration.count(), 0)), longest_ns);
    if (counts_.empty()) counts_.resize(bucket_of(longest_ns) + 1);  // unused histograms take no memory
    ++counts_[bucket_of(ns)];
    ++count_;
    sum_ns_ += ns;
    max_ns_ = std::max(max_ns_, ns);
  }

  void add(const LatencyHistogram& other) {
    if (other.count_ == 0) return;
    counts_.resize(other.counts_.size());
    for (std::size_t i = 0; i < counts_.size(); ++i) counts_[i] += other.counts_[i];
    count_ += other.count_;
    sum_ns_ += other.sum_ns_;
    max_ns_ = std::max(max_ns_, other.max_ns_);
  }

  void clear() {
    std::ranges::fill(counts_, 0);
    count_ = sum_ns_ = max_ns_ = 0;
  }

  [[nodiscard]] std::uint64_t count() const noexcept { return count_; }
  [[nodiscard]] Duration max() const noexcept { return Duration(max_ns_); }
  [[nodiscard]] Duration mean() const noexcept { return Duration(count_ == 0 ? 0 : sum_ns_ / count_); }

  // The shortest duration that at least `percent` of the observations do not exceed, rounded up to its bucket's end.
  // Zero when there are none; 100 is the maximum.
  [[nodiscard]] Duration percentile(double percent) const {
    const auto rank = static_cast<std::uint64_t>(std::ceil(percent / 100 * static_cast<double>(count_)));
    std::uint64_t seen = 0;
    for (std::size_t i = 0; i < counts_.size(); ++i) {
      seen += counts_[i];
      if (seen >= std::max<std::uint64_t>(rank, 1)) return Duration(std::min(bucket_end(i), max_ns_));
    }
    return max();
  }

 private:
  static constexpr unsigned bits = 7;
  static constexpr std::uint64_t per_power = std::uint64_t{1} << bits;

  // Below 2 * per_power a bucket is one nanosecond wide; from there on twice as wide with each power of two.
  static constexpr unsigned shift_of(std::uint64_t ns) noexcept {
    return ns < 2 * per_power ? 0 : static_cast<unsigned>(std::bit_width(ns)) - bits - 1;
  }
  static constexpr std::size_t bucket_of(std::uint64_t ns) noexcept {
    const unsigned shift = shift_of(ns);
    return static_cast<std::size_t>(shift * per_power + (ns >> shift));
  }
  static constexpr std::uint64_t bucket_end(std::size_t bucket) noexcept {
    const std::uint64_t shift = bucket < 2 * per_power ? 0 : bucket / per_power - 1;
    return ((bucket - shift * per_power + 1) << shift) - 1;
  }

  std::vector<std::uint64_t> counts_;
  std::uint64_t count_ = 0;
  std::uint64_t sum_ns_ = 0;
  std::uint64_t max_ns_ = 0;
};

struct OperationStats {
  // Of all that was answered, whatever the status, and of what timed out, which took at least so long. Connections that
  // failed at once are not in it: they would make a broken server look fast.
  LatencyHistogram latency;
  std::uint64_t requests = 0;
  std::uint64_t errors = 0;

  void add(const OperationStats& other);
};

// Outcome, such as "200", "503 store-unavailable" or "no answer in time" → how many.
using Outcomes = std::map<std::string, std::uint64_t>;

struct Stats {
  std::array<OperationStats, operation_count> operations;
  Outcomes successes;
  Outcomes errors;

  void add(const Stats& other);
  void clear();
  void answered(Operation operation, const HttpAnswer& answer, std::chrono::nanoseconds took);
  void failed(Operation operation, const std::string& why, bool timed_out, std::chrono::nanoseconds took);
  [[nodiscard]] OperationStats all() const;
};

// 2xx, 304, and a 404 for a key that is not there. Everything else is an error.
[[nodiscard]] bool is_success(Operation operation, int status) noexcept;

// One operation in one interval; a line of the CSV file.
struct SeriesRow {
  double seconds = 0;  // the end of the interval, from the begin of the measurement
  std::string operation;  // or "all"
  std::uint64_t requests = 0;
  std::uint64_t errors = 0;
  double per_second = 0;
  double mean_ms = 0, p50_ms = 0, p90_ms = 0, p99_ms = 0, p999_ms = 0, max_ms = 0;
};

// Adds up the measurements of all loops.
//
// Thread rule: any thread.
class Collector {
 public:
  Collector(std::size_t loops, MonotonicTime measured) : next_(loops, 0), measured_(measured) {}

  // The measurements of `loop` since its last hand-over. Closes its interval `index` and all earlier ones.
  void hand_over(std::size_t loop, std::size_t index, const Stats& stats, MonotonicTime now);
  // Nothing more comes from that loop.
  void finish(std::size_t loop);

  [[nodiscard]] Stats total() const;
  [[nodiscard]] std::vector<SeriesRow> series() const;
  struct Progress {
    std::uint64_t requests = 0;  // in all complete intervals
    std::uint64_t errors = 0;
    SeriesRow latest;  // the last complete interval, all operations together
    MonotonicTime last_success;  // the end of the last interval with one, or the begin
  };
  [[nodiscard]] Progress progress() const;

 private:
  struct Interval {
    Stats stats;
    MonotonicTime end;
  };
  void close_complete();
  void close(const Interval& interval);

  mutable std::mutex mutex_;
  std::vector<std::size_t> next_;  // guarded by mutex_, as all below: by loop, the interval that it is in
  std::map<std::size_t, Interval> open_;
  const MonotonicTime measured_;
  MonotonicTime previous_end_ = measured_;
  MonotonicTime last_success_ = measured_;
  Stats total_;
  std::vector<SeriesRow> series_;
};

}  // namespace armazem::bench
