// The Feed contract between two stores of one database, and what only happens there: notifications, positions that
// come late or never, broken connections, and a log that has lost its place.
#include "contract/feed_contract.h"
#include "contract/postgres_fixture.h"
#include "core/collection.h"
#include "core/metrics.h"

namespace armazem::test {
namespace {

class TwoPostgresStores final : public FeedUnderTest {
 public:
  explicit TwoPostgresStores(SqlDialect dialect) : schema_(dialect) {}
  Store& store() override { return *writer_; }
  ChangeLog& log() override { return *reader_; }
  Feed& feed() override { return reader_->feed(); }

 private:
  std::unique_ptr<PostgresStore> open() {
    return PostgresStore::open({.url = schema_.url(), .write_connections = 1}, loops_).value();
  }

  PostgresSchema schema_;
  io::LoopGroup loops_{"pg-test", 1};
  std::unique_ptr<PostgresStore> writer_ = open();
  std::unique_ptr<PostgresStore> reader_ = open();
};

template <SqlDialect dialect>
std::unique_ptr<FeedUnderTest> make_two_stores(const TimeSource& /*time*/) {
  if (!postgres_url()) return nullptr;
  return std::make_unique<TwoPostgresStores>(dialect);
}

INSTANTIATE_TEST_SUITE_P(Stores, FeedContract,
                         testing::Values(FeedKind{"postgres", make_two_stores<SqlDialect::of_the_server>},
                                         FeedKind{"cockroach_statements", make_two_stores<SqlDialect::cockroach>}),
                         [](const auto& kind) { return kind.param.name; });

class PostgresFeedTest : public PostgresTest {
 protected:
  void SetUp() override {
    PostgresTest::SetUp();
    if (IsSkipped()) return;
    if (!SqlSession(url()).run("SELECT version()").starts_with("PostgreSQL")) GTEST_SKIP() << "it needs PostgreSQL";
  }

  [[nodiscard]] std::string url() const { return options().url; }
  std::unique_ptr<PostgresStore> open_without_poll() {
    PostgresOptions slow = options();
    slow.feed_poll_interval = std::chrono::hours(1);
    return open(slow);
  }
  void await_feed(PostgresStore& store) { ASSERT_TRUE(executor_.run(store.feed().ready(soon())).has_value()); }
  void run(Store& store, const Script& transaction) {
    Batch batch{{}, {transaction}};
    ASSERT_TRUE(executor_.run(store.write(std::move(batch), {}, soon())).has_value());
  }

