// Transactions on PostgreSQL: races for keys without a row, and commits whose answer is lost.
#include <array>
#include <atomic>
#include <latch>
#include <thread>

#include "contract/postgres_fixture.h"
#include "support/paged_lists.h"
#include "support/scripted_transaction.h"

namespace armazem::test {
namespace {

Result<BatchResult> run_script(Store& store, const Script& one) {
  return run_task(store.write({{}, {one}}, {}, soon()));
}

// `meanwhile` runs once, after the rows were read and before the commit.
Script interrupted(const Script& inner, std::function<void()> meanwhile) {
  auto outer = script({}, [inner, pending = std::move(meanwhile)](TransactionView& view) mutable {
    if (pending) std::exchange(pending, nullptr)();
    inner->run(view);
    return inner->answer;
  });
  outer->keys = inner->keys;
  return outer;
}

Script create_if_neither_exists(const std::string& mine, const std::string& other) {
  return script({mine, other}, [](TransactionView& view) {
    if (view.get(0).live || view.get(1).live) return "lost";
    add_at(view, 0, 1);
    view.commit();
    return "won";
  });
}

// The second store has loops of its own, so a transaction of the first may wait for it.
class PostgresRaceTest : public PostgresTest {
 protected:
  void SetUp() override {
    PostgresTest::SetUp();
    if (IsSkipped()) return;
    first_ = open();
    second_ = PostgresStore::open(options(), second_loops_).value();
  }

