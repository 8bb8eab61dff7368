// A month of the real packer, sender, pruning and restore, with a simulated store, bucket and time.
//
// The faults are crashes, failed calls and lost answers, outages, lost logs, a full disk, a clock that jumps, a bucket
// that is emptied, a lost disk, and the old server that returns. ARMAZEM_ARCHIVE_SEEDS=N runs more months.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <deque>
#include <random>
#include <set>
#include <stdexcept>

#include "archive/model_store.h"
#include "archive/packer.h"
#include "archive/planted.h"
#include "archive/pruner.h"
#include "archive/restore.h"
#include "archive/sender.h"
#include "io/log.h"
#include "support/memory_bucket.h"
#include "support/test_time.h"

namespace armazem::test {
namespace {

using namespace archive;
using namespace std::chrono_literals;

constexpr auto tick_time = 4min;
constexpr int ticks_per_day = 24h / tick_time;

void demand(bool holds, const std::string& otherwise) {
  if (!holds) throw std::runtime_error(otherwise);
}

// A change may fail before or after its effect.
class FailingBucket final : public Bucket {
 public:
  FailingBucket(Bucket& real, std::function<bool()> fails) : real_(real), fails_(std::move(fails)) {}

  Result<bool> create(std::uint64_t number, std::string_view bytes) override {
    return attempt([&] { return real_.create(number, bytes); });
  }
  Result<std::optional<std::string>> read(std::uint64_t number, std::size_t bytes_max) override {
    return attempt([&] { return real_.read(number, bytes_max); });
  }
  Result<std::optional<std::uint64_t>> first_after(std::uint64_t number) override {
    return attempt([&] { return real_.first_after(number); });
  }
  Result<void> remove(std::uint64_t number) override {
    return attempt([&] { return real_.remove(number); });
  }

 private:
  template <class Call>
  std::invoke_result_t<Call> attempt(Call call) {
    if (fails_()) return fail(ErrorCode::unavailable, "no connection");
    auto result = call();
    if (fails_()) return fail(ErrorCode::unavailable, "no answer");
    return result;
  }

  Bucket& real_;
  const std::function<bool()> fails_;
};

struct Machine {
  Machine(const TimeSource& time, std::function<bool()> fails) : store(time), disk(files, std::move(fails)) {}
  ModelStore store;
  MemoryBucket files;
  FailingBucket disk;
  std::optional<Outbox> outbox;
  std::optional<Packer> packer;
  std::optional<Sender> sender;
};

class Month {
 public:
  explicit Month(std::uint64_t seed) : random_(seed) {
    time_.hold_still();
    options_.keep = 24h;
    options_.change_bytes_max = 6000;
    options_.slice_bytes_max = 60;
    options_.pass_after_bytes_min = (20 + random_() % 100) * options_.object_bytes_min;
    options_.outbox_bytes_max = 150'000;
    start(*server_);
    demand(server_->sender->step().value(), "the chain does not begin");
    write(*server_);
  }

  void run() {
    for (int day = 0; day < 30; ++day) {
      is_calm_ = false;
      for (int i = 0; i < ticks_per_day; ++i) {
        strike();
        tick();
      }
      recover();
    }
    for (int i = 0; i < 2 * ticks_per_day; ++i) tick();
    demand(bucket_.objects.size() < std::size_t{2} * ticks_per_day, "old objects are not removed");
  }

 private:
  bool one_in(int cases) { return random_() % static_cast<unsigned>(cases) == 0; }
  bool every_days(int days) { return one_in(days * ticks_per_day); }
  std::unique_ptr<Machine> new_machine() {
    return std::make_unique<Machine>(time_, [this] { return !is_calm_ && one_in(500); });
  }

  void start(Machine& machine) {
    const bool was_calm = std::exchange(is_calm_, true);
    demand(machine.outbox.emplace(machine.disk).open().has_value(), "the outbox does not open");
    machine.packer.emplace(machine.store, *machine.outbox, options_, time_);
    machine.sender.emplace(link_, *machine.outbox, time_);
    demand(machine.packer->begin(random_()).has_value(), "the packer does not begin");
    is_calm_ = was_calm;
  }

  // Each batch also writes a number of its own, so no mixture of states equals a real one.
  void write(Machine& machine) {
    const std::string name = std::to_string(random_() % 40);
    const std::string value = std::to_string(states_.size());
    std::string entries;
    ArchiveEntry{0, name, one_in(4) ? std::nullopt : std::optional<std::string_view>(value)}.append_to(entries);
    ArchiveEntry{0, "state", value + std::string(one_in(50) ? 7000 : 0, ' ')}.append_to(entries);
    machine.store.write(entries);
    states_.insert(digest_of(machine.store.content));
  }
  static std::size_t digest_of(const Content& content) {
    std::string all;
    for (const auto& [name, value] : content) all.append(name).append("=").append(value).append(";");
    return std::hash<std::string>()(all);
  }

  void tick(bool writes = true) {
    time_.pass(tick_time);
    for (std::uint64_t count = writes ? random_() % 3 : 0; count > 0; --count) write(*server_);
    std::ignore = server_->packer->step();
    for (std::uint64_t count = is_calm_ ? 1000 : random_() % 5; count > 0 && send(); --count) {
    }
    if (one_in(15)) std::ignore = prune(link_, *server_->outbox, options_.keep);
    while (promised_.size() > 1 && promised_[1].at + options_.keep <= time_.now()) promised_.pop_front();
    if (promised_.empty()) return;
    demand(bucket_.objects.contains(promised_.front().head.restore_from), "a needed object is gone");
    if (one_in(60)) check_restore(promised_[random_() % promised_.size()].head);
  }