  static Script pushing(const std::string& name) {
    return script({name}, [](TransactionView& view) {
      view.put(0, encode_collection(Collection{{"job"}}, Shape::list), std::nullopt, TransactionView::Write::edit);
      view.commit();
      return "";
    });
  }
  // It takes a position in the open transaction of the session.
  static void log_delete(SqlSession& session, const std::string& name) {
    session.run(
        "INSERT INTO armazem_changes (position, key, version, removed, form, content_type, size) VALUES "
        "(nextval('armazem_positions'), convert_to('" +
        name + "', 'UTF8'), decode('01a20aab418f7000bc8d7ce8d0490901', 'hex'), true, 0, '', 0)");
  }
  static bool reads_some_more() {
    const double before = metric_value("armazem_feed_reads_total");
    return eventually([before] { return metric_value("armazem_feed_reads_total") >= before + 8; });
  }
};

TEST_F(PostgresFeedTest, ANotificationBringsPushesAndMessagesOfOthers) {
  const auto writer = open();
  const auto reader = open_without_poll();
  FeedRecorder recorder(reader->feed());
  await_feed(*reader);
  for (int i = 0; i < 3; ++i) {
    run(*writer, pushing("queue"));
    EXPECT_EQ(recorder.take_before("written queue"), FeedLines());
    run(*writer, publishing("c", "m"));
    EXPECT_EQ(recorder.take_before("plain c m"), FeedLines());
  }
}

TEST_F(PostgresFeedTest, PlainWritesCostNoNotificationAndNoRead) {
  const auto store = open();
  for (int i = 0; i < 5; ++i) run(*store, increment("counter"));
  EXPECT_EQ(metric_value("armazem_feed_notifications_total"), 0);
  run(*store, pushing("queue"));
  EXPECT_TRUE(eventually([] { return metric_value("armazem_feed_notifications_total") == 1; }));
  EXPECT_EQ(metric_value("armazem_feed_reads_total"), 0);
}

TEST_F(PostgresFeedTest, MessagesWaitForAMissingPositionButOwnWaitersDoNot) {
  const auto store = open_without_poll();
  FeedRecorder recorder(store->feed());
  await_feed(*store);
  SqlSession late(url());
  late.run("BEGIN");
  log_delete(late, "late");
  run(*store, publishing("c", "m"));
  run(*store, pushing("queue"));
  ASSERT_TRUE(reads_some_more());
  EXPECT_EQ(recorder.lines(), FeedLines({"written queue"}));
  late.run("COMMIT");
  EXPECT_EQ(recorder.take_before("plain c m"), FeedLines({"written queue", "deleted late by HTTP"}));
}

TEST_F(PostgresFeedTest, GoesPastAPositionThatWasGivenUp) {
  const auto store = open_without_poll();
  FeedRecorder recorder(store->feed());
  await_feed(*store);
  SqlSession late(url());
  late.run("BEGIN");
  log_delete(late, "late");
  run(*store, publishing("c", "m"));
  ASSERT_TRUE(reads_some_more());
  late.run("ROLLBACK");
  EXPECT_EQ(recorder.take_before("plain c m"), FeedLines());
}

TEST_F(PostgresFeedTest, LosesNothingWithItsConnection) {
  const auto writer = open();
  const std::string name = schema_.value().name();  // NOLINT(bugprone-unchecked-optional-access): SetUp makes it.
  const auto reader = open(options_at(url() + "&application_name=" + name));
  FeedRecorder recorder(reader->feed());
  await_feed(*reader);
  SqlSession(url()).run("SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE application_name = '" +
                        name + "'");
  run(*writer, publishing("c", "meanwhile"));
  ASSERT_TRUE(eventually([] { return metric_value("armazem_feed_failures_total") > 0; }));
  run(*writer, publishing("c", "later"));
  EXPECT_EQ(recorder.take_before("plain c later"), FeedLines({"plain c meanwhile"}));
}

TEST_F(PostgresFeedTest, ReportsALossWhenTheLogIsReplacedOrCut) {
  const auto store = open();
  FeedRecorder recorder(store->feed());
  await_feed(*store);
  for (const char* const damage :
       {"UPDATE armazem_changes SET version = decode('01a20aab418f7000bc8d7ce8d0490901', 'hex')",
        "UPDATE armazem_meta SET number = nextval('armazem_positions') WHERE name = 'changes'; "
        "DELETE FROM armazem_changes"}) {
    run(*store, publishing("c", "before"));
    EXPECT_EQ(recorder.take_before("plain c before"), FeedLines());
    SqlSession(url()).run(damage);
    EXPECT_EQ(recorder.take_before("loss"), FeedLines());
  }
  run(*store, publishing("c", "after"));
  EXPECT_EQ(recorder.take_before("plain c after"), FeedLines());
}

TEST_F(PostgresFeedTest, PutsTogetherLargeMessagesWhoseRowsAreMixed) {
  const auto store = open();
  FeedRecorder recorder(store->feed());
  await_feed(*store);
  // Each message has 6 bytes: its kind, the channel "c" and a payload of two letters. The first row has no beginning.
  SqlSession(url()).run(
      "INSERT INTO armazem_changes (position, key, version, removed, form, content_type, size, value) "
      "SELECT nextval('armazem_positions'), '\\xff'::bytea || convert_to(name, 'UTF8'), "
      "decode('01a20aab418f7000bc8d7ce8d04909' || id, 'hex'), false, 0, '', 6, decode(part, 'hex') FROM (VALUES "
      "('message part', '00', '027a7a'), ('message', '01', '000163'), ('message', '02', '000163'), "
      "('message part', '02', '026262'), ('message part', '01', '026161')) AS parts (name, id, part)");
  EXPECT_EQ(recorder.take_before("plain c aa"), FeedLines({"plain c bb"}));
}

}  // namespace
}  // namespace armazem::test
