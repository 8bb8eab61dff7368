// Random producers and workers meet the rules of a full disk, with the default reserve.
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <vector>

#include "adapters/rocksdb/write/reserve_rules.h"

namespace armazem::rocks {
namespace {

class DiskModel {
 public:
  static constexpr std::int64_t reserve = std::int64_t{128} << 20;

  explicit DiskModel(std::uint64_t seed) : random_(seed), job_bytes_(draw(100, 500'000)), workers_(10) {}

  // The producers try this many jobs in each step of 100 ms.
  void run(int steps, std::int64_t jobs_per_step) {
    for (int step = 0; step < steps && !testing::Test::HasFailure(); ++step) {
      now_ += std::chrono::milliseconds(100);
      for (std::int64_t i = 0; i < jobs_per_step; ++i) queued_ += add(draw(0, 9) == 0 ? Shape::hash : Shape::list);
      for (Worker& worker : workers_) worker.is_busy ? end_job(worker) : take_job(worker);
      EXPECT_LE(rules_.sums.overdraft, reserve / 2) << "compactions need the other half";
      EXPECT_EQ(rules_.sums.shares + rules_.sums.overdraft, grown_);
    }
  }
  std::int64_t draw(std::int64_t least, std::int64_t most) {
    return std::uniform_int_distribution<std::int64_t>(least, most)(random_);
  }
  [[nodiscard]] std::int64_t queued() const noexcept { return queued_; }
  [[nodiscard]] int lost() const noexcept { return lost_; }

 private:
  struct Worker {
    bool is_busy = false;
    MonotonicTime done_at;
    std::int64_t added_before = 0;
    std::int64_t promised_bytes = 0;
  };

  bool write(const Footprint& footprint, ReserveClaim::Pop pop) {
    const auto admission =
        rules_.judge(footprint, {.sender = ReserveClaim::Sender::connection, .pop = pop}, reserve, now_);
    if (admission == ReserveRules::Admission::refused) return false;
    rules_.charge(footprint.growth(), admission);
    grown_ += footprint.growth();
    return true;
  }

  // Returns the number of jobs that have entered the queue.
  int add(Shape shape) {
    Footprint footprint;
    footprint.add_key(ValueOutline{shape, 1}, ValueOutline{shape, 2});
    footprint.add_bytes(0, static_cast<std::uint64_t>(job_bytes_));
    if (!write(footprint, ReserveClaim::Pop::none)) return 0;
    added_ += job_bytes_;
    return shape == Shape::list ? 1 : 0;
  }

  void take_job(Worker& worker) {
    Footprint footprint;
    footprint.add_key(ValueOutline{Shape::list, 2}, ValueOutline{Shape::list, 1});
    footprint.add_bytes(static_cast<std::uint64_t>(job_bytes_), 0);
    const std::int64_t overdraft = rules_.sums.overdraft;
    if (queued_ == 0 || !write(footprint, ReserveClaim::Pop::single)) return;
    --queued_;
    // Once producers are far ahead, only half of what they have left is promised.
    const std::int64_t promised_bytes = std::min(std::int64_t{18} << 20, (reserve / 2 - overdraft) / 2);
    worker = {true, now_ + std::chrono::milliseconds(draw(0, 3'000)), added_, promised_bytes};
  }

  void end_job(Worker& worker) {
    if (now_ < worker.done_at) return;
    worker.is_busy = false;
    if (draw(0, 3) != 0) return;
    const int returned = add(Shape::list);
    queued_ += returned;
    lost_ += 1 - returned;
    if (returned == 0) {
      EXPECT_GT(added_ + job_bytes_ - worker.added_before, worker.promised_bytes);
    }
  }

  std::mt19937_64 random_;
  const std::int64_t job_bytes_;
  std::vector<Worker> workers_;
  ReserveRules rules_{reserve};
  MonotonicTime now_{std::chrono::hours(1)};
  std::int64_t queued_ = 300;
  std::int64_t grown_ = 0;
  std::int64_t added_ = 0;
  int lost_ = 0;
};

TEST(ReserveModel, AJobIsLostOnlyBesideProducersThatFillTheRoomAndTheQueueDrainsWhenTheyStop) {
  int seeds_with_a_loss = 0;
  for (std::uint64_t seed = 0; seed < 100 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    DiskModel model(seed);
    for (int phase = 0; phase < 4; ++phase) model.run(static_cast<int>(model.draw(1, 40)), model.draw(1, 12));
    const int lost = model.lost();
    for (int minutes = 0; minutes < 20 && model.queued() > 0; ++minutes) model.run(600, 0);
    EXPECT_EQ(model.queued(), 0);
    seeds_with_a_loss += lost > 0 ? 1 : 0;
  }
  EXPECT_GT(seeds_with_a_loss, 0) << "the seeds must reach the limit";
}

// RQ changes a hash after each pop, and forgets its job if that fails.
TEST(ReserveModel, ASmallWriteOfAnyKindIsAdmittedRightAfterATaking) {
  using Admission = ReserveRules::Admission;
  const auto change = [](Shape shape, std::uint64_t members_after, std::uint64_t bytes_after) {
    Footprint footprint;
    footprint.add_key(ValueOutline{shape, 1}, ValueOutline{shape, members_after});
    footprint.add_bytes(1'000, bytes_after);
    return footprint;
  };
  int takings = 0;
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    DiskModel dice(seed);
    ReserveRules rules(DiskModel::reserve);
    MonotonicTime now{std::chrono::hours(1)};
    const auto writable = static_cast<std::uint64_t>(dice.draw(4, 128) << 20);
    const auto write = [&](const Footprint& footprint, ReserveClaim::Pop pop = ReserveClaim::Pop::none) {
      const Admission admission =
          rules.judge(footprint, {.sender = ReserveClaim::Sender::connection, .pop = pop}, writable, now);
      if (admission != Admission::refused) rules.charge(footprint.growth(), admission);
      return admission != Admission::refused;
    };
    for (int step = 0; step < 200; ++step) {
      now += std::chrono::milliseconds(dice.draw(0, 4'000));
      rules.note_disk(DiskModel::reserve, static_cast<std::uint64_t>(dice.draw(0, 120) << 20));
      ASSERT_TRUE(write(change(Shape::hash, 1, 1'000))) << "a heartbeat needs no pop; seed " << seed;
      write(change(Shape::list, 2, static_cast<std::uint64_t>(dice.draw(0, 1'000'000))));
      if (!write(change(Shape::list, 0, 0), ReserveClaim::Pop::single)) continue;
      ++takings;
      for (const Footprint& next :
           {change(Shape::hash, 1, 1'000), change(Shape::string, 1, 1'100), change(Shape::list, 2, 2'000)})
        ASSERT_TRUE(write(next)) << "seed " << seed << ", step " << step;
    }
  }
  EXPECT_GT(takings, 1'000);
}

TEST(ReserveModel, WithoutProducersNoJobIsLost) {
  for (std::uint64_t seed = 0; seed < 100; ++seed) {
    DiskModel model(seed);
    model.run(1'500, 0);
    EXPECT_EQ(model.lost() + model.queued(), 0) << "seed " << seed;
  }
}

}  // namespace
}  // namespace armazem::rocks
