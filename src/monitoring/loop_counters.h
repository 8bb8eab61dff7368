// Figures that change with every request. Each loop has its own, which only that loop writes, so no instruction is
// locked. Everything else is declared with core/metrics.h where it changes.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace armazem {

// A number with a single writing thread and any number of readers.
class LoopCounter {
 public:
  void add(std::uint64_t amount = 1) noexcept {
    value_.store(value_.load(std::memory_order_relaxed) + amount, std::memory_order_relaxed);
  }
  void subtract(std::uint64_t amount = 1) noexcept { add(-amount); }
  [[nodiscard]] std::uint64_t read() const noexcept { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<std::uint64_t> value_{0};
};

// Seconds; dense where a key-value store lives (50 µs to 10 ms), up to the write deadline.
inline constexpr std::array<double, 16> latency_bounds{0.00005, 0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01,
                                                       0.025,   0.05,   0.1,     0.25,   0.5,   1.0,    2.5,   10.0};

class LatencyHistogram {
 public:
  void observe(std::uint64_t nanoseconds) noexcept {
    const double seconds = static_cast<double>(nanoseconds) / 1e9;  // divided, so that a bound is met exactly
    std::size_t i = 0;
    while (i < latency_bounds.size() && seconds > latency_bounds[i]) ++i;
    buckets_[i].add();
    nanoseconds_.add(nanoseconds);
  }
  [[nodiscard]] std::uint64_t bucket(std::size_t i) const noexcept { return buckets_[i].read(); }  // not cumulative
  [[nodiscard]] double sum_seconds() const noexcept { return static_cast<double>(nanoseconds_.read()) * 1e-9; }

 private:
  std::array<LoopCounter, latency_bounds.size() + 1> buckets_;
  LoopCounter nanoseconds_;
};

// The histograms of several loops together.
struct LatencyTotal {
  std::array<std::uint64_t, latency_bounds.size() + 1> buckets{};  // not cumulative
  std::uint64_t count = 0;
  double sum_seconds = 0;

  void add(const LatencyHistogram& one) noexcept {
    for (std::size_t i = 0; i < buckets.size(); ++i) {
      const std::uint64_t observed = one.bucket(i);
      buckets[i] += observed;
      count += observed;
    }
    sum_seconds += one.sum_seconds();
  }
};

}  // namespace armazem
