// The two shortcuts of the embedded store's writes: an expiry that keeps its entry, and a replacement without a read.
#include <random>

#include "contract/rocksdb_fixture.h"
#include "support/paged_lists.h"
#include "support/scripted_transaction.h"

namespace armazem::test {
namespace {

class RocksdbShortcutsTest : public RocksdbTest {
 protected:
  void restart() {
    store_.reset();
    store_ = open(dir_.sub("data"));
  }
  void SetUp() override { restart(); }
  void set_clock(std::uint64_t ms) { time_.set_wall_ms(epoch_ms + ms); }

  void write(Script transaction) {
    Batch batch{{}, {std::move(transaction)}};
    const auto result = executor_.run(store_->write(std::move(batch), {.retention_ms = ApplyGuard::for_ever}, soon()));
    ASSERT_EQ(result.value().endings.front(), Ending::done);
  }
  // As SET does it. It is stamped by a clock that stands at 1 ms.
  void set(const std::string& name, std::optional<std::uint64_t> expiry_ms = {}) {
    const Script setting = script({name}, [expiry_ms](TransactionView& view) {
      const auto expires_at_ms = expiry_ms ? std::optional(epoch_ms + *expiry_ms) : std::nullopt;
      view.put(0, text_value("set"), expires_at_ms, TransactionView::Write::replacement);
      view.commit();
      return "";
    });
    setting->keys.front() = {key(name), false, !expiry_ms};
    write(setting);
  }
  void del(const std::string& name) {
    write(script({name}, [](TransactionView& view) {
      view.remove_if_stored(0);
      view.commit();
      return "";
    }));
  }
  bool is_set_blindly(const std::string& name) {
    const double before = metric_value("armazem_store_blind_writes_total");
    set(name);
    return metric_value("armazem_store_blind_writes_total") > before;
  }
  [[nodiscard]] bool has_surveyed() {
    int tries = 0;  // Each has a key of its own, because a key may share its bit with another one.
    return eventually([&] { return is_set_blindly("probe " + std::to_string(++tries)); });
  }
  Record record(const std::string& name) { return get(*store_, name).value().value(); }

