// Batches on a store, with and without a queue: results in their order, each for itself.
#include "core/metrics.h"
#include "http/handlers/handlers.h"

#include <boost/json.hpp>

#include <algorithm>

#include "adapters/memory/memory_store.h"
#include "async/line.h"
#include "core/list_cursor.h"
#include "http/handlers/request_fixture.h"
#include "io/thread_pool.h"
#include "support/faulty_store.h"
#include "support/mutations.h"
#include "support/run_task.h"

namespace armazem::http {
namespace {

namespace json = boost::json;

// Confirms every message at once; no one consumes them.
class FullQueue final : public QueuePublisher {
 public:
  [[nodiscard]] std::size_t partitions() const noexcept override { return 1; }
  Task<Result<void>> publish(std::size_t, std::span<const Mutation> mutations, Deadline) override {
    for (const Mutation& mutation : mutations) published.push_back(mutation.key.text());
    return Task<Result<void>>(Result<void>());
  }
  [[nodiscard]] TierHealth health() const override { return {}; }

  std::vector<std::string> published;
};

class BatchTest : public RequestTest {
 protected:
  Response send(const Services& services, std::string_view operations, std::string_view fields = "") {
    Response response;
    const auto admitted = admit("POST", "/batch", "Content-Type: application/json\r\n" + std::string(fields));
    EXPECT_EQ(admitted->slug(), "admitted");
    admitted->request.body = "{\"operations\":[" + std::string(operations) + "]}";
    finish(admitted->request, executor_.run(run_batch(services, admitted->request, response)), response);
    return response;
  }
  json::array results(std::string_view operations, std::string_view fields = "") {
    const Response response = send(services_, operations, fields);
    EXPECT_EQ(response.status, 200);
    return json::parse(response.body).as_object().at("results").as_array();
  }
  static std::string statuses(const json::array& results) {
    std::string all;
    for (const json::value& result : results) all += std::to_string(result.at("status").as_int64()) + " ";
    return all;
  }
  static std::string slug_of(const json::value& result) {
    return std::string(result.at("problem").at("type").as_string()).substr(20);
  }
  std::string stored(const std::string& name) {
    const Key key = test::key(name);
    const auto record = memory_.get(key, test::soon()).take_ready().value();
    return record && !record->tombstone ? record->value.bytes : "(none)";
  }

