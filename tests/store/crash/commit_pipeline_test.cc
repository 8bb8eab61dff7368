// Batches that are decided while the disk holds the sync of an earlier one (docs/design/writes.md).
#include <format>
#include <future>
#include <set>

#include "contract/rocksdb_fixture.h"
#include "service/group_commit.h"
#include "support/feed_recorder.h"
#include "support/paged_lists.h"
#include "support/unreliable_file_system.h"

namespace armazem::test {
namespace {

using namespace std::chrono_literals;

Script deletion_of(const std::string& name) {
  return script({name}, [](TransactionView& view) {
    view.remove_if_stored(0);
    view.commit();
    return "";
  });
}

Script lock_until(std::uint64_t ms) {
  return script({"lock"}, [ms](TransactionView& view) {
    view.put(0, text_value("1"), epoch_ms + ms, TransactionView::Write::replacement);
    view.commit();
    return "";
  });
}

Script count_of_keys() {
  return script({}, [](TransactionView& view) { return std::to_string(view.list_keys("", "").entries.size()); });
}

// The batch after this one begins a survey of the keys.
Script needless_reads() {
  std::vector<std::string> names(200);
  for (std::size_t i = 0; i < names.size(); ++i) names[i] = "absent " + std::to_string(i);
  return total_of(names);
}

// A call that should wait gets this long to show that it does not.
template <class T>
bool is_waiting(const std::future<T>& call) {
  return call.wait_for(300ms) == std::future_status::timeout;
}

class HeldSync : public RocksdbTest {
 protected:
  void SetUp() override {
    time_.hold_still();
    time_.set_wall_ms(epoch_ms);
    RocksdbOptions options = options_at(dir_.sub("data"));
    options.test_file_system = disk_ = std::make_shared<UnreliableFileSystem>(options.path);
    store_ = open(options);
  }
  void TearDown() override { disk_->release_syncs(); }

  Result<BatchResult> write(const Script& transaction, bool takes_ticket = false) {
    Batch batch = tiny_pages({transaction});
    batch.takes_ticket = takes_ticket;
    return TestExecutor().run(store_->write(std::move(batch), {.retention_ms = ApplyGuard::for_ever}, soon()));
  }
  // These two return the answer.
  std::string commit(const Script& transaction) { return write(transaction) ? transaction->answer : "failed"; }
  std::string decide(const Script& transaction) {
    const Result<BatchResult> decided = write(transaction, true);
    if (decided) tickets_.push_back(decided->ticket);
    return decided ? transaction->answer : "failed";
  }
  std::future<std::string> begin(const Script& transaction) {
    return std::async(std::launch::async, [this, transaction] { return decide(transaction); });
  }
  void hold(const Script& transaction) {
    disk_->hold_syncs();
    decide(transaction);
    ASSERT_TRUE(eventually([&] { return disk_->held_syncs() == 1; }));
  }
  void release() {
    disk_->release_syncs();
    ASSERT_TRUE(eventually([&] { return tickets_.back()->has_ended(); }));
  }
  void finish_survey() {
    ASSERT_TRUE(
        eventually([&] { return write(total_of({"x"})) && metric_value("armazem_store_key_surveys_total") > 0; }));
  }

