// What the store on PostgreSQL promises beyond the port: many stores at once, the schema, bounds, refused rows.
#include <thread>

#include "contract/postgres_fixture.h"

namespace armazem::test {
namespace {

class PostgresStoreTest : public PostgresTest {};

// Adds one to a number, again and again, each time only if nobody else did so since it was read.
Task<int> count_up(Store& store, std::uint64_t client, int times) {
  const Key shared = key("counter");
  int failures = 0;
  for (int done = 0; done < times;) {
    const auto read = co_await store.get(shared, soon());
    if (!read || !*read) {
      ++failures;
      break;
    }
    const int number = std::stoi((*read)->value.bytes);
    Mutation next = put("counter", std::to_string(number + 1), 1);
    next.version =
        Version::make((*read)->version.tick().next(), OpId(client * 1'000'000 + static_cast<std::uint64_t>(number)));
    next.condition = {Condition::Kind::if_version, (*read)->version};
    std::vector<Mutation> batch = {next};
    const auto outcomes = co_await store.apply(std::move(batch), {}, soon());
    if (!outcomes) ++failures;
    if (outcomes && outcomes->front().verdict == Verdict::applied) ++done;
  }
  co_return failures;
}

TEST_F(PostgresStoreTest, NoUpdateIsLostBetweenManyStores) {
  constexpr std::uint64_t clients = 6;
  constexpr int times = 30;
  std::vector<std::unique_ptr<PostgresStore>> stores;
  for (int i = 0; i < 3; ++i) stores.push_back(open());
  ASSERT_TRUE(apply(*stores[0], {put("counter", "0", 1)}).has_value());
  std::vector<int> failures(clients, -1);
  std::vector<std::thread> running;
  for (std::uint64_t c = 0; c < clients; ++c) {
    running.emplace_back([&, c] { failures[c] = run_task(count_up(*stores[c % stores.size()], c + 1, times)); });
  }
  for (std::thread& thread : running) thread.join();
  EXPECT_EQ(failures, std::vector<int>(clients, 0));
  EXPECT_EQ(bytes(*stores[1], "counter"), std::to_string(clients * times));
}

// Batches of all keys, blind, from many stores: every write is in the history or was pushed out of it by later ones.
Task<int> overwrite(Store& store, std::uint64_t client, std::uint64_t rounds) {
  int failures = 0;
  for (std::uint64_t round = 1; round <= rounds; ++round) {
    std::vector<Mutation> batch;
    for (int k = 0; k < 20; ++k) batch.push_back(put("k" + std::to_string((k * 7) % 20), "v", round * 100 + client));
    const auto outcomes = co_await store.apply(std::move(batch), {}, soon());
    if (!outcomes) ++failures;
  }
  co_return failures;
}

TEST_F(PostgresStoreTest, ManyWritersOfTheSameKeysEndWithTheNewestAndNoDeadlock) {
  constexpr std::uint64_t clients = 6;
  constexpr std::uint64_t rounds = 20;
  std::vector<std::unique_ptr<PostgresStore>> stores;
  for (int i = 0; i < 3; ++i) stores.push_back(open());
  std::vector<int> failures(clients, -1);
  std::vector<std::thread> running;
  for (std::uint64_t c = 0; c < clients; ++c) {
    running.emplace_back([&, c] { failures[c] = run_task(overwrite(*stores[c % stores.size()], c + 1, rounds)); });
  }
  for (std::thread& thread : running) thread.join();
  EXPECT_EQ(failures, std::vector<int>(clients, 0));
  for (int k = 0; k < 20; ++k) {
    const auto record = get(*stores[0], "k" + std::to_string(k)).value();
    ASSERT_TRUE(record.has_value());
    EXPECT_EQ(record->version, version(rounds * 100 + clients, rounds * 100 + clients));
    EXPECT_TRUE(record->check());
  }
}

TEST_F(PostgresStoreTest, OfManyFirstInsertsOneWins) {
  constexpr std::size_t clients = 6;
  std::vector<std::unique_ptr<PostgresStore>> stores;
  for (int i = 0; i < 3; ++i) stores.push_back(open());
  for (std::uint64_t round = 1; round <= 10; ++round) {
    std::array<Result<std::vector<Outcome>>, clients> results;
    std::vector<std::thread> running;
    for (std::size_t c = 0; c < clients; ++c) {
      running.emplace_back([&, c] {
        std::vector<Mutation> batch;
        for (int k = 0; k < 8; ++k) {
          const std::string name = std::to_string(round) + "-" + std::to_string(k);
          batch.push_back(with(put(name, std::to_string(c), 10 + c), Condition::Kind::if_absent));
        }
        results[c] = run_task(stores[c % stores.size()]->apply(std::move(batch), {}, soon()));
      });
    }
    for (std::thread& thread : running) thread.join();
    for (std::size_t k = 0; k < 8; ++k) {
      int winners = 0;
      for (const auto& result : results) {
        ASSERT_TRUE(result.has_value()) << result.error().message;
        winners += (*result)[k].verdict == Verdict::applied ? 1 : 0;
      }
      EXPECT_EQ(winners, 1);
    }
  }
}

TEST_F(PostgresStoreTest, ManyMayCreateTheSchemaAtOnce) {
  for (int round = 0; round < 5; ++round) {
    schema_.emplace();
    std::vector<std::unique_ptr<PostgresStore>> stores;
    for (int i = 0; i < 5; ++i) stores.push_back(open());
    for (const auto& store : stores) {
      const TierHealth state = executor_.run(store->health(soon()));
      EXPECT_TRUE(state.ok) << state.detail;
    }
    EXPECT_EQ(schema_->session().run("SELECT number FROM armazem_meta WHERE name = 'schema'"), "3");
    EXPECT_EQ(schema_->session().run("SELECT number FROM armazem_meta WHERE name = 'schema_compatible'"), "3");
  }
}

// Managed services withhold some functions. Here a view in the store's own schema hides the system's.
TEST_F(PostgresStoreTest, IsHealthyIfReplicationCannotBeDescribed) {
  EXPECT_NE(health(*open()).detail.find("; primary: "), std::string::npos);
  SqlSession session = schema_->session();
  session.run("CREATE VIEW pg_stat_replication AS SELECT 'a' AS application_name, 1 / (random() * 0)::int AS pid");
  PostgresOptions hidden = options();
  hidden.url += "%2Cpg_catalog";  // the end of its search path
  const auto store = open(hidden);
  const TierHealth state = health(*store);
  EXPECT_TRUE(state.ok) << state.detail;
  EXPECT_EQ(state.detail.find("primary"), std::string::npos) << state.detail;
  EXPECT_TRUE(apply(*store, {put("k", "v", 1)}).has_value());
  EXPECT_EQ(bytes(*store, "k"), "v");
}

// During a rolling upgrade, and after it was taken back.
TEST_F(PostgresStoreTest, ANewerSchemaThatThisProgramCanWorkWithIsTaken) {
  ASSERT_TRUE(apply(*open(), {put("k", "v", 1)}).has_value());
  schema_->session().run("UPDATE armazem_meta SET number = 4 WHERE name = 'schema'");
  const auto store = open();
  const auto written = apply(*store, {put("k", "w", 2)});
  EXPECT_TRUE(written.has_value()) << written.error().message;
  EXPECT_EQ(schema_->session().run("SELECT number FROM armazem_meta WHERE name = 'schema'"), "4") << "it stays";
}

TEST_F(PostgresStoreTest, ANewerSchemaIsRefused) {
  ASSERT_TRUE(apply(*open(), {put("k", "v", 1)}).has_value());
  schema_->session().run("UPDATE armazem_meta SET number = 4 WHERE name IN ('schema', 'schema_compatible')");
  const auto store = open();
  ASSERT_TRUE(eventually([&] { return !health(*store).ok; }));
  const auto refused = apply(*store, {put("k", "w", 2)});
  ASSERT_FALSE(refused.has_value());
  EXPECT_EQ(refused.error().code, ErrorCode::precondition);
  EXPECT_NE(refused.error().message.find("run a newer armazem"), std::string::npos) << refused.error().message;
  EXPECT_EQ(health(*store).detail, refused.error().message);
  schema_->session().run("UPDATE armazem_meta SET number = 3 WHERE name IN ('schema', 'schema_compatible')");
  EXPECT_TRUE(eventually([&] { return health(*store).ok; }));
}

// A session that somebody forgot, or a long migration.
TEST_F(PostgresStoreTest, ARowThatAnotherProgramKeepsLockedDoesNotHoldUpItsBatch) {
  const auto store = open();
  ASSERT_TRUE(apply(*store, {put("a", "v", 1), put("m", "v", 1), put("z", "v", 1)}).has_value());
  SqlSession other = schema_->session();
  other.run("BEGIN; SELECT 1 FROM armazem_records WHERE key = 'm' FOR UPDATE");
  const MonotonicTime begun = MonotonicClock::now();
  for (std::uint64_t i = 2; i < 20; ++i) {
    const auto outcomes = apply(*store, {put("z", "w", i), put("m", "w", i), put("new" + std::to_string(i), "w", i), put("a", "w", i)});
    ASSERT_TRUE(outcomes.has_value()) << outcomes.error().message;
    EXPECT_EQ((*outcomes)[1].verdict, Verdict::locked);
    for (const std::size_t done : {0U, 2U, 3U}) EXPECT_EQ((*outcomes)[done].verdict, Verdict::applied) << done;
  }
  EXPECT_LT(MonotonicClock::now() - begun, std::chrono::seconds(10)) << "only the first batch waits for the lock";
  EXPECT_EQ(bytes(*store, "m"), "v");
  other.run("COMMIT");
  const auto outcomes = apply(*store, {put("m", "x", 30)});
  ASSERT_TRUE(outcomes.has_value()) << outcomes.error().message;
  EXPECT_EQ(outcomes->front().verdict, Verdict::applied);
}

// A restore in one transaction, or a session that somebody forgot after an INSERT.
TEST_F(PostgresStoreTest, ARowThatAnotherProgramHasNotCommittedDoesNotHoldUpItsBatch) {
  const auto store = open();
  ASSERT_TRUE(apply(*store, {put("a", "v", 1)}).has_value());
  SqlSession other = schema_->session();
  other.run(
      "BEGIN; INSERT INTO armazem_records (key, version, tombstone, form, content_type, value, history) "
      "VALUES ('m', '', false, 0, '', '', '')");
  const auto outcomes = apply(*store, {put("a", "w", 2), put("m", "w", 2), put("z", "w", 2)});
  ASSERT_TRUE(outcomes.has_value()) << outcomes.error().message;
  EXPECT_EQ((*outcomes)[0].verdict, Verdict::applied);
  EXPECT_EQ((*outcomes)[1].verdict, Verdict::locked);
  EXPECT_EQ((*outcomes)[2].verdict, Verdict::applied);
  other.run("ROLLBACK");
}

TEST_F(PostgresStoreTest, ARowThatTheDatabaseRefusesDoesNotFailItsBatch) {
  const auto store = open();
  ASSERT_TRUE(apply(*store, {put("before", "v", 1)}).has_value());
  schema_->session().run("ALTER TABLE armazem_records ADD CHECK (value <> 'bad')");
  std::vector<Mutation> batch;
  for (std::uint64_t i = 0; i < 50; ++i)
    batch.push_back(put("k" + std::to_string(i), i == 17 || i == 30 ? "bad" : "good", 10 + i));
  const auto outcomes = apply(*store, batch);
  ASSERT_TRUE(outcomes.has_value()) << outcomes.error().message;
  for (std::uint64_t i = 0; i < 50; ++i) {
    const bool bad = i == 17 || i == 30;
    EXPECT_EQ((*outcomes)[i].verdict, bad ? Verdict::refused : Verdict::applied) << i;
    EXPECT_EQ(bytes(*store, "k" + std::to_string(i)), bad ? "(none)" : "good");
  }
  EXPECT_GT(metric_value("armazem_sql_batches_halved_total"), 0);
  EXPECT_EQ(metric_value("armazem_store_verdicts_total", "refused"), 2);
}

// CockroachDB without a licence (XXC02) or without a majority (58C00), an unreadable disk, a lock_timeout, an invented
// one. The write was rolled back, so it may be sent again; it would succeed later.
TEST_F(PostgresStoreTest, AnErrorThatIsNotAboutTheDataIsNoRefusal) {
  const auto store = open();
  ASSERT_TRUE(apply(*store, {put("k", "v", 1)}).has_value());
  auto sql = schema_->session();
  std::uint64_t ms = 1;
  for (const std::string state : {"XXC02", "58C00", "XXUUU", "58030", "55P03", "57000", "25P04", "XX000", "XX001", "ZZ999"}) {
    sql.run("CREATE OR REPLACE FUNCTION fails() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN "
            "RAISE EXCEPTION 'not now' USING ERRCODE = '" + state + "'; END $$");
    sql.run("CREATE TRIGGER t BEFORE UPDATE ON armazem_records FOR EACH STATEMENT EXECUTE FUNCTION fails()");
    const auto failed = apply(*store, {put("k", "w", ++ms)});
    const bool is_damaged_page = state == "XX001";  // Only its own write waits, for another primary.
    ASSERT_EQ(failed.has_value(), is_damaged_page) << state;
    if (is_damaged_page) {
      EXPECT_EQ(failed->front().verdict, Verdict::locked);
    } else {
      EXPECT_EQ(failed.error().code, ErrorCode::unavailable) << state;
    }
    sql.run("DROP TRIGGER t ON armazem_records");
    EXPECT_EQ(bytes(*store, "k"), "v") << state;
  }
  EXPECT_TRUE(apply(*store, {put("k", "w", ++ms)}).has_value());
}

// As CockroachDB refuses messages above its limit.
TEST_F(PostgresStoreTest, ABatchThatIsTooLargeForOneMessageIsSentInParts) {
  const auto store = open();
  ASSERT_TRUE(apply(*store, {put("before", "v", 1)}).has_value());
  auto sql = schema_->session();
  sql.run(
      "CREATE FUNCTION limited() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN "
      "IF (SELECT sum(length(value)) FROM sent) > 100 THEN "
      "RAISE EXCEPTION 'message size 120 B bigger than maximum' USING ERRCODE = '08P01'; END IF; RETURN NULL; END $$");
  sql.run("CREATE TRIGGER t AFTER INSERT ON armazem_records REFERENCING NEW TABLE AS sent "
          "FOR EACH STATEMENT EXECUTE FUNCTION limited()");
  std::vector<Mutation> batch;
  for (std::uint64_t i = 0; i < 20; ++i) batch.push_back(put("k" + std::to_string(i), std::string(30, 'v'), 10 + i));
  const auto outcomes = apply(*store, batch);
  ASSERT_TRUE(outcomes.has_value()) << outcomes.error().message;
  for (const Outcome& one : *outcomes) EXPECT_EQ(one.verdict, Verdict::applied);
  const auto single = apply(*store, {put("large", std::string(120, 'v'), 50)});
  ASSERT_FALSE(single.has_value());
  EXPECT_EQ(single.error().code, ErrorCode::unavailable);
  EXPECT_NE(single.error().message.find("bigger than maximum"), std::string::npos) << single.error().message;
}

// CockroachDB reads whole rows, so a page of large values can exceed its --max-sql-memory.
TEST_F(PostgresStoreTest, AListLooksAtFewerRowsWhenTheDatabaseHasNoMemory) {
  const auto store = open();
  std::vector<Mutation> batch;
  for (std::uint64_t i = 10; i < 50; ++i) batch.push_back(put("k" + std::to_string(i), "v", i));
  ASSERT_TRUE(apply(*store, batch).has_value());
  auto sql = schema_->session();
  const auto limit_rows_per_statement = [&](int rows) {
    sql.run("CREATE OR REPLACE FUNCTION fits() RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN "
            "IF length(set_config('test.read', concat(current_setting('test.read', true), '.'), true)) > " +
            std::to_string(rows) + " THEN RAISE EXCEPTION 'memory budget exceeded' USING ERRCODE = '53200'; END IF; "
            "RETURN true; END $$");
  };
  limit_rows_per_statement(10);
  sql.run("ALTER TABLE armazem_records RENAME TO stored");
  sql.run("CREATE VIEW armazem_records AS SELECT * FROM stored WHERE fits()");

  std::vector<std::string> listed;
  ScanRequest request;
  do {
    const auto page = executor_.run(store->scan(request, soon()));
    ASSERT_TRUE(page.has_value()) << page.error().message;
    for (const ScanEntry& entry : page->entries) listed.push_back(entry.key.text());
    request.after = page->next_after;
  } while (request.after);
  ASSERT_EQ(listed.size(), batch.size());
  for (std::size_t i = 0; i < batch.size(); ++i) EXPECT_EQ(listed[i], batch[i].key.text());

  limit_rows_per_statement(0);
  const auto none = executor_.run(store->scan(request, soon()));
  ASSERT_FALSE(none.has_value());
  EXPECT_EQ(none.error().code, ErrorCode::overloaded);
}

// CockroachDB announces for days that it will refuse most transactions.
TEST_F(PostgresStoreTest, TheLogSaysOnceThatTheDatabaseNeedsALicence) {
  PostgresOptions one_connection = options();
  one_connection.write_connections = 1;
  const auto store = open(one_connection);
  ASSERT_TRUE(apply(*store, {put("k", "v", 1)}).has_value());
  auto sql = schema_->session();
  sql.run("CREATE FUNCTION announces() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN "
          "RAISE WARNING 'No license is installed. Throttling will begin after 2026-10-27.'; RETURN NULL; END $$");
  sql.run("CREATE TRIGGER t AFTER UPDATE ON armazem_records FOR EACH STATEMENT EXECUTE FUNCTION announces()");
  testing::internal::CaptureStdout();  // where the log goes without `log::setup`
  for (std::uint64_t ms = 2; ms < 5; ++ms) EXPECT_TRUE(apply(*store, {put("k", "v", ms)}).has_value());
  const std::string log = testing::internal::GetCapturedStdout();
  const auto first = log.find("Throttling will begin after 2026-10-27.");
  EXPECT_NE(first, log.npos) << log;
  EXPECT_EQ(log.find("Throttling", first + 1), log.npos) << log;
}

// Real rollbacks, at every place of the transaction, the COMMIT included.
TEST_F(PostgresStoreTest, RollbacksByTheServerAreRetriedWhereverTheyCome) {
  const auto store = open();
  ASSERT_TRUE(apply(*store, {put("old", "v", 1)}).has_value());
  auto sql = schema_->session();
  sql.run("CREATE SEQUENCE tries");
  sql.run(
      "CREATE FUNCTION unlucky() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF nextval('tries') % 4 IN (1, 2) THEN "
      "RAISE EXCEPTION 'try again' USING ERRCODE = '40001'; END IF; RETURN NEW; END $$");
  sql.run("CREATE TRIGGER t1 BEFORE INSERT OR UPDATE ON armazem_records FOR EACH STATEMENT EXECUTE FUNCTION unlucky()");
  for (std::uint64_t i = 1; i <= 5; ++i) {
    EXPECT_TRUE(apply(*store, {put("a" + std::to_string(i), "v", i), put("old", "w", 10 + i)}).has_value());
  }
  sql.run("DROP TRIGGER t1 ON armazem_records");
  sql.run(
      "CREATE CONSTRAINT TRIGGER t2 AFTER INSERT ON armazem_records DEFERRABLE INITIALLY DEFERRED "
      "FOR EACH ROW EXECUTE FUNCTION unlucky()");
  for (std::uint64_t i = 1; i <= 5; ++i) {
    const auto outcomes = apply(*store, {put("b" + std::to_string(i), "v", i)});
    ASSERT_TRUE(outcomes.has_value());
    EXPECT_FALSE(outcomes->front().replayed);
  }
  EXPECT_GE(metric_value("armazem_sql_transactions_total", "retried"), 14);
  EXPECT_EQ(metric_value("armazem_sql_commits_ambiguous_total"), 0);
}

TEST_F(PostgresStoreTest, ConflictsWithoutEndStopAtTheDeadlineWithNothingDone) {
  const auto store = open();
  ASSERT_TRUE(apply(*store, {put("k", "v", 1)}).has_value());
  auto sql = schema_->session();
  sql.run(
      "CREATE FUNCTION never() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN "
      "RAISE EXCEPTION 'no' USING ERRCODE = '40001'; END $$");
  sql.run("CREATE TRIGGER t BEFORE UPDATE ON armazem_records FOR EACH STATEMENT EXECUTE FUNCTION never()");
  const auto result = apply(*store, {put("k", "w", 2)}, in_ms(300));
  ASSERT_FALSE(result.has_value());
  // The deadline can pass while the last attempt waits for the answer to its COMMIT. Only then is the outcome unknown.
  const double unanswered = metric_value("armazem_sql_commits_ambiguous_total");
  EXPECT_LE(unanswered, result.error().message == "the database did not answer in time" ? 1 : 0);
  EXPECT_EQ(result.error().code, unanswered == 0 ? ErrorCode::deadline_exceeded : ErrorCode::outcome_unknown);
  EXPECT_EQ(bytes(*store, "k"), "v");
}

TEST_F(PostgresStoreTest, AFullDiskIsSaidAndMakesTheStoreUnhealthy) {
  const auto store = open();
  ASSERT_TRUE(apply(*store, {put("k", "v", 1)}).has_value());
  auto sql = schema_->session();
  sql.run(
      "CREATE FUNCTION full_() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN "
      "RAISE EXCEPTION 'no space' USING ERRCODE = '53100'; END $$");
  sql.run("CREATE TRIGGER t BEFORE UPDATE ON armazem_records FOR EACH STATEMENT EXECUTE FUNCTION full_()");
  const auto result = apply(*store, {put("k", "w", 2)});
  ASSERT_FALSE(result.has_value());
  EXPECT_EQ(result.error().code, ErrorCode::storage_full);
  EXPECT_FALSE(health(*store).ok);
  EXPECT_EQ(bytes(*store, "k"), "v");
}

Task<void> write_one(Store& store, std::string name, std::optional<ErrorCode>& error, bool& ended) {
  std::vector<Mutation> batch = {put(std::move(name), "v", 100)};
  const auto outcomes = co_await store.apply(std::move(batch), {}, soon());
  if (!outcomes) error = outcomes.error().code;
  ended = true;
}

TEST_F(PostgresStoreTest, CallsThatFindNoRoomToWaitAreRefused) {
  PostgresOptions small = options();
  small.write_connections = 1;
  small.waiters_max = 1;
  const auto store = open(small);
  ASSERT_TRUE(apply(*store, {put("k", "v", 1)}).has_value());
  auto sql = schema_->session();
  sql.run("BEGIN");
  sql.run("SELECT key FROM armazem_records FOR UPDATE");
  std::array<std::optional<ErrorCode>, 3> errors;
  std::array<bool, 3> ended{};
  TaskScope scope(executor_);
  scope.spawn(write_one(*store, "k", errors[0], ended[0]));  // waits for the row and keeps the only connection
  const std::string blocked = "SELECT count(*) FROM pg_stat_activity WHERE pg_backend_pid() = ANY (pg_blocking_pids(pid))";
  ASSERT_TRUE(eventually([&] { return sql.run(blocked) == "1"; }));
  for (std::size_t i = 1; i < 3; ++i) scope.spawn(write_one(*store, "other", errors[i], ended[i]));
  executor_.run_until([&] { return ended[1] || ended[2]; });
  EXPECT_EQ(ended[1] ? errors[1] : errors[2], ErrorCode::overloaded);
  EXPECT_EQ(metric_value("armazem_sql_refused_total"), 1);
  sql.run("COMMIT");
  executor_.run_until([&] { return scope.running() == 0; });
  EXPECT_EQ(errors[0], std::nullopt);
}

TEST_F(PostgresStoreTest, TwoPurgersRemoveEverythingOnce) {
  const auto first = open();
  const auto second = open();
  std::vector<Mutation> batch;
  for (std::uint64_t i = 1; i <= 400; ++i) batch.push_back(remove("k" + std::to_string(i), i));
  ASSERT_TRUE(apply(*first, batch).has_value());
  std::array<std::size_t, 2> removed{};
  std::vector<std::thread> running;
  for (std::size_t i = 0; i < 2; ++i) {
    running.emplace_back([&, i] {
      for (bool more = true; more;) {
        const auto report = run_task((i == 0 ? first : second)->purge({epoch_ms + 1000, 10}, soon()));
        ASSERT_TRUE(report.has_value()) << report.error().message;
        removed[i] += report->removed;
        more = report->more;
      }
    });
  }
  for (std::thread& thread : running) thread.join();
  EXPECT_EQ(removed[0] + removed[1], 400U);
  EXPECT_EQ(schema_->session().run("SELECT count(*) FROM armazem_records"), "0");
}

// Of a worker whose clock is two days ahead: a value that lives for another twelve hours is not old, and a key is new.
TEST_F(PostgresStoreTest, TheClockOfTheDatabaseDecidesWhatIsOld) {
  constexpr std::uint64_t hour_ms = 3'600'000;
  constexpr std::uint64_t retention_ms = 24 * hour_ms;
  const auto store = open();
  const std::uint64_t now_ms = static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch()).count());
  const auto stamped = [](Mutation mutation, std::uint64_t ms) {
    mutation.version = Version::make(Tick::from_ms(ms), OpId(ms));
    return mutation;
  };
  Mutation live = stamped(put("live", "v", 1), now_ms);
  live.expires_at_ms = now_ms + 12 * hour_ms;
  ASSERT_TRUE(apply(*store, {live, stamped(remove("deleted", 1), now_ms - 30 * hour_ms)}).has_value());
  const std::uint64_t ahead_ms = now_ms + 48 * hour_ms;
  EXPECT_EQ(executor_.run(store->purge({ahead_ms - retention_ms, 100, retention_ms}, soon())).value().removed, 1U);
  EXPECT_EQ(bytes(*store, "live"), "v");
  EXPECT_FALSE(get(*store, "deleted").value().has_value());

