#include "monitoring/overview.h"

#include <gtest/gtest.h>

namespace armazem {
namespace {

const MonotonicTime start{std::chrono::seconds(1'000)};

// After `seconds`, with so many GETs, of which `fast` took at most 1 ms and the others at most 10 ms.
Scrape scrape(int seconds, int gets, int fast, int started = 1) {
  const std::string all = std::to_string(gets);
  return {
      "# HELP r Requests.\n# TYPE r counter\n"
      "r{route=\"/store/{key}\",method=\"GET\"} " +
          all +
          "\n"
          "r{route=\"/store\",method=\"PUT\"} 5\n"
          "d_bucket{method=\"GET\",le=\"0.001\"} " +
          std::to_string(fast) +
          "\n"
          "d_bucket{method=\"GET\",le=\"0.01\"} " +
          all +
          "\n"
          "d_bucket{method=\"GET\",le=\"+Inf\"} " +
          all +
          "\n"
          "process_start_time_seconds " +
          std::to_string(started) + "\n",
      start + std::chrono::seconds(seconds)};
}

bool is_get(std::string_view labels) { return label_of(labels, "method") == "GET"; }

TEST(Scrape, SamplesWithTheirLabels) {
  const Scrape one = scrape(0, 10, 0);
  EXPECT_EQ(one.sum("r"), 15);
  EXPECT_EQ(one.sum("missing"), std::nullopt);
  EXPECT_EQ(label_of(one.samples.front().labels, "route"), "/store/{key}");
}

TEST(Activity, RatesOfAllProcessesTogether) {
  const Scrape before = scrape(0, 10, 10);
  const Scrape after = scrape(2, 30, 30);
  Activity both;
  both.add(before, after);
  both.add(before, after);
  EXPECT_DOUBLE_EQ(both.rate("r", is_get).value(), 20);
  EXPECT_DOUBLE_EQ(both.rate("r", [](std::string_view) { return false; }).value(), 0);
  EXPECT_EQ(both.rate("missing"), std::nullopt);
}

TEST(Activity, NothingHappensInAnIdleProcess) {
  std::string text;
  for (int i = 0; i < 20; ++i) text += "r{route=\"" + std::to_string(i) + "\"} 0." + std::to_string(i) + "1\n";
  const Scrape before(text, start);
  const Scrape after(text, start + std::chrono::milliseconds(9'999));
  Activity idle;
  idle.add(before, after);
  EXPECT_EQ(idle.rate("r"), 0);
}

TEST(Activity, ARestartBeginsAnew) {
  const Scrape before = scrape(0, 10, 10, 1);
  const Scrape after = scrape(2, 3, 3, 2);
  Activity one;
  one.add(before, after);
  EXPECT_EQ(one.rate("r"), std::nullopt);
}

TEST(Activity, QuantilesLieWithinTheirBuckets) {
  const Scrape before = scrape(0, 0, 0);
  const Scrape after = scrape(2, 100, 90);
  Activity one;
  one.add(before, after);
  EXPECT_NEAR(one.quantile(0.5, "d").value(), 0.001 * 50 / 90, 1e-9);
  EXPECT_NEAR(one.quantile(0.99, "d").value(), 0.001 + 0.009 * 0.9, 1e-9);
  Activity idle;
  const Scrape later = scrape(4, 100, 90);
  idle.add(after, later);
  EXPECT_EQ(idle.quantile(0.5, "d"), std::nullopt);
}

}  // namespace
}  // namespace armazem