  MemoryStore memory_{time_};
  FaultyStore store_{memory_};
  Applier applier_{store_, nullptr, time_};
  ThreadPool threads_{"batches", 1};
  // A test counts batches, so the time that a busy machine takes must not end one.
  static constexpr std::chrono::hours work_time{1};
  GroupCommit batcher_{applier_, threads_, time_, {.work_time_min = work_time, .work_time_max = work_time}};
  RandomOpIds ops_;
  Reader reader_{store_, nullptr, time_};
  Writer writer_{batcher_, nullptr, clock_, ops_, time_};
  Transactor transactor_{store_, batcher_, clock_, time_};
  Lister lister_{store_, time_};
  Services services_{.reader = &reader_,
                     .writer = &writer_,
                     .transactor = &transactor_,
                     .ops = &ops_,
                     .lister = &lister_,
                     .clock = &clock_};
  test::TestExecutor executor_;
};

// ---- DELETE /store?prefix=

class PrefixDeleteTest : public BatchTest {
 protected:
  json::object step(std::string_view after = "", const std::string& fields = "") {
    Response response;
    const auto admitted = admit("DELETE", "/store?prefix=k" + std::string(after), fields);
    EXPECT_EQ(admitted->slug(), "admitted");
    finish(admitted->request, executor_.run(count_or_delete_keys(services_, admitted->request, response)), response);
    return json::parse(response.body).as_object();
  }
  void given(int keys) {
    for (int i = 0; i < keys; ++i) {
      ASSERT_TRUE(executor_.run(memory_.apply({test::put("k" + std::to_string(i), "v", 1)}, {}, test::soon())));
    }
  }
};

TEST_F(PrefixDeleteTest, DeletesEachKeyOnceAndNoOther) {
  given(600);
  ASSERT_TRUE(executor_.run(memory_.apply({test::put("other", "v", 1)}, {}, test::soon())));
  EXPECT_EQ(step(), (json::object{{"deleted", 600}}));
  EXPECT_EQ(step(), (json::object{{"deleted", 0}}));
  EXPECT_EQ(stored("k7"), "(none)");
  EXPECT_EQ(stored("other"), "v");
}

TEST_F(PrefixDeleteTest, AfterAFailureTheSameStepIsRepeated) {
  given(600);
  store_.fail_next(1, {ErrorCode::unavailable, "away"});
  EXPECT_EQ(step().at("status"), 503);
  store_.lose_answers(1);
  EXPECT_EQ(step().at("status"), 504);
  EXPECT_EQ(step(), (json::object{{"deleted", 600 - 128}})) << "the first page is gone, but was never counted";
}

TEST_F(PrefixDeleteTest, WithAnIdempotencyKeyAPartOfAPageIsCounted) {
  given(600);
  const std::string keyed = "Idempotency-Key: once\r\n";
  GroupCommit small_batches(applier_, threads_, time_, {.batch_mutations_max = 100});
  Writer writer(small_batches, nullptr, clock_, ops_, time_);
  services_.writer = &writer;
  store_.lose_answers(1);
  const std::string begin = encode_list_cursor("k", "k0");
  const json::object cut = step("&after=" + begin, keyed);
  EXPECT_EQ(cut.at("next").as_string(), begin) << "what was deleted is counted";
  const std::int64_t counted = cut.at("deleted").as_int64() + step("&after=" + begin, keyed).at("deleted").as_int64();
  EXPECT_GE(counted, 599 - 100);
  EXPECT_LT(counted, 599) << "the answers that were lost";
  EXPECT_EQ(step(), (json::object{{"deleted", 1}}));
}

// ---- POST /batch

TEST_F(BatchTest, NothingToDo) {
  const Response response = send(services_, "", "X-Request-Id: r1\r\n");
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body, "{\"results\":[]}\n");
  EXPECT_EQ(header_of(response, "Content-Type"), "application/json");
  EXPECT_EQ(header_of(response, "Cache-Control"), "no-store");
  EXPECT_EQ(header_of(response, "X-Request-Id"), "r1");
}

TEST_F(BatchTest, EachHasItsOwnResult) {
  const json::array all =
      results(R"({"op":"get","key":"a"},{"op":"put","key":"a","value":"x"},{"op":"put","key":"a","value":[1, 2]},
      {"op":"delete","key":"b"},{"op":"put","key":"c","value":1,"if_match":"*"},{"op":"get","key":"d"},
      {"op":"put","key":"e","value":1,"if_none_match":"*"},{"op":"delete","key":"e"})");
  EXPECT_EQ(statuses(all), "200 201 200 404 412 404 201 204 ");
  EXPECT_EQ(all[0].at("value"), json::parse("[1,2]")) << "reads come after the writes";
  EXPECT_EQ(all[0].at("version"), all[2].at("version"));
  EXPECT_EQ(all[0].at("content_type").as_string(), "application/json");
  EXPECT_LT(all[1].at("version").as_string(), all[2].at("version").as_string());
  EXPECT_EQ(all[1].at("key").as_string(), "a");
  EXPECT_EQ(slug_of(all[3]), "not-found");
  EXPECT_TRUE(all[3].as_object().contains("version"));
  EXPECT_EQ(slug_of(all[4]), "precondition-failed");
  EXPECT_TRUE(all[4].at("problem").at("current_etag").is_null());
  EXPECT_EQ(slug_of(all[5]), "not-found");
}

TEST_F(BatchTest, WritesOfOneKeyKeepTheirOrder) {
  std::string operations;
  for (int i = 0; i < 300; ++i) {
    operations += R"({"op":"put","key":"k)" + std::to_string(i % 3) + R"(","value":)" + std::to_string(i) + "},";
  }
  operations.pop_back();
  results(operations);
  EXPECT_EQ(stored("k0"), "297");
  EXPECT_EQ(stored("k1"), "298");
  EXPECT_EQ(stored("k2"), "299");
}

Task<void> run_handler(const Services& services, Request& request, Response& response) {
  const std::optional<Problem> problem = co_await run_batch(services, request, response);
  finish(request, problem, response);
}

// Writes of different keys are on their way together: while the store is busy with the first, all others gather.
TEST_F(BatchTest, WritesShareTransactions) {
  std::string operations;
  for (int i = 0; i < 1000; ++i) operations += R"({"op":"put","key":"k)" + std::to_string(i) + R"(","value":1},)";
  operations.pop_back();
  const auto admitted = admit("POST", "/batch", "Content-Type: application/json\r\n");
  admitted->request.body = "{\"operations\":[" + operations + "]}";
  Response response;
  store_.hold();
  TaskScope scope(executor_);
  scope.spawn(run_handler(services_, admitted->request, response));
  executor_.run_until(
      [] { return metric_value("armazem_batcher_pending") + metric_value("armazem_batcher_mutations_total") == 1000; });
  store_.release();
  executor_.run_until([&] { return scope.running() == 0; });
  const json::array all = json::parse(response.body).as_object().at("results").as_array();
  EXPECT_EQ(all.size(), 1000U);
  EXPECT_TRUE(std::ranges::all_of(all, [](const json::value& one) { return one.at("status").as_int64() == 201; }));
  EXPECT_EQ(metric_value("armazem_batcher_mutations_total"), 1000U);
  EXPECT_LE(metric_value("armazem_batcher_batches_total"), 4U)
      << "what was there when the store was asked first, and the largest batches";
}

// The writes of other clients would have to wait for all of them.
TEST_F(BatchTest, WritesOfOneClientsBatchesWaitForEachOther) {
  Line line(1);
  std::optional<Line::Places> earlier(std::in_place, line, 1U);
  const auto begin = [&](std::string_view operation) {
    auto admitted = admit("POST", "/batch", "Content-Type: application/json\r\n");
    admitted->request.body = "{\"operations\":[" + std::string(operation) + "]}";
    admitted->request.batch_writes = &line;
    return admitted;
  };
  const auto write = begin(R"({"op":"put","key":"a","value":"x"})");
  const auto read = begin(R"({"op":"get","key":"a"})");
  Response written;
  Response found;
  TaskScope scope(executor_);
  scope.spawn(run_handler(services_, write->request, written));
  scope.spawn(run_handler(services_, read->request, found));
  executor_.run_until([&] { return scope.running() == 1; });
  EXPECT_EQ(found.status, 200) << "reads need not wait";
  EXPECT_EQ(stored("a"), "(none)");
  earlier.reset();
  executor_.run_until([&] { return scope.running() == 0; });
  EXPECT_EQ(stored("a"), "x");
}

TEST_F(BatchTest, ABatchThatWaitedTooLongChangesNothing) {
  Line line(1);
  const auto admitted = admit("POST", "/batch", "Content-Type: application/json\r\n");
  admitted->request.body = R"({"operations":[{"op":"put","key":"a","value":"x"}]})";
  admitted->request.batch_writes = &line;
  services_.store_timeout = std::chrono::milliseconds(0);
  Response response;
  const auto problem = executor_.run(run_batch(services_, admitted->request, response));
  ASSERT_TRUE(problem);
  EXPECT_EQ(info(problem->type).slug, "overloaded");
  EXPECT_EQ(stored("a"), "(none)");
}

TEST_F(BatchTest, AfterAFailureTheKeysOthersAreNotTried) {
  store_.fail_next(1, {ErrorCode::storage_full, "no room"});
  const json::array all = results(R"({"op":"put","key":"a","value":1},{"op":"put","key":"a","value":2})");
  EXPECT_EQ(statuses(all), "503 503 ");
  EXPECT_EQ(slug_of(all[0]), "store-full");
  EXPECT_EQ(slug_of(all[1]), "overloaded");
  EXPECT_EQ(stored("a"), "(none)");
}

TEST_F(BatchTest, AMalformedBatchDoesNothing) {
  const Response response = send(services_, R"({"op":"put","key":"a","value":1},{"op":"put","key":"b"})");
  EXPECT_EQ(response.status, 400);
  EXPECT_EQ(header_of(response, "Content-Type"), "application/problem+json");
  EXPECT_NE(response.body.find("operations[1]"), response.body.npos);
  EXPECT_EQ(stored("a"), "(none)");
}

TEST_F(BatchTest, RepeatedWithTheSameIdempotencyKey) {
  const char* operations =
      R"({"op":"put","key":"a","value":1},{"op":"put","key":"a","value":1},{"op":"delete","key":"a"})";
  const json::array first = results(operations, "Idempotency-Key: i1\r\n");
  EXPECT_EQ(statuses(first), "201 200 204 ") << "the same write twice in one batch is two operations";
  EXPECT_EQ(results(operations, "Idempotency-Key: i1\r\n"), first);
  EXPECT_NE(results(operations, "Idempotency-Key: i2\r\n"), first);
}

std::string restore(std::string_view key, std::string_view value, const Version& version) {
  return R"({"op":"restore","key":")" + std::string(key) + R"(","value":")" + std::string(value) + R"(","version":")" +
         version.text() + "\"}";
}

