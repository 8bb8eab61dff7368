// The ChangeLog contract on a real server, and what only happens there: transactions that end in another order than
// they took their positions.
#include "contract/change_log_contract.h"
#include "contract/postgres_fixture.h"

namespace armazem::test {
namespace {

class PostgresChangesUnderTest final : public ChangeLogUnderTest {
 public:
  PostgresChangesUnderTest(SqlDialect dialect, Bound bound) : schema_(dialect) {
    options_.url = schema_.url();
    options_.connect_timeout = std::chrono::seconds(30);  // Logins are slow on a busy machine.
    if (bound == Bound::small) options_.changes_kept = 50;
    reopen();
  }
  Store& store() override { return *store_; }
  ChangeLog& log() override { return *store_; }
  bool reopen() override {
    store_ = nullptr;
    store_ = PostgresStore::open(options_, loops_).value();
    return true;
  }

 private:
  PostgresSchema schema_;
  PostgresOptions options_;
  io::LoopGroup loops_{"pg-test", 2};
  std::unique_ptr<PostgresStore> store_;
};

template <SqlDialect dialect>
std::unique_ptr<ChangeLogUnderTest> make(const TimeSource& /*time*/, Bound bound) {
  if (!postgres_url()) return nullptr;
  return std::make_unique<PostgresChangesUnderTest>(dialect, bound);
}

INSTANTIATE_TEST_SUITE_P(Stores, ChangeLogContract,
                         testing::Values(ChangeLogKind{"postgres", make<SqlDialect::of_the_server>},
                                         ChangeLogKind{"cockroach_statements", make<SqlDialect::cockroach>}),
                         [](const auto& kind) { return kind.param.name; });

class PostgresChangesTest : public PostgresTest {
 protected:
  ChangePage read(PostgresStore& store, LogPoint after = {}, Deadline deadline = soon()) {
    ChangesRequest request;
    request.after = after;
    return executor_.run(store.read_changes(request, deadline)).value();
  }
  // All pages: one ends before a missing position, and the next goes past it when nothing can come there any more.
  std::vector<std::string> names_after(PostgresStore& store, LogPoint after) {
    std::vector<std::string> all;
    while (true) {
      const ChangePage page = read(store, after);
      if (page.next == after) return all;
      std::ranges::copy(names(page), std::back_inserter(all));
      after = page.next;
    }
  }
  bool tells(PostgresStore& store, const std::vector<std::string>& wanted, LogPoint after = {}) {
    return eventually([&] { return names_after(store, after) == wanted; });
  }
  ChangeLogState state(PostgresStore& store) { return executor_.run(store.change_log_state(soon())).value(); }
  static std::vector<std::string> names(const ChangePage& page) {
    std::vector<std::string> all;
    for (const Change& change : page.changes) all.push_back(change.key.text());
    return all;
  }
};

std::string half_write(const std::string& name) {
  return "INSERT INTO armazem_changes (position, key, version, removed, form, content_type, size) VALUES "
         "(nextval('armazem_positions'), convert_to('" + name + "', 'UTF8'), "
         "decode('01a20aab418f7000bc8d7ce8d0490901', 'hex'), true, 0, '', 0)";
}

// Another program's half of a write: it has taken a position and not ended yet.
class HalfWrite {
 public:
  explicit HalfWrite(const std::string& url, const std::string& name) : session_(url) {
    session_.run("BEGIN");
    session_.run(half_write(name));
  }
  void commit() { session_.run("COMMIT"); }
  void roll_back() { session_.run("ROLLBACK"); }