  // Returns the number of announcements.
  std::size_t sweep_at(std::uint64_t ms, std::optional<std::uint64_t> trusted_ms = {}) {
    set_clock(ms);
    std::size_t announced = 0;
    for (int step = 0; step < 3; ++step) {  // An entry that has moved is met by a later step.
      const ExpireRequest request{epoch_ms + trusted_ms.value_or(ms), 100'000, false};
      announced += executor_.run(store_->expire(request, soon())).value().announced;
    }
    return announced;
  }

  std::unique_ptr<RocksdbStore> store_;
};

// ---- expiries

TEST_F(RocksdbShortcutsTest, ARenewedValueExpiresOnceAtItsLastTime) {
  for (const std::uint64_t expiry_ms : {100U, 200U, 300U}) set("session", expiry_ms);
  restart();
  EXPECT_EQ(sweep_at(250), 0U);
  EXPECT_EQ(bytes(*store_, "session"), "set");
  set("session", 400);
  EXPECT_EQ(sweep_at(399), 0U);
  EXPECT_EQ(sweep_at(400), 1U);
  EXPECT_TRUE(record("session").tombstone);
  EXPECT_EQ(sweep_at(100'000), 0U);
  EXPECT_EQ(get(*store_, "session").value(), std::nullopt);
}

TEST_F(RocksdbShortcutsTest, AValueThatAWrongClockHasAnnouncedIsSweptAfterItsRenewal) {
  set("session", 100);
  ASSERT_EQ(sweep_at(3'600'000, 10), 1U);
  set_clock(20);
  set("session", 200);
  EXPECT_EQ(sweep_at(150), 0U);
  EXPECT_EQ(sweep_at(200), 1U);
  EXPECT_TRUE(record("session").tombstone);
}

TEST_F(RocksdbShortcutsTest, AnExpiredValueThatIsSetAgainIsAnnouncedOnTimeWhileTheClockIsInDoubt) {
  set("k", 100);
  ASSERT_EQ(sweep_at(1'000, 10), 1U);
  set("k", 2'000);
  EXPECT_EQ(sweep_at(2'000, 10), 1U);
}

TEST_F(RocksdbShortcutsTest, AnExpiryThatMovesBackAndForthKeepsOneEntry) {
  for (std::uint64_t write = 0; write < 100; ++write) set("k", 10'000 + write * 7'919 % 1'000);
  del("k");
  set_clock(20'000);
  const ExpireRequest only_look{epoch_ms + 20'000, 1, false};
  EXPECT_EQ(executor_.run(store_->expire(only_look, soon())).value().lag_ms, 0U) << "an entry was left";
}

TEST_F(RocksdbShortcutsTest, TheEntryOfAnOverwrittenTombstoneRepeatsNoEvent) {
  set_clock(10);
  ASSERT_TRUE(has_surveyed());
  set("k");
  del("k");
  ASSERT_TRUE(is_set_blindly("k"));
  set("k", 90'000);
  EXPECT_EQ(sweep_at(100'000, 70'000), 1U);
}

// After each write, the key has exactly the expiry of that write, however the entries of earlier ones lie.
TEST_F(RocksdbShortcutsTest, RandomWritesExpireExactlyWhenTheyShould) {
  set_clock(10);
  ASSERT_TRUE(has_surveyed());
  std::mt19937_64 random(44);  // NOLINT(bugprone-random-generator-seed): A failure must be repeatable.
  std::map<std::string, std::uint64_t> expiries;
  std::size_t all_announced = 0;
  for (std::uint64_t now_ms = 10; now_ms < 600'000;) {
    for (int count = 0; count < 5; ++count) {
      const std::string name = std::to_string(random() % 12);
      const std::uint64_t kind = random() % 6;
      expiries.erase(name);
      if (kind == 0) del(name);
      if (kind == 1) set(name);
      if (kind > 1) set(name, expiries[name] = now_ms + 1 + random() % 30'000);
    }
    now_ms += random() % 10'000;
    const std::size_t announced = sweep_at(now_ms);
    for (const auto& [name, expiry_ms] : expiries) ASSERT_EQ(bytes(*store_, name) == "set", expiry_ms > now_ms) << name;
    ASSERT_EQ(announced, std::erase_if(expiries, [now_ms](const auto& entry) { return entry.second <= now_ms; }));
    all_announced += announced;
  }
  EXPECT_GT(all_announced, 30U);
}

// ---- blind writes

TEST_F(RocksdbShortcutsTest, ABlindWriteGetsAHigherVersionAfterARestartToo) {
  set_clock(1'000);
  write(increment("k", 500));
  const Version old = record("k").version;
  restart();
  ASSERT_TRUE(has_surveyed());
  ASSERT_TRUE(is_set_blindly("k"));
  EXPECT_GT(record("k").version, old);
  EXPECT_EQ(record("k").history.entries().back().effect, Effect::created_or_replaced);
  EXPECT_EQ(bytes(*store_, "k"), "set");
}

TEST_F(RocksdbShortcutsTest, AHeadIsReadBeforeItIsReplacedBecauseItsPagesMustGo) {
  set_clock(1'000);
  write(push_numbers("before the start", 200));
  restart();
  ASSERT_TRUE(has_surveyed());
  write(push_numbers("after the survey", 200));
  EXPECT_FALSE(is_set_blindly("before the start"));
  EXPECT_FALSE(is_set_blindly("after the survey"));
}

TEST_F(RocksdbShortcutsTest, ARepeatedRequestIsRecognisedAfterASet) {
  set_clock(1'000);
  ASSERT_TRUE(apply(*store_, {put("before the start", "put", 5)}).has_value());
  restart();
  ASSERT_TRUE(has_surveyed());
  ASSERT_TRUE(apply(*store_, {put("after the survey", "put", 5)}).has_value());
  for (const std::string name : {"before the start", "after the survey"}) {
    EXPECT_FALSE(is_set_blindly(name));
    EXPECT_FALSE(is_set_blindly(name));
    EXPECT_TRUE(apply(*store_, {put(name, "put", 900, 5)}).value().front().replayed);
    EXPECT_EQ(bytes(*store_, name), "set");
  }
}

TEST_F(RocksdbShortcutsTest, AVersionThatIsAheadOfTheClockDoesNotSpread) {
  set_clock(1'000);
  ASSERT_TRUE(has_surveyed());
  write(increment("ahead", 3'600'000));
  EXPECT_FALSE(is_set_blindly("other"));
  EXPECT_LT(record("other").version.ms(), epoch_ms + 1'000);
  set_clock(3'600'000);
  EXPECT_TRUE(is_set_blindly("other"));
}

TEST_F(RocksdbShortcutsTest, AKeyThatAnotherTransactionOfTheBatchNeedsIsRead) {
  set_clock(1'000);
  ASSERT_TRUE(has_surveyed());
  write(increment("k"));
  const Script refrains = script({"k"}, [](TransactionView& /*view*/) { return ""; });
  refrains->keys.front() = {key("k"), false, true};
  const Script adds = increment("k");
  ASSERT_TRUE(executor_.run(store_->write({{}, {refrains, adds}}, {}, soon())).has_value());
  EXPECT_EQ(adds->answer, "2");
}

}  // namespace
}  // namespace armazem::test