  io::LoopGroup second_loops_{"pg-second", 1};
  std::unique_ptr<PostgresStore> first_;
  std::unique_ptr<PostgresStore> second_;
};

TEST_F(PostgresRaceTest, AKeyThatIsCreatedAfterItWasReadAsAbsentIsNoticed) {
  const Script right = create_if_neither_exists("right", "left");
  const Script left = interrupted(create_if_neither_exists("left", "right"),
                                  [&] { EXPECT_TRUE(run_script(*second_, right).has_value()); });
  value_of(run_script(*first_, left));
  EXPECT_EQ(right->answer, "won");
  EXPECT_EQ(left->answer, "lost");
  EXPECT_EQ(schema_->session().run("SELECT count(*) FROM armazem_records"), "1");
}

TEST_F(PostgresRaceTest, OfTwoThatCreateTheirKeyIfNeitherExistsOneWins) {
  for (int round = 0; round < 40; ++round) {
    const std::string name = std::to_string(round);
    const Script left = create_if_neither_exists("left" + name, "right" + name);
    const Script right = create_if_neither_exists("right" + name, "left" + name);
    std::jthread beside([&] { EXPECT_TRUE(run_script(*second_, right).has_value()); });
    EXPECT_TRUE(run_script(*first_, left).has_value());
    beside.join();
    ASSERT_NE(left->answer, right->answer) << "round " << round;
  }
}

TEST_F(PostgresRaceTest, AnOpenedKeyThatIsCreatedAfterItWasReadAsAbsentIsNoticed) {
  const Script right = increment("right");
  const Script left = script({"left"}, [&](TransactionView& view) {
    const bool has_lost = view.get(view.open(key("right"))).live;
    if (!view.workspace().is_void() && right->runs == 0) {
      EXPECT_TRUE(run_script(*second_, right).has_value());
    }
    if (has_lost) return "lost";
    add_at(view, 0, 1);
    view.commit();
    return "won";
  });
  value_of(run_script(*first_, left));
  EXPECT_EQ(left->answer, "lost");
}

// Each declares one list and opens the other, so they take their locks in opposite orders.
TEST_F(PostgresRaceTest, KeysThatAreOpenedOutOfOrderCauseNoDeadlock) {
  const auto move_many = [](Store& store, const std::string& from, const std::string& to) {
    for (int round = 0; round < 50; ++round) {
      const Script move = move_number(from, to);
      move->keys.push_back({key(from)});
      EXPECT_EQ(run_task(store.write(tiny_pages({move}), {}, soon())).value().endings.front(), Ending::done);
    }
  };
  value_of(run_task(first_->write(tiny_pages({push_numbers("a", 100), push_numbers("b", 100)}), {}, soon())));
  std::jthread beside([&] { move_many(*second_, "b", "a"); });
  move_many(*first_, "a", "b");
  beside.join();
  const Script sum = sum_of_lists({"a", "b"});
  value_of(run_task(first_->read(*sum, limits::transaction_bytes_max, soon())));
  EXPECT_EQ(sum->answer, "200 9900");
  EXPECT_EQ(metric_value("armazem_sql_failures_total", "conflict"), 0);
}

// Opens the keys "0" to "11", each of which needs a pass of its own.
Script follow_chain() {
  return script({}, [](TransactionView& view) {
    for (int link = 0; link < 12 && !view.workspace().is_void(); ++link) (void)view.open(key(std::to_string(link)));
    return "reached its end";
  });
}

TEST_F(PostgresRaceTest, ATransactionThatWasPostponedForItsPassesIsNotPostponedAgain) {
  const Script chain = follow_chain();
  const auto ending_behind_another = [&] {
    return run_task(first_->write({{}, {increment("other"), chain}}, {}, soon())).value().endings.back();
  };
  EXPECT_EQ(ending_behind_another(), Ending::postponed);
  EXPECT_EQ(ending_behind_another(), Ending::done);
}

TEST_F(PostgresRaceTest, ALargeWriteDoesNotWaitForLargeReads) {
  PostgresOptions four_connections = options();
  four_connections.write_connections = 4;
  const auto store = PostgresStore::open(four_connections, second_loops_).value();
  std::atomic<int> reading = 0;
  std::latch written(1);
  const auto read_until_written = [&] {
    const Script slow = script({"a"}, [&](TransactionView&) {
      ++reading;
      written.wait();
      return "read";
    });
    slow->is_large = true;
    EXPECT_TRUE(run_task(store->read(*slow, limits::transaction_bytes_max, soon())).has_value());
  };
  std::array<std::jthread, 4> readers;
  for (std::jthread& reader : readers) reader = std::jthread(read_until_written);
  EXPECT_TRUE(eventually([&] { return reading == 2; }));
  const Script write = increment("b");
  write->is_large = true;
  std::atomic<bool> is_written = false;
  const std::jthread writer([&] { is_written = run_script(*store, write).has_value(); });
  EXPECT_TRUE(eventually([&] { return is_written.load(); }));
  written.count_down();
}

TEST_F(PostgresRaceTest, ALargeReadWaitsForItsTurnOnlyUntilItsDeadline) {
  const auto read = [&](const Script& large, Deadline deadline) {
    large->is_large = true;
    return run_task(second_->read(*large, limits::transaction_bytes_max, deadline));
  };
  std::atomic<bool> is_reading = false;
  std::atomic<bool> has_given_up = false;
  const Script slow = script({"a"}, [&](TransactionView&) {
    is_reading = true;
    EXPECT_TRUE(eventually([&] { return has_given_up.load(); }));
    return "read";
  });
  const std::jthread reader([&] { EXPECT_TRUE(read(slow, soon()).has_value()); });
  ASSERT_TRUE(eventually([&] { return is_reading.load(); }));
  const Result<Ending> late = read(total_of({"a"}), in_ms(100));
  has_given_up = true;
  ASSERT_FALSE(late.has_value());
  EXPECT_EQ(late.error().code, ErrorCode::deadline_exceeded);
}

// The reader takes its snapshot and waits for the row "a". Then it gets the new "a", but not the new row "b".
TEST_F(PostgresRaceTest, ATransactionThatWaitedForARowSeesNoHalfOfAnother) {
  value_of(apply(*first_, {put("a", "10", 1)}));
  const Script sum = total_of({"a", "b"});
  SqlSession session = schema_->session();
  const auto waits = [&] {
    return session.run(
               "SELECT count(*) FROM pg_locks WHERE relation = 'armazem_records'::regclass "
               "AND locktype = 'tuple'") != "0";
  };
  std::jthread reader;
  const Script move = interrupted(transfer("a", "b"), [&] {
    reader = std::jthread([&] { EXPECT_TRUE(run_script(*second_, sum).has_value()); });
    EXPECT_TRUE(eventually(waits));
  });
  value_of(run_script(*first_, move));
  reader.join();
  EXPECT_EQ(sum->answer, "10");
}

TEST_F(PostgresRaceTest, ABatchIsHalvedBetweenTransactionsAndNotInsideOne) {
  value_of(apply(*first_, {put("warm", "up", 1)}));
  schema_->session().run("ALTER TABLE armazem_records ADD CHECK (key <> 'bad')");
  const Batch batch{{put("c", "v", 1)}, {increment("a"), transfer("a", "bad"), increment("a")}};
  EXPECT_EQ(value_of(run_task(first_->write(batch, {}, soon()))).endings,
            (std::vector{Ending::done, Ending::refused, Ending::done}));
  EXPECT_EQ(bytes(*first_, "a"), "2");
  EXPECT_EQ(bytes(*first_, "c"), "v");
}

TEST_F(PostgresRaceTest, ARowThatTheDatabaseDropsIsNoSuccess) {
  value_of(apply(*first_, {put("k", "1", 1)}));
  schema_->session().run(
      "CREATE FUNCTION drop_row() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RETURN NULL; END$$;"
      "CREATE TRIGGER drops BEFORE UPDATE ON armazem_records FOR EACH ROW EXECUTE FUNCTION drop_row()");
  const Result<BatchResult> written = run_script(*first_, increment("k"));
  ASSERT_FALSE(written.has_value());
  EXPECT_EQ(written.error().code, ErrorCode::outcome_unknown);
}

TEST_F(PostgresFaultTest, ATransactionWhoseCommitSucceededUnheardDoesNotRunAgain) {
  int sum = 0;
  for (const auto& [sqlstate, fatal] : {std::pair("57P01", true), {"40003", false}, {"40001", false}}) {
    const Script add = increment("k");
    proxy_->answer_instead("COMMIT", sqlstate, fatal);
    const BatchResult result = value_of(run_task(store_->write({{put(sqlstate, "v", 1)}, {add}}, {}, soon())));
    EXPECT_EQ(add->runs, 1);
    EXPECT_EQ(add->answer, std::to_string(++sum));
    EXPECT_EQ(result.outcomes.front().verdict, Verdict::applied);
    EXPECT_EQ(bytes(*store_, "k"), std::to_string(sum));
  }
  EXPECT_EQ(proxy_->faults(), 3U);
}

TEST_F(PostgresFaultTest, ATransactionWhoseCommitNeverArrivedRunsAgain) {
  const Script add = interrupted(increment("k"), [this] { proxy_->cut_requests_after(20); });
  value_of(run_script(*store_, add));
  EXPECT_EQ(metric_value("armazem_sql_commits_ambiguous_total"), 1);
  EXPECT_EQ(add->runs, 2);
  EXPECT_EQ(bytes(*store_, "k"), "1");
}

TEST_F(PostgresFaultTest, ACommitWhoseReplyIsCutAnywhereLeavesATransactionAppliedOnce) {
  int sum = 0;
  for (std::size_t cut = 1; cut < 90; cut += 5) {
    const Script add = interrupted(increment("k"), [this, cut] { proxy_->cut_replies_after(cut); });
    value_of(run_script(*store_, add));
    proxy_->calm();
    ASSERT_EQ(add->answer, std::to_string(++sum)) << cut;
  }
  EXPECT_GT(metric_value("armazem_sql_commits_ambiguous_total"), 0);
}

}  // namespace
}  // namespace armazem::test
