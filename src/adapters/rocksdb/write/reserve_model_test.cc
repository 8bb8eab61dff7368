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
    rules_.charge(footprint, admission);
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

// Clients rewrite their data in every way, and compactions free the old versions at random times, or never.
class RewriteModel {
 public:
  explicit RewriteModel(std::uint64_t seed) : dice_(seed), compacts_(seed % 2 == 0) {}

  void rewrite() {
    now_ += std::chrono::milliseconds(dice_.draw(0, 300));
    if (compacts_ && dice_.draw(0, 200) == 0) old_bytes_ = dice_.draw(0, old_bytes_);
    const Shape shape = dice_.draw(0, 1) == 0 ? Shape::string : Shape::hash;
    const std::int64_t bytes = std::int64_t{1} << dice_.draw(10, 20);
    const ValueOutline value{shape, 1, dice_.draw(0, 1) == 0};
    if (dice_.draw(0, 1) == 0) {
      write(value, value, bytes, bytes + dice_.draw(-50, 50));
    } else {
      EXPECT_TRUE(write(value, std::nullopt, bytes, 0)) << "deletes go on";
      write(std::nullopt, value, 0, bytes);
    }
    EXPECT_LE(old_bytes_ + data_bytes_, DiskModel::reserve / 16 * 11) << "the rest is for compactions";
  }

  // RQ changes a hash after each pop, and forgets its job if that fails. Returns false while takings pause.
  bool move_job() {
    if (!write(ValueOutline{Shape::list, 2}, ValueOutline{Shape::list, 1}, 4'000, 3'000, ReserveClaim::Pop::single))
      return false;
    EXPECT_TRUE(write(ValueOutline{Shape::hash, 1}, ValueOutline{Shape::hash, 1}, 60'000, 60'000));
    EXPECT_TRUE(write(ValueOutline{Shape::list, 1}, ValueOutline{Shape::list, 2}, 3'000, 4'000));
    return true;
  }

  void rest_and_compact() {
    now_ += ReserveRules::pause;
    old_bytes_ = 0;
  }

 private:
  bool write(const std::optional<ValueOutline>& before, const std::optional<ValueOutline>& after,
             std::int64_t bytes_before, std::int64_t bytes_after, ReserveClaim::Pop pop = ReserveClaim::Pop::none) {
    Footprint footprint;
    footprint.add_key(before, after);
    footprint.add_bytes(static_cast<std::uint64_t>(bytes_before), static_cast<std::uint64_t>(bytes_after));
    const auto grown = static_cast<std::uint64_t>(std::max<std::int64_t>(old_bytes_ + data_bytes_, 0));
    rules_.note_disk(grown, grown);
    const auto admission =
        rules_.judge(footprint, {.sender = ReserveClaim::Sender::connection, .pop = pop}, DiskModel::reserve, now_);
    if (admission == ReserveRules::Admission::refused) return false;
    rules_.charge(footprint, admission);
    old_bytes_ += bytes_before;
    data_bytes_ += footprint.growth();
    return true;
  }

  DiskModel dice_;
  const bool compacts_;
  ReserveRules rules_{DiskModel::reserve};
  MonotonicTime now_{std::chrono::hours(1)};
  std::int64_t old_bytes_ = 0;
  std::int64_t data_bytes_ = 0;
};

TEST(ReserveModel, RewritesLeaveRoomForCompactionsAndPauseTakingsBeforeAWorkerIsRefused) {
  int paused = 0;
  for (std::uint64_t seed = 0; seed < 100 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    RewriteModel model(seed);
    for (int step = 0; step < 2'000 && !HasFailure(); ++step) {
      model.rewrite();
      if (step % 10 == 0 && !model.move_job()) ++paused;
    }
    model.rest_and_compact();
    EXPECT_TRUE(model.move_job());
  }
  EXPECT_GT(paused, 0) << "the seeds must reach the limit";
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
