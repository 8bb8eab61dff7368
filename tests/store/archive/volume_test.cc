// How much an archive with the default settings stores and sends, in simulated time.
#include <gtest/gtest.h>

#include <cstdio>
#include <cstdlib>
#include <random>

#include "archive/model_server.h"
#include "archive/planted.h"
#include "io/log.h"
#include "support/test_time.h"

namespace armazem::test {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t mebibyte = std::uint64_t{1} << 20;

// It keeps only the heads and the sizes, so that gigabytes fit.
class MeteredBucket final : public MemoryBucket {
 public:
  Result<bool> create(std::uint64_t number, std::string_view content) override {
    before_upload(content.size());
    if (sizes_.emplace(number, content.size()).second) bytes += content.size();
    return MemoryBucket::create(number, content.substr(0, archive::head_bytes_max));
  }
  Result<void> remove(std::uint64_t number) override {
    bytes -= sizes_.extract(number).mapped();
    return MemoryBucket::remove(number);
  }

  std::uint64_t bytes = 0;
  std::function<void(std::size_t)> before_upload = [](std::size_t /*bytes*/) {};

 private:
  std::map<std::uint64_t, std::size_t> sizes_;
};

class ArchiveVolume : public testing::Test {
 protected:
  ArchiveVolume() {
    log::setup(log::Level::off, log::Format::text);
    planted_bug = Bug::none;
    time_.hold_still();
  }

  // The values cannot be compressed.
  void start_with(std::uint64_t store_bytes) {
    std::mt19937_64 random(store_bytes);
    for (std::uint64_t key = 0; key < store_bytes / 4096; ++key) {
      std::string& value = server_.store.content[std::to_string(key)];
      while (value.size() < 4096) put_u64(value, random());
    }
    server_.start(bucket_);
    while (server_.sent().restore_from == 0) server_.pack_and_send();
  }

  void write_after(std::chrono::milliseconds pause) {
    time_.pass(pause);
    std::string entries;
    std::string record;
    while (record.size() < 64) put_u64(record, archive::fingerprint_of(record));
    ArchiveEntry{0, "counter", record}.append_to(entries);
    server_.store.write(entries);
  }

  // Ten days of one write a second on 240 MiB. `scale` divides all sizes and the rate. It ends early above `limit`.
  std::uint64_t peak_bytes(unsigned scale, std::uint64_t limit) {
    server_.options.pass_after_bytes_min /= scale;
    start_with(240 * mebibyte / scale);
    std::uint64_t peak = 0;
    for (unsigned second = 0; second < 10 * 86'400 && peak <= limit; second += scale) {
      write_after(scale * 1s);
      server_.pack_and_send();
      peak = std::max(peak, scale * bucket_.bytes);
      if (second % 3600 == 0) server_.prune();
    }
    return peak;
  }

  static constexpr std::uint64_t week_bytes_max = 2560 * mebibyte;
  TestTime time_;
  MeteredBucket bucket_;
  ModelServer server_{time_, ModelStore(time_), {}, {1, 1, 1}};
};

TEST_F(ArchiveVolume, AQuietStoreMakesOneCopyADay) {
  const std::uint64_t peak = peak_bytes(std::getenv("ARMAZEM_ARCHIVE_FULL_SIZE") != nullptr ? 1 : 60, week_bytes_max);
  std::printf("the archive had at most %ju MiB\n", std::uintmax_t{peak / mebibyte});
  EXPECT_LT(peak, week_bytes_max);
}

TEST_F(ArchiveVolume, FindsTooManyCopies) {
  planted_bug = Bug::copies_by_count;
  EXPECT_GT(peak_bytes(60, week_bytes_max), week_bytes_max);
}

TEST_F(ArchiveVolume, AnOutageOfAnHourLeavesFewObjects) {
  start_with(0);
  for (int second = 0; second < 3600; ++second) {
    write_after(1s);
    ASSERT_TRUE(server_.packer->step());
  }
  EXPECT_LT(server_.outbox->state().waiting(), 100U);
  for (int i = 0; i < 2; ++i) server_.pack_and_send();
  EXPECT_EQ(server_.lag_ms(), 0U);
}

TEST_F(ArchiveVolume, ASliceTakesAboutASecondAtTenMegabits) {
  std::chrono::milliseconds longest{0};
  bucket_.before_upload = [&](std::size_t bytes) {
    const std::chrono::milliseconds taken(30 + bytes / 1250);
    time_.pass(taken);
    longest = std::max(longest, taken);
  };
  start_with(20 * mebibyte);
  EXPECT_TRUE(longest > 900ms && longest < 1100ms) << longest.count();
}

TEST_F(ArchiveVolume, ConstantFlushesAddOneObjectASecond) {
  start_with(0);
  int marks = 0;
  for (int i = 0; i < 6000; ++i) {
    write_after(100ms);
    marks += server_.packer->mark() ? 1 : 0;
    server_.pack_and_send();
  }
  EXPECT_NEAR(marks, 600 + 64, 1);
}

TEST_F(ArchiveVolume, ConstantFlushesInAnOutageLeaveFewObjects) {
  start_with(0);
  for (int second = 0; second < 3600; ++second) {
    write_after(1s);
    std::ignore = server_.packer->mark();
    ASSERT_TRUE(server_.packer->step());
  }
  EXPECT_LT(server_.outbox->state().waiting(), 100U);
}

TEST_F(ArchiveVolume, ConstantFlushesDoNotOutrunSlowUploads) {
  start_with(0);
  bucket_.before_upload = [this](std::size_t /*bytes*/) {
    for (int i = 0; i < 3; ++i) {
      write_after(500ms);
      if (server_.packer->mark() || server_.outbox->state().waiting() < archive::Packer::busy_from) {
        ASSERT_TRUE(server_.packer->step());
      }
    }
  };
  bucket_.before_upload(0);
  for (int i = 0; i < 400; ++i) ASSERT_TRUE(server_.send());
  EXPECT_LT(server_.lag_ms(), 5000U);
}

}  // namespace
}  // namespace armazem::test