  const ApplyGuard guard{.retention_ms = retention_ms};
  std::vector<Mutation> batch = {stamped(put("new", "v", 1), now_ms), stamped(put("late", "v", 1), now_ms - 25 * hour_ms)};
  const auto outcomes = executor_.run(store->apply(std::move(batch), guard, soon())).value();
  EXPECT_EQ(outcomes[0].verdict, Verdict::applied);
  EXPECT_EQ(outcomes[1].verdict, Verdict::too_old);
}

TEST_F(PostgresStoreTest, DamagedRowsAreSaidToBe) {
  const auto store = open();
  ASSERT_TRUE(apply(*store, {put("k", "v", 1), put("sound", "v", 1)}).has_value());
  schema_->session().run("UPDATE armazem_records SET history = substr(history, 2) WHERE key = 'k'");
  const auto read = get(*store, "k");
  ASSERT_FALSE(read.has_value());
  EXPECT_EQ(read.error().code, ErrorCode::data_damaged);
  const auto written = apply(*store, {put("k", "w", 2), put("sound", "w", 2)}).value();
  EXPECT_EQ(written[0].verdict, Verdict::damaged);
  EXPECT_EQ(written[1].verdict, Verdict::applied);
}

TEST_F(PostgresStoreTest, LengthsOfAHistoryAreStrict) {
  const auto store = open();
  std::vector<Mutation> batch;
  for (std::uint64_t ms = 1; ms <= 9; ++ms) batch.push_back(put("k", "v", ms));
  for (std::uint64_t ms = 1; ms <= 7; ++ms) batch.push_back(put("short", "v", ms));
  ASSERT_TRUE(apply(*store, batch).has_value());
  EXPECT_FALSE(get(*store, "k").value()->history.has_dropped());
  // As stored before histories could be longer: eight entries and more without a mark need not be all.
  schema_->session().run("UPDATE armazem_records SET history = substr(history, 1, 153) WHERE key = 'k'");
  EXPECT_TRUE(get(*store, "k").value()->history.has_dropped());
  for (const std::string mark : {"\\x00", "\\x02", "\\x0101"}) {
    schema_->session().run("UPDATE armazem_records SET history = substr(history, 1, 153) || '" + mark +
                           "' WHERE key = 'k'");
    EXPECT_FALSE(get(*store, "k").has_value()) << mark;
  }
  schema_->session().run("UPDATE armazem_records SET history = history || '\\x01' WHERE key = 'short'");
  EXPECT_FALSE(get(*store, "short").has_value());
}