  bool send() {
    const Result<bool> sent = server_->sender->step();
    demand(sent || !means_replaced(sent.error()), "the only server stops");
    if (!sent.value_or(false)) return false;
    const ObjectHead head = server_->outbox->state().sent;
    // An object is promised from the time at which it was packed.
    const auto packed_at = time_.now() - std::chrono::milliseconds(server_->packer->age_ms() - head.age_ms);
    if (head.restore_from > emptied_until_) promised_.push_back({head, packed_at});
    return true;
  }

  Result<Content> restore(const ObjectHead& last) {
    Content content;
    const auto apply = [&](const OpenedObject& object) {
      apply_entries(object.entries, content);
      return Result<void>();
    };
    if (Result<void> read = read_state(bucket_, last, apply, std::launch::deferred); !read) return fail(read.error());
    demand(states_.contains(digest_of(content)), "a restore gives a state that never existed");
    return content;
  }
  void check_restore(const ObjectHead& head) {
    demand(restore(head).has_value(), "a needed object is gone");
    const Result<ObjectHead> found = choose_state(bucket_, {.time_ms = head.time_ms});
    demand(found && found->time_ms == head.time_ms, "a time is not found");
  }

  void recover() {
    is_calm_ = true;
    server_->store.is_full = false;
    for (int i = 0; i < 30; ++i) tick(false);
    const Result<ObjectHead> newest = choose_state(bucket_, {});
    demand(newest && restore(*newest) == server_->store.content, "the archive does not catch up");
    demand(server_->outbox->state().covered_age_ms() == server_->packer->age_ms(), "the lag stays");
    demand(server_->files.objects.size() == 1, "the outbox keeps files");
  }

  void strike() {
    if (one_in(100)) start(*server_);
    if (one_in(is_down_ ? 25 : 300)) is_down_ = !is_down_;
    if (one_in(server_->store.is_full ? 30 : 600)) server_->store.is_full = !server_->store.is_full;
    if (every_days(3)) {
      for (int i = 0; i < 5; ++i) write(*server_);
      server_->store.release(std::nullopt);
    }
    // The clock jumps by years, in either direction, to a time that it has not shown.
    if (every_days(2)) time_.set_wall_ms(1'000'000'000'000 + (++jumps_ * 37 % 101) * 30'000'000'001);
    if (every_days(15) && !bucket_.objects.empty()) {
      emptied_until_ = bucket_.objects.rbegin()->first;
      bucket_.objects.clear();
      promised_.clear();
      old_.reset();  // Nothing is left that could tell it from the new server.
    }
    if (!old_ && every_days(1)) lose_disk();
    if (old_ && every_days(2)) let_old_server_return();
  }

  void lose_disk() {
    const Result<ObjectHead> last = choose_state(bucket_, {});
    const Result<Content> content = last ? restore(*last) : fail(last.error());
    if (!content) return;
    old_ = std::exchange(server_, new_machine());
    server_->store.content = *content;
    time_.pass(1s);
    demand(take_over(bucket_, server_->files, *last, 0, random_(), time_.wall_ms()).has_value(), "no takeover");
    start(*server_);
  }

  void let_old_server_return() {
    time_.pass(tick_time);
    if (one_in(2)) start(*old_);
    const auto before = bucket_.objects;
    old_->store.is_full = is_down_ = false;
    for (int i = 0; i < 100 && old_; ++i) {
      write(*old_);
      std::ignore = old_->packer->step();
      if (const Result<bool> sent = old_->sender->step(); !sent && means_replaced(sent.error())) old_.reset();
    }
    demand(!old_ && bucket_.objects == before, "a second server goes on");
  }

  struct Promise {
    ObjectHead head;
    MonotonicTime at;
  };

  std::mt19937_64 random_;
  TestTime time_;
  Options options_;
  bool is_calm_ = true;
  bool is_down_ = false;
  std::uint64_t jumps_ = 0;
  std::uint64_t emptied_until_ = 0;
  MemoryBucket bucket_;
  FailingBucket link_{bucket_, [this] { return !is_calm_ && (is_down_ || one_in(200)); }};
  std::set<std::size_t> states_;
  std::deque<Promise> promised_;  // The first is the state at the beginning of `keep`.
  std::unique_ptr<Machine> server_ = new_machine();
  std::unique_ptr<Machine> old_;
};

std::string first_violation(Bug bug, std::uint64_t seeds) {
  log::setup(log::Level::off, log::Format::text);
  planted_bug = bug;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    try {
      Month(seed).run();
    } catch (const std::runtime_error& violation) {
      return "seed " + std::to_string(seed) + ": " + violation.what();
    }
  }
  return "";
}

TEST(ArchiveSimulation, KeepsItsPromises) {
  const char* const seeds = std::getenv("ARMAZEM_ARCHIVE_SEEDS");
  EXPECT_EQ(first_violation(Bug::none, seeds != nullptr ? std::stoull(seeds) : 5), "");
}

TEST(ArchiveSimulation, FindsPlantedBugs) {
  EXPECT_THAT(first_violation(Bug::prunes_a_needed_object, 5), testing::HasSubstr("a needed object is gone"));
  EXPECT_THAT(first_violation(Bug::overlooks_a_gap, 5), testing::HasSubstr("a state that never existed"));
  EXPECT_THAT(first_violation(Bug::old_server_goes_on, 5), testing::HasSubstr("a second server goes on"));
}

}  // namespace
}  // namespace armazem::test
