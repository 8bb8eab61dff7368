// The store on PostgreSQL in a database that is not as it should be, and its sweep beside other processes.
#include <thread>

#include "contract/postgres_fixture.h"

namespace armazem::test {
namespace {

class PostgresUpkeepTest : public PostgresTest {
 protected:
  void expect_refusal(const std::string& damage, const std::string& words) {
    value_of(apply(*open(), {put("k", "v", 1)}));
    schema_->session().run(damage);
    const auto store = open();
    const auto written = apply(*store, {put("k", "w", 2)});
    ASSERT_FALSE(written.has_value());
    EXPECT_EQ(written.error().code, ErrorCode::precondition);
    EXPECT_NE(written.error().message.find(words), std::string::npos) << written.error().message;
    EXPECT_FALSE(health(*store).ok);
  }
};

TEST_F(PostgresUpkeepTest, TablesWithoutTheirKeysAreRefused) {
  expect_refusal(
      "ALTER TABLE armazem_records DROP CONSTRAINT armazem_records_pkey;"
      "ALTER TABLE armazem_meta DROP CONSTRAINT armazem_meta_pkey",
      "the primary key of armazem_meta, armazem_records is missing");
}

TEST_F(PostgresUpkeepTest, ATableWithoutItsIndexIsRefused) {
  expect_refusal("DROP INDEX armazem_records_purge", "armazem_records_purge is missing");
}

TEST_F(PostgresUpkeepTest, ACachedSequenceIsRefused) {
  expect_refusal("ALTER SEQUENCE armazem_positions CACHE 100", "armazem_positions is cached");
}

TEST_F(PostgresUpkeepTest, AUserWhoMayNotWriteIsNotReady) {
  value_of(apply(*open(), {put("k", "v", 1)}));
  SqlSession session = schema_->session();
  // A superuser has every right, so it makes a role. Any other owner can take rights from itself.
  const bool makes_role = session.run("SHOW is_superuser") == "on";
  const std::string role = makes_role ? schema_->name() : session.run("SELECT current_user");
  if (makes_role) session.run("CREATE ROLE " + role + "; GRANT USAGE ON SCHEMA " + role + " TO " + role);
  const std::string grant_all = "GRANT ALL ON ALL TABLES IN SCHEMA " + schema_->name() + " TO " + role;
  session.run(grant_all);
  {
    const auto store = open(options_at(schema_->url() + "%20-crole%3D" + role));
    for (const char* const right : {"INSERT ON armazem_records", "UPDATE ON armazem_records",
                                    "INSERT ON armazem_changes", "INSERT ON armazem_meta", "UPDATE ON armazem_meta"}) {
      EXPECT_TRUE(eventually([&] { return health(*store).ok; }));
      session.run(std::string("REVOKE ").append(right).append(" FROM ").append(role));
      const TierHealth state = health(*store);
      EXPECT_FALSE(state.ok) << right;
      EXPECT_TRUE(state.detail.starts_with("the user may not write")) << state.detail;
      session.run(grant_all);
    }
  }
  if (makes_role) session.run("DROP OWNED BY " + role + "; DROP ROLE " + role);
}

TEST_F(PostgresUpkeepTest, AReadOnlyDatabaseIsNotReady) {
  value_of(apply(*open(), {put("k", "v", 1)}));
  const auto store =
      open(options_at(schema_->url() + "%20-cdefault_transaction_read_only%3Don&target_session_attrs=any"));
  EXPECT_EQ(bytes(*store, "k"), "v");
  const TierHealth state = health(*store);
  EXPECT_FALSE(state.ok);
  EXPECT_TRUE(state.detail.starts_with("the database is read-only")) << state.detail;
}

TEST_F(PostgresUpkeepTest, AValueOfAnEarlierProgramGetsItsPlaceInTheSweep) {
  const auto store = open();
  constexpr std::uint64_t century_ms = std::uint64_t{100} * 365 * 86'400'000;
  value_of(apply(*store, {expiring(put("k", "v", 1), century_ms)}));
  SqlSession session = schema_->session();
  const std::string place = session.run("SELECT purge_at_ms FROM armazem_records");
  session.run("UPDATE armazem_records SET purge_at_ms = expires_at_ms");
  EXPECT_EQ(value_of(executor_.run(store->expire({}, soon()))).announced, 0U);
  EXPECT_EQ(session.run("SELECT purge_at_ms FROM armazem_records"), place);
  EXPECT_EQ(bytes(*store, "k"), "v");
}

TEST_F(PostgresUpkeepTest, TwoSweepersAnnounceEachExpiryOnce) {
  const auto first = open();
  const auto second = open();
  std::vector<Mutation> batch;
  for (std::uint64_t i = 1; i <= 200; ++i) batch.push_back(expiring(put("k" + std::to_string(i), "v", 1), i));
  value_of(apply(*first, batch));
  const auto sweep_all = [](Store& store) {
    for (bool more = true; more;) more = value_of(run_task(store.expire({std::nullopt, 10}, soon()))).more;
  };
  std::jthread beside([&] { sweep_all(*second); });
  sweep_all(*first);
  beside.join();
  EXPECT_EQ(schema_->session().run("SELECT count(*) || ' ' || count(DISTINCT key) FROM armazem_changes WHERE removed"),
            "200 200");
}

}  // namespace
}  // namespace armazem::test