TEST_F(BatchTest, RestoresKeepTheirVersion) {
  const Version old = Version::make(Tick::from_ms(time_.wall_ms() - 1'000'000'000), OpId(7));
  const json::array all = results(restore("a", "x", old) + R"(,{"op":"get","key":"a"})");
  EXPECT_EQ(statuses(all), "201 200 ");
  EXPECT_EQ(all[0].at("version").as_string(), old.text());
  EXPECT_EQ(all[0].at("outcome").as_string(), "restored");
  EXPECT_EQ(all[1].at("version").as_string(), old.text());
  EXPECT_EQ(results(restore("a", "x", old)), json::array({all[0]})) << "again it is the same";
}

TEST_F(BatchTest, RestoresThatGoTogetherEndEachOnItsOwn) {
  GroupCommit narrow(applier_, threads_, time_, {.batch_mutations_max = 1, .pending_bytes_max = 1'000});
  Writer writer(narrow, nullptr, clock_, ops_, time_);
  services_.writer = &writer;
  store_.fail_next(1, {ErrorCode::outcome_unknown, "no answer"});
  const Version old = test::version(1, 1);
  time_.set_wall_ms(old.ms() + 1'000);
  const std::string no_room = restore("b", std::string(1'000, 'x'), old);
  EXPECT_EQ(statuses(results(restore("c", "z", old) + "," + restore("a", "x", old) + "," + no_room)), "201 504 503 ");
  EXPECT_EQ(stored("a") + stored("b") + stored("c"), "(none)(none)z");
}

TEST_F(BatchTest, AFailedRestoreStopsTheLaterWritesOfItsKey) {
  store_.fail_next(1, {ErrorCode::outcome_unknown, "no answer"});
  time_.set_wall_ms(test::version(1, 1).ms() + 1'000);
  const json::array all = results(restore("a", "x", test::version(1, 1)) + R"(,{"op":"put","key":"a","value":"y"})");
  EXPECT_EQ(statuses(all), "504 503 ");
  EXPECT_EQ(stored("a"), "(none)");
}

TEST_F(BatchTest, ARestoreDoesNotReplaceWhatIsNewer) {
  const json::array put = results(R"({"op":"put","key":"a","value":"new"})");
  const Version older = Version::make(Tick::from_ms(time_.wall_ms() - 10), OpId(7));
  const json::array all = results(restore("a", "old", older));
  EXPECT_EQ(statuses(all), "200 ");
  EXPECT_EQ(all[0].at("outcome").as_string(), "superseded");
  EXPECT_EQ(all[0].at("version"), put[0].at("version"));
  EXPECT_EQ(stored("a"), "new");
}

TEST_F(BatchTest, ARestoreThatWasAppliedOnceDoesNotBringADeletedKeyBack) {
  const Version old = Version::make(Tick::from_ms(time_.wall_ms() - 10), OpId(7));
  results(restore("a", "x", old));
  const json::array deleted = results(R"({"op":"delete","key":"a"})");
  const json::array all = results(restore("a", "x", old) + R"(,{"op":"get","key":"a"})");
  EXPECT_EQ(statuses(all), "200 404 ");
  EXPECT_EQ(all[0].at("outcome").as_string(), "superseded");
  EXPECT_EQ(all[0].at("version"), deleted[0].at("version"));
}

TEST_F(BatchTest, APutCanExpireAtAGivenTime) {
  EXPECT_EQ(statuses(results(R"({"op":"put","key":"a","value":"x","expires_at":"2099-11-23T21:00:00.123Z"})")), "201 ");
  EXPECT_EQ(results(R"({"op":"get","key":"a"})")[0].at("expires_at").as_string(), "2099-11-23T21:00:00.123Z");
}

TEST_F(BatchTest, ATouchChangesOnlyTheExpiry) {
  const json::array all = results(R"({"op":"touch","key":"a","ttl":60},{"op":"put","key":"b","value":"x"},
      {"op":"touch","key":"b","expires_at":"2099-11-23T21:00:00.123Z"},{"op":"get","key":"b"})");
  EXPECT_EQ(statuses(all), "404 201 200 200 ");
  EXPECT_EQ(slug_of(all[0]), "not-found");
  EXPECT_EQ(all[2].at("expires_at").as_string(), "2099-11-23T21:00:00.123Z");
  EXPECT_EQ(all[3].at("expires_at"), all[2].at("expires_at"));
  EXPECT_EQ(all[3].at("version"), all[2].at("version"));
  EXPECT_EQ(all[3].at("value").as_string(), "x");
  const std::string old = std::string(all[1].at("version").as_string());
  const json::array more = results(R"({"op":"touch","key":"b","if_match":")" + old + R"("},{"op":"touch","key":"b"})");
  EXPECT_EQ(statuses(more), "412 200 ");
  EXPECT_FALSE(more[1].as_object().contains("expires_at"));
  EXPECT_EQ(statuses(results(R"({"op":"touch","key":"b"})", "Prefer: respond-async\r\n")), "400 ");
}

TEST_F(BatchTest, Adds) {
  const json::array all = results(R"({"op":"add","key":"a"},{"op":"add","key":"a","amount":-42},
      {"op":"put","key":"b","value":"x"},{"op":"add","key":"b","amount":1},{"op":"get","key":"a"})");
  EXPECT_EQ(statuses(all), "201 200 201 409 200 ");
  EXPECT_EQ(all[0].at("value"), 1);
  EXPECT_EQ(all[1].at("value"), -41);
  EXPECT_EQ(slug_of(all[3]), "not-a-number");
  EXPECT_EQ(all[4].at("value"), -41);
  EXPECT_EQ(stored("b"), "x");
  const json::array once = results(R"({"op":"add","key":"a"})", "Idempotency-Key: i1\r\n");
  EXPECT_EQ(results(R"({"op":"add","key":"a"})", "Idempotency-Key: i1\r\n"), once);
  const json::array other = results(R"({"op":"add","key":"a","amount":2})", "Idempotency-Key: i1\r\n");
  EXPECT_EQ(other[0].at("value"), -38);
}

TEST_F(BatchTest, ARepeatedTouchIsNotAPut) {
  results(R"({"op":"put","key":"a","value":""})");
  const json::array touched = results(R"({"op":"touch","key":"a","ttl":60})", "Idempotency-Key: i1\r\n");
  EXPECT_EQ(results(R"({"op":"touch","key":"a","ttl":60})", "Idempotency-Key: i1\r\n"), touched);
  const json::array put = results(R"({"op":"put","key":"a","value":"","ttl":60})", "Idempotency-Key: i1\r\n");
  EXPECT_NE(put[0].at("version"), touched[0].at("version"));
}

TEST_F(BatchTest, NoRestoreUnderAVersionFromTheFuture) {
  const Version ahead = Version::make(Tick::from_ms(time_.wall_ms() + 1'000), OpId(7));
  const json::array all = results(restore("a", "x", ahead) +
                                  R"(,{"op":"put","key":"b","value":1},{"op":"put","key":"c","value":1,"if_match":")" +
                                  ahead.text() + "\"}");
  EXPECT_EQ(statuses(all), "400 201 412 ") << "a condition may name one";
  EXPECT_EQ(slug_of(all[0]), "version-too-far-ahead");
  EXPECT_EQ(stored("a"), "(none)");
}

TEST_F(BatchTest, AConditionFromTheFutureDoesNotMoveTheClock) {
  const Version ahead = Version::make(Tick::from_ms(time_.wall_ms() + 400), OpId(7));
  EXPECT_EQ(statuses(results(R"({"op":"put","key":"c","value":1,"if_match":")" + ahead.text() + "\"}")), "412 ");
  EXPECT_EQ(clock_.lead_ms(), 0);
}

TEST_F(BatchTest, LargeAnswersEnd) {
  const std::string large(1'000'000, 'x');
  for (int i = 0; i < 40; ++i) {
    std::vector<Mutation> batch = {test::put("k" + std::to_string(i), large, 1)};
    ASSERT_TRUE(executor_.run(memory_.apply(std::move(batch), {}, test::soon())).has_value());
  }
  std::string operations;
  for (int i = 0; i < 40; ++i) operations += R"({"op":"get","key":"k)" + std::to_string(i) + "\"},";
  operations.pop_back();
  const json::array all = results(operations);
  EXPECT_EQ(all[0].at("status").as_int64(), 200);
  EXPECT_EQ(all[31].at("status").as_int64(), 200) << "two groups of sixteen";
  EXPECT_EQ(all[32].at("status").as_int64(), 413);
  EXPECT_EQ(slug_of(all[39]), "batch-too-large");
}

// ---- With a queue

class QueuedBatchTest : public BatchTest {
 protected:
  FullQueue queue_;
  Enqueuer enqueuer_{queue_, threads_, time_};
  Writer queued_writer_{batcher_, &enqueuer_, clock_, ops_, time_};
  Services queued_{
      .reader = &reader_, .writer = &queued_writer_, .transactor = &transactor_, .ops = &ops_, .clock = &clock_};
};

TEST_F(QueuedBatchTest, RespondAsyncIsAcceptedOneByOne) {
  const Response response =
      send(queued_, R"({"op":"put","key":"a b","value":1},{"op":"put","key":"a b","value":2},{"op":"delete","key":"c"},
      {"op":"put","key":"d","value":1,"if_none_match":"*"})",
           "Prefer: respond-async\r\n");
  const json::array all = json::parse(response.body).as_object().at("results").as_array();
  EXPECT_EQ(statuses(all), "202 202 202 400 ");
  EXPECT_EQ(all[0].at("operation").as_string(),
            "/operations/" + std::string(all[0].at("version").as_string()) + "?key=a%20b");
  EXPECT_EQ(slug_of(all[3]), "respond-async-conditional");
  EXPECT_EQ(queue_.published.size(), 3U);
}

TEST_F(QueuedBatchTest, EditsGoPastTheQueueAndTakeTheWritesOfTheirKeyAlong) {
  const Response response = send(queued_, R"({"op":"add","key":"a"},{"op":"put","key":"b","value":1},
      {"op":"add","key":"b"},{"op":"touch","key":"a","ttl":60})",
                                 "Prefer: wait=0\r\n");
  const json::array all = json::parse(response.body).as_object().at("results").as_array();
  EXPECT_EQ(statuses(all), "201 201 200 200 ");
  EXPECT_EQ(stored("a"), "1");
  EXPECT_EQ(stored("b"), "2");
  EXPECT_TRUE(queue_.published.empty());
}

}  // namespace
}  // namespace armazem::http