Task<void> read_many(Store& store, const std::vector<Key>& names, std::size_t from, int& wrong) {
  for (std::size_t i = from; i < names.size(); i += 50) {
    const auto record = co_await store.get(names[i], soon());
    const bool right = record && *record && (*record)->value.bytes == "value of " + names[i].text();
    wrong += right ? 0 : 1;
  }
}

TEST_F(PostgresStoreTest, GetsOfManyCallersShareRoundTrips) {
  const auto store = open();
  std::vector<Mutation> batch;
  std::vector<Key> names;
  for (std::uint64_t i = 1; i <= 500; ++i) {
    const std::string name = "k" + std::to_string(i);
    batch.push_back(put(name, "value of " + name, i));
    names.push_back(key(name));
  }
  ASSERT_TRUE(apply(*store, batch).has_value());
  int wrong = 0;
  TaskScope scope(executor_);
  for (std::size_t c = 0; c < 50; ++c) scope.spawn(read_many(*store, names, c, wrong));
  executor_.run_until([&] { return scope.running() == 0; });
  EXPECT_EQ(wrong, 0);
  EXPECT_EQ(metric_value("armazem_store_gets_total"), 500);
  EXPECT_LT(metric_value("armazem_sql_get_rounds_total"), 250);
}

}  // namespace
}  // namespace armazem::test