  std::shared_ptr<UnreliableFileSystem> disk_;
  std::unique_ptr<RocksdbStore> store_;
  std::vector<CommitTicket> tickets_;
};

TEST_F(HeldSync, OnlyLaterBatchesSeeABatchBeforeItsSync) {
  FeedRecorder feed(store_->feed());
  hold(increment("a"));
  EXPECT_EQ(decide(total_of({"a"})), "1");
  EXPECT_EQ(decide(increment("a")), "2");
  decide(deletion_of("a"));
  EXPECT_EQ(decide(increment("a")), "1");
  decide(increment("b"));
  decide(deletion_of("b"));
  EXPECT_EQ(bytes(*store_, "a"), "(none)");
  EXPECT_EQ(feed.lines(), FeedLines());
  EXPECT_TRUE(executor_.run(store_->read_changes({}, soon())).value().changes.empty());
  for (const CommitTicket& ticket : tickets_) EXPECT_TRUE(ticket && !ticket->has_ended());

  release();
  EXPECT_EQ(metric_value("armazem_store_batches_total"), 2);
  EXPECT_EQ(feed.lines(), FeedLines({"written a", "written a", "deleted a", "written a", "written b", "deleted b"}));
  EXPECT_EQ(executor_.run(store_->read_changes({}, soon())).value().changes.size(), 6U);
  EXPECT_EQ(bytes(*store_, "a") + "," + bytes(*store_, "b"), "1,");
}

TEST_F(HeldSync, APowerCutLeavesTheFirstBatchesOfASharedWriteWhole) {
  hold(push_numbers("from", 100));
  for (int i = 0; i < 60; ++i) EXPECT_EQ(decide(move_number("from", "to")), std::to_string(i));
  disk_->release_syncs(1);
  ASSERT_TRUE(eventually([&] { return tickets_.front()->has_ended() && disk_->held_syncs() == 1; }));
  std::set<int> counts;
  for (unsigned seed = 0; seed < 40; ++seed) {
    std::mt19937_64 random(seed);
    const std::string copy = dir_.sub(std::to_string(seed));
    disk_->copy_as_after_power_loss(copy, random);
    const std::vector<Script> sums = {sum_of_lists({"from"}), sum_of_lists({"to"})};
    ASSERT_TRUE(executor_.run(open(copy)->write(tiny_pages(sums), {}, soon())));
    const int moved = std::stoi(sums[1]->answer);
    const int moved_sum = moved * (moved - 1) / 2;
    EXPECT_EQ(sums[0]->answer, std::format("{} {}", 100 - moved, 4950 - moved_sum));
    EXPECT_EQ(sums[1]->answer, std::format("{} {}", moved, moved_sum));
    counts.insert(moved);
  }
  EXPECT_TRUE(counts.contains(0) && counts.contains(60) && counts.size() > 2);
}

TEST_F(HeldSync, ASurveyFindsTheKeysOfDeferredBatches) {
  hold(increment("a"));
  decide(needless_reads());
  auto surveying = begin(increment("b"));
  EXPECT_TRUE(is_waiting(surveying));
  disk_->release_syncs();
  surveying.wait();
  finish_survey();
  EXPECT_EQ(commit(increment("a")), "2");
}

TEST_F(HeldSync, ASurveyFindsTheKeysOfAFailedWriteThatHasSurvived) {
  hold(increment("a"));
  decide(needless_reads());
  auto surveying = begin(increment("b"));
  EXPECT_TRUE(is_waiting(surveying));
  disk_->fail_syncs(".wal", 1);
  disk_->release_syncs();
  surveying.wait();
  finish_survey();
  EXPECT_EQ(commit(increment("a")), "2");
}

TEST_F(HeldSync, ALockThatIsBeingRenewedDoesNotVanish) {
  commit(lock_until(100));
  hold(increment("a"));
  decide(lock_until(900));
  time_.set_wall_ms(epoch_ms + 200);
  decide(increment("a"));
  const Script look = total_of({"lock"});
  auto reading = std::async(std::launch::async, [&] { return TestExecutor().run(store_->read(*look, 1000, soon())); });
  EXPECT_TRUE(is_waiting(reading));
  disk_->release_syncs(1);
  EXPECT_TRUE(is_waiting(reading));
  release();
  EXPECT_TRUE(reading.get());
  EXPECT_EQ(look->answer, "1");
}

TEST_F(HeldSync, AListOfKeysHasThoseOfDeferredBatches) {
  hold(increment("a"));
  auto listing = begin(count_of_keys());
  EXPECT_TRUE(is_waiting(listing));
  disk_->release_syncs();
  EXPECT_EQ(listing.get(), "1");
}

TEST_F(HeldSync, TheSweepLeavesALockThatIsBeingRenewed) {
  commit(lock_until(100));
  hold(lock_until(900));
  time_.set_wall_ms(epoch_ms + 200);
  auto sweeping = std::async(std::launch::async, [&] { return TestExecutor().run(store_->expire({}, soon())); });
  EXPECT_TRUE(is_waiting(sweeping));
  release();
  EXPECT_EQ(sweeping.get().value().announced, 0U);
  EXPECT_EQ(bytes(*store_, "lock"), "1");
}

TEST_F(HeldSync, BatchesBehindAFailedSyncAreWrittenAgainInOrder) {
  commit(push_numbers("from", 100));
  hold(increment("a"));
  FeedRecorder feed(store_->feed());
  decide(total_of({"a"}));
  decide(increment("b"));
  decide(deletion_of("b"));
  decide(increment("a"));
  disk_->fail_syncs(".wal", 1);
  release();
  for (const CommitTicket& ticket : tickets_) EXPECT_TRUE(ticket->result());
  EXPECT_EQ(metric_value("armazem_store_recoveries_total"), 1);
  std::mt19937_64 random(std::random_device{}());  // All is synced, so the seed cannot matter.
  disk_->copy_as_after_power_loss(dir_.sub("copy"), random);

  EXPECT_EQ(commit(increment("a")), "3");
  EXPECT_EQ(feed.lines(), FeedLines({"written a", "written b", "deleted b", "written a", "written a"}));
  EXPECT_EQ(executor_.run(store_->read_changes({}, soon())).value().changes.size(), 6U);
  EXPECT_EQ(bytes(*open(dir_.sub("copy")), "a"), "2");
}

TEST_F(HeldSync, ABatchThatIsMissingFromTheLogIsWrittenAgain) {
  commit(push_numbers("from", 100));
  hold(increment("a"));
  for (int i = 0; i < 10; ++i) decide(move_number("from", "to"));
  disk_->fail_appends(".wal", 1);
  release();
  EXPECT_TRUE(tickets_.back()->result());
  EXPECT_EQ(metric_value("armazem_store_recoveries_total"), 1);
  EXPECT_EQ(commit(move_number("from", "to")), "10");
  EXPECT_EQ(commit(sum_of_lists({"from", "to"})), "100 4950");
}

TEST_F(HeldSync, ALockThatKeptBatchesRenewDoesNotVanish) {
  commit(lock_until(100));
  hold(increment("a"));
  decide(lock_until(900));
  time_.set_wall_ms(epoch_ms + 200);
  const Script look = total_of({"lock"});
  auto reading = std::async(std::launch::async, [&] { return TestExecutor().run(store_->read(*look, 1000, soon())); });
  disk_->fail_syncs(".wal", 1);
  disk_->release_syncs(1);
  ASSERT_TRUE(eventually([&] { return metric_value("armazem_store_recoveries_total") == 1; }));
  EXPECT_TRUE(is_waiting(reading));
  release();
  EXPECT_TRUE(reading.get());
  EXPECT_EQ(look->answer, "1");
}

TEST_F(HeldSync, AListOfKeysThatLacksThoseOfKeptBatchesIsRefused) {
  hold(increment("a"));
  auto listing = begin(count_of_keys());
  EXPECT_TRUE(is_waiting(listing));
  disk_->fail_syncs(".wal", 1);
  disk_->release_syncs();
  EXPECT_EQ(listing.get(), "failed");
  EXPECT_EQ(commit(count_of_keys()), "1");
}

TEST_F(HeldSync, ASecondFailureFailsAllLaterBatchesAndLeavesNothingOfThem) {
  commit(push_numbers("from", 100));
  FeedRecorder feed(store_->feed());
  hold(increment("a"));
  decide(total_of({"a"}));
  for (int i = 0; i < 10; ++i) decide(move_number("from", "to"));
  decide(increment("a"));
  disk_->fail_syncs(".wal", 2);
  release();
  for (const CommitTicket& ticket : tickets_) ASSERT_FALSE(ticket->result());
  EXPECT_EQ(tickets_.front()->result().error().code, ErrorCode::outcome_unknown);
  EXPECT_EQ(tickets_.back()->result().error().code, ErrorCode::unavailable);

  time_.pass(1s);
  EXPECT_EQ(commit(sum_of_lists({"from"})), "100 4950");
  EXPECT_EQ(commit(increment("a")), "2");
  EXPECT_EQ(feed.lines(), FeedLines({"loss", "written a"}));
  EXPECT_EQ(executor_.run(store_->read_changes({}, soon())).value().changes.size(), 3U);
}

TEST_F(HeldSync, ClosingTheStoreAmidAFailureEndsAllTickets) {
  hold(increment("a"));
  decide(increment("a"));
  disk_->fail_syncs(".wal", 2);
  disk_->release_syncs();
  store_.reset();
  for (const CommitTicket& ticket : tickets_) EXPECT_TRUE(ticket->has_failed());
}

TEST_F(HeldSync, TheBytesThatWaitAreBounded) {
  const auto upload = [](TransactionView& view) {
    view.put(0, text_value(std::string(900'000, 'v')), {}, TransactionView::Write::replacement);
    view.commit();
    return "stored";
  };
  hold(script({"a"}, upload));
  for (const char* name : {"b", "c"}) decide(script({name}, upload));
  auto fourth = begin(script({"d"}, upload));
  EXPECT_TRUE(is_waiting(fourth));
  disk_->release_syncs();
  EXPECT_EQ(fourth.get(), "stored");
}

TEST_F(HeldSync, CallersKeepTheirDeadlinesAndAStalledDiskGetsNoMore) {
  Applier applier(*store_, nullptr, time_);
  GroupCommit group(applier, store_->write_executor(), time_, {.pipeline = CommitPipeline::always});
  const auto submit = [&](std::chrono::seconds timeout) {
    const Deadline deadline = Deadline::after(time_.now(), timeout);
    return std::async(std::launch::async,
                      [&group, deadline] { return TestExecutor().run(group.submit(increment("a"), deadline)); });
  };
  disk_->hold_syncs();
  auto patient = submit(60s);
  EXPECT_TRUE(eventually([&] { return disk_->held_syncs() == 1; }));
  auto decided = submit(2s);
  EXPECT_TRUE(eventually([] { return metric_value("armazem_store_deferred_batches_total") == 2; }));
  time_.pass(3ms);
  auto late = submit(1s);
  EXPECT_TRUE(eventually([] { return metric_value("armazem_batcher_pending") == 1; }));
  EXPECT_TRUE(is_waiting(patient));
  time_.pass(2s);
  group.expire(time_.now());
  disk_->release_syncs();
  EXPECT_TRUE(patient.get());
  EXPECT_EQ(decided.get().error().code, ErrorCode::outcome_unknown);
  EXPECT_EQ(late.get().error().code, ErrorCode::deadline_exceeded);
  group.close();
  EXPECT_EQ(bytes(*store_, "a"), "2");
}

}  // namespace
}  // namespace armazem::test