 private:
  SqlSession session_;
};

TEST_F(PostgresChangesTest, WaitsForAPositionThatMayStillCome) {
  const auto store = open();
  ASSERT_TRUE(apply(*store, {put("a", "1", 1)}).has_value());
  HalfWrite late(schema_->url(), "late");
  ASSERT_TRUE(apply(*store, {put("b", "1", 2)}).has_value());
  const ChangePage before = read(*store);
  EXPECT_EQ(names(before), std::vector<std::string>({"a"}));
  EXPECT_EQ(names(read(*store, before.next)), std::vector<std::string>());
  late.commit();
  EXPECT_TRUE(tells(*store, {"late", "b"}, before.next));
}

TEST_F(PostgresChangesTest, GoesPastAPositionThatWasGivenUp) {
  const auto store = open();
  ASSERT_TRUE(apply(*store, {put("a", "1", 1)}).has_value());
  HalfWrite late(schema_->url(), "late");
  HalfWrite later(schema_->url(), "later");
  ASSERT_TRUE(apply(*store, {put("b", "1", 2)}).has_value());
  EXPECT_EQ(names(read(*store)), std::vector<std::string>({"a"}));
  late.roll_back();
  EXPECT_EQ(names(read(*store)), std::vector<std::string>({"a"})) << "the second one may still come";
  later.commit();
  EXPECT_TRUE(tells(*store, {"a", "later", "b"}));
  const auto another = open();
  EXPECT_TRUE(tells(*another, {"a", "later", "b"})) << "the same to everybody";
}

// The one that took the earlier position may have the greater transaction number.
TEST_F(PostgresChangesTest, NumbersOfTransactionsSayNothingOfPositions) {
  const auto store = open();
  ASSERT_TRUE(apply(*store, {put("a", "1", 1)}).has_value());
  SqlSession first = schema_->session();
  first.run("BEGIN");
  first.run("SELECT pg_current_xact_id()");  // a lesser number than that of 'late' …
  HalfWrite late(schema_->url(), "late");
  first.run(half_write("b"));                // … and a greater position
  first.run("COMMIT");
  for (int looks = 0; looks < 5; ++looks) EXPECT_EQ(names(read(*store)), std::vector<std::string>({"a"}));
  late.commit();
  EXPECT_TRUE(tells(*store, {"a", "late", "b"}));
}

// A watch that begins at the newest position must be told what is under way at that moment, or else have it before.
TEST_F(PostgresChangesTest, TheNewestPositionHasNothingUnderWayBeforeIt) {
  const auto store = open();
  ASSERT_TRUE(apply(*store, {put("a", "1", 1)}).has_value());
  HalfWrite late(schema_->url(), "late");
  ASSERT_TRUE(apply(*store, {put("b", "1", 2)}).has_value());
  const auto early = executor_.run(store->change_log_state(in_ms(200)));
  EXPECT_FALSE(early.has_value()) << "'late' may still come to lie before 'b'";
  late.commit();
  EXPECT_EQ(state(*store).newest.position, 3U);
}

// As pg_restore does, or a failover to a server that has not received the last transactions.
TEST_F(PostgresChangesTest, AWatcherOfWhatWasUndoneIsToldOfALoss) {
  const auto store = open();
  ASSERT_TRUE(apply(*store, {put("kept", "1", 1)}).has_value());
  const LogPoint kept = state(*store).newest;
  ASSERT_TRUE(apply(*store, {put("undone", "1", 2), put("undone too", "1", 3)}).has_value());
  const LogPoint undone = state(*store).newest;
  SqlSession session(schema_->url());
  session.run("DELETE FROM armazem_changes WHERE position > 1");
  session.run("SELECT setval('armazem_positions', 1)");
  ASSERT_TRUE(apply(*store, {put("a", "1", 4), put("b", "1", 5), put("c", "1", 6)}).has_value());
  EXPECT_TRUE(read(*store, undone).lost);
  EXPECT_TRUE(tells(*store, {"a", "b", "c"}, kept));
}

// The position that nobody used before is taken again by somebody who is still writing.
TEST_F(PostgresChangesTest, AGapIsAnotherOneWhenTheLogWasPutBack) {
  const auto store = open();
  ASSERT_TRUE(apply(*store, {put("kept", "1", 1)}).has_value());
  const LogPoint kept = state(*store).newest;
  HalfWrite(schema_->url(), "given up").roll_back();
  ASSERT_TRUE(apply(*store, {put("undone", "1", 2)}).has_value());
  EXPECT_TRUE(tells(*store, {"undone"}, kept));
  SqlSession session(schema_->url());
  session.run("DELETE FROM armazem_changes WHERE position > 1");
  session.run("SELECT setval('armazem_positions', 1)");
  HalfWrite late(schema_->url(), "late");
  ASSERT_TRUE(apply(*store, {put("a", "1", 3)}).has_value());
  EXPECT_EQ(names(read(*store, kept)), std::vector<std::string>());
  late.commit();
  EXPECT_TRUE(tells(*store, {"late", "a"}, kept));
}

// A batch job, CREATE INDEX CONCURRENTLY, a forgotten prepared transaction, be it in another database.
TEST_F(PostgresChangesTest, TransactionsThatWriteElsewhereHoldNobodyUp) {
  const auto store = open();
  ASSERT_TRUE(apply(*store, {put("a", "1", 1)}).has_value());
  SqlSession elsewhere(schema_->url());
  elsewhere.run("CREATE TABLE other (n bigint)");
  elsewhere.run("BEGIN");
  elsewhere.run("INSERT INTO other VALUES (1)");
  EXPECT_TRUE(executor_.run(store->change_log_state(soon())).has_value()) << "a watch can begin";
  HalfWrite(schema_->url(), "given up").roll_back();
  ASSERT_TRUE(apply(*store, {put("b", "1", 2)}).has_value());
  EXPECT_EQ(names_after(*store, 0), std::vector<std::string>({"a", "b"}));
  elsewhere.run("ROLLBACK");
}

TEST_F(PostgresChangesTest, RaisesASchemaWithoutAChangeLog) {
  {
    const auto store = open();
    ASSERT_TRUE(apply(*store, {put("a", "1", 1)}).has_value());
  }
  SqlSession session(schema_->url());
  session.run("DROP TABLE armazem_changes");
  session.run("DROP SEQUENCE armazem_positions");
  session.run("DELETE FROM armazem_meta WHERE name IN ('changes', 'schema_compatible')");
  session.run("UPDATE armazem_meta SET number = 1 WHERE name = 'schema'");
  const auto store = open();
  EXPECT_EQ(bytes(*store, "a"), "1");
  ASSERT_TRUE(apply(*store, {put("b", "1", 2)}).has_value());
  EXPECT_EQ(names(read(*store)), std::vector<std::string>({"b"}));
  const auto another = open();
  EXPECT_EQ(state(*another).id, state(*store).id);
}

}  // namespace
}  // namespace armazem::test
