#include "http/handlers/handlers.h"

#include <random>

#include "adapters/memory/memory_store.h"
#include "http/handlers/request_fixture.h"
#include "io/thread_pool.h"
#include "support/faulty_store.h"
#include "support/mutations.h"
#include "support/run_task.h"

namespace armazem::http {
namespace {

// A queue that takes messages as the test says, and whose workers never reply.
class SilentQueue final : public QueuePublisher {
 public:
  [[nodiscard]] std::size_t partitions() const noexcept override { return 1; }
  Task<Result<void>> publish(std::size_t, std::span<const Mutation>, Deadline) override {
    if (error) return Task<Result<void>>(fail(*error, "the queue"));
    return Task<Result<void>>(Result<void>());
  }
  [[nodiscard]] TierHealth health() const override { return {}; }

  std::optional<ErrorCode> error;
};

class QueuedWritesTest : public RequestTest {
 protected:
  Response send(std::string_view method, std::string_view target, std::string_view fields = "",
                std::string body = "x") {
    Response response;
    const auto admitted = admit(method, target, fields);
    EXPECT_EQ(admitted->slug(), "admitted");
    admitted->request.body = std::move(body);
    finish(admitted->request, executor_.run(write_value(services_, admitted->request, response)), response);
    return response;
  }
  static std::string type_of(const Response& response) {
    constexpr std::string_view before = "urn:armazem:problem:";
    const auto at = response.body.find(before);
    if (at == response.body.npos) return "(none)";
    return response.body.substr(at + before.size(), response.body.find('"', at) - at - before.size());
  }

  MemoryStore memory_{time_};
  FaultyStore store_{memory_};
  Applier applier_{store_, nullptr, time_};
  ThreadPool threads_{"queue", 1};
  GroupCommit batcher_{applier_, threads_, time_, {}};
  SilentQueue queue_;
  Enqueuer enqueuer_{queue_, threads_, time_};
  RandomOpIds ops_;
  Reader reader_{store_, nullptr, time_};
  Writer writer_{batcher_, &enqueuer_, clock_, ops_, time_};
  Services services_{.reader = &reader_, .writer = &writer_};
  test::TestExecutor executor_;
};

TEST_F(QueuedWritesTest, AcceptedWithALocation) {
  const Response response = send("PUT", "/store/a%2Fb%20%26%3F%C3%A9", "Prefer: respond-async\r\nX-Request-Id: r1\r\n");
  EXPECT_EQ(response.status, 202);
  const std::string version = header_of(response, "Armazem-Version");
  EXPECT_TRUE(Version::parse(version).has_value()) << version;
  EXPECT_EQ(header_of(response, "Location"), "/operations/" + version + "?key=a/b%20%26%3F%C3%A9");
  EXPECT_EQ(response.body, "{\"key\":\"a/b &?é\",\"version\":\"" + version + "\",\"status\":\"pending\"}\n");
  EXPECT_EQ(header_of(response, "ETag"), "(none)");
  EXPECT_EQ(header_of(response, "X-Request-Id"), "r1");
}

TEST_F(QueuedWritesTest, AcceptedInEveryForm) {
  EXPECT_EQ(send("DELETE", "/store/k", "Prefer: respond-async\r\n").status, 202);
  EXPECT_EQ(
      send("PUT", "/store", "Content-Type: application/json\r\nPrefer: wait=0\r\n", R"({"key":"k","value":1})").status,
      202);
}

// The location must lead to the operation: what the server writes, its own router understands.
TEST_F(QueuedWritesTest, TheLocationIsUnderstood) {
  const Response response = send("PUT", "/store/%26%3D%2B%23%25/..//", "Prefer: respond-async\r\n");
  const auto admitted = admit("GET", header_of(response, "Location"));
  EXPECT_EQ(admitted->slug(), "admitted");
  EXPECT_EQ(admitted->request.key->text(), "&=+#%/..//");
  EXPECT_EQ(admitted->request.operation.text(), header_of(response, "Armazem-Version"));
}

TEST_F(QueuedWritesTest, AConditionalWriteIsDecidedAtOnce) {
  EXPECT_EQ(send("PUT", "/store/k", "If-None-Match: *\r\n").status, 201);
  EXPECT_EQ(send("PUT", "/store/k", "If-None-Match: *\r\nPrefer: wait=0\r\n").status, 412);
}

TEST_F(QueuedWritesTest, AQueueThatTakesNothingIsPassedBy) {
  queue_.error = ErrorCode::unavailable;
  EXPECT_EQ(send("PUT", "/store/k", "Prefer: respond-async\r\n").status, 201);
  EXPECT_EQ(send("PUT", "/store/k").status, 200);
}

TEST_F(QueuedWritesTest, WithoutQueueAndStoreNothingHasHappened) {
  queue_.error = ErrorCode::unavailable;
  store_.fail_next(100, Error{ErrorCode::unavailable, "away"});
  const Response response = send("PUT", "/store/k");
  EXPECT_EQ(response.status, 503);
  EXPECT_EQ(type_of(response), "store-unavailable");
  EXPECT_EQ(header_of(response, "Retry-After"), "1");
}

TEST_F(QueuedWritesTest, AnUnknownOutcomeNamesItsOperation) {
  queue_.error = ErrorCode::outcome_unknown;
  store_.fail_next(100, Error{ErrorCode::unavailable, "away"});
  const Response response = send("PUT", "/store/a%20b");
  EXPECT_EQ(response.status, 504);
  EXPECT_EQ(type_of(response), "outcome-unknown");
  EXPECT_EQ(header_of(response, "Retry-After"), "(none)");
  const auto at = response.body.find("\"operation\":\"/operations/");
  ASSERT_NE(at, response.body.npos) << response.body;
  const auto begin = at + std::string_view("\"operation\":\"").size();
  const auto admitted = admit("GET", response.body.substr(begin, response.body.find('"', begin) - begin));
  EXPECT_EQ(admitted->slug(), "admitted");
  EXPECT_EQ(admitted->request.key->text(), "a b");
}

class ReadAnswerTest : public RequestTest {
 protected:
  Response answer(Result<ReadAnswer> found, std::string_view fields = "") {
    Response response;
    const auto admitted = admit("GET", "/store/k", fields);
    finish(admitted->request, answer_read(admitted->request, std::move(found), response), response);
    return response;
  }
  static ReadAnswer stored() {
    Record record;
    record.value = {"x", "text/plain", ValueForm::text};
    record.version = version_;
    return {record, false, 0};
  }
  static ReadAnswer cached(ReadAnswer answer, std::uint64_t age_ms) {
    answer.from_cache = true;
    answer.age_ms = age_ms;
    return answer;
  }
  static inline const Version version_ = test::version(5, 7);
  static inline const std::string tag_ = "\"" + version_.text() + "\"";
};

TEST_F(ReadAnswerTest, FromTheStoreThereIsNoAge) {
  const Response response = answer(stored());
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(header_of(response, "Armazem-Source"), "store");
  EXPECT_EQ(header_of(response, "Age"), "(none)");
}

TEST_F(ReadAnswerTest, FromTheCacheWithItsAgeInWholeSeconds) {
  EXPECT_EQ(header_of(answer(cached(stored(), 0)), "Age"), "0");
  EXPECT_EQ(header_of(answer(cached(stored(), 999)), "Age"), "0");
  const Response response = answer(cached(stored(), 12'345));
  EXPECT_EQ(header_of(response, "Armazem-Source"), "cache");
  EXPECT_EQ(header_of(response, "Age"), "12");
  EXPECT_EQ(header_of(response, "ETag"), tag_);
}

TEST_F(ReadAnswerTest, CompressedForWhoUnderstandsIt) {
  ReadAnswer long_text = stored();
  long_text.record->value.bytes = std::string(5'000, 'x');
  const std::string gzip = "Accept-Encoding: br, gzip\r\n";
  const Response json = answer(long_text, gzip);
  EXPECT_EQ(header_of(json, "Content-Encoding"), "gzip");
  EXPECT_EQ(gunzip(json.body), "{\"value\":\"" + std::string(5'000, 'x') + "\"}\n");
  EXPECT_EQ(header_of(json, "ETag"), "\"" + version_.text() + "-gzip\"") << "another representation, another tag";
  EXPECT_EQ(header_of(json, "Vary"), "Accept, Accept-Encoding");
  const Response raw = answer(long_text, gzip + "Accept: text/plain\r\n");
  EXPECT_EQ(gunzip(raw.body), std::string(5'000, 'x'));

  for (const std::string& fields :
       {std::string(), std::string("Accept-Encoding: gzip;q=0\r\n"), std::string("Accept-Encoding: br\r\n"),
        gzip + "Accept: text/plain\r\nRange: bytes=0-4000\r\n"}) {
    const Response plain = answer(long_text, fields);
    EXPECT_EQ(header_of(plain, "Content-Encoding"), "(none)") << fields;
    EXPECT_EQ(header_of(plain, "ETag"), tag_);
    EXPECT_EQ(header_of(plain, "Vary"), "Accept, Accept-Encoding");
  }
}

TEST_F(ReadAnswerTest, WhatIsNotWorthItIsNotCompressed) {
  const auto encoding = [&](std::string bytes, std::string type) {
    ReadAnswer found = stored();
    found.record->value = {std::move(bytes), std::move(type), ValueForm::text};
    return header_of(answer(found, "Accept-Encoding: gzip\r\nAccept: text/plain\r\n"), "Content-Encoding");
  };
  EXPECT_EQ(encoding(std::string(1'023, 'x'), "text/plain"), "(none)");
  EXPECT_EQ(encoding(std::string(1'024, 'x'), "text/plain"), "gzip");
  EXPECT_EQ(encoding(std::string(128 * 1024, 'x'), "text/plain"), "gzip");
  EXPECT_EQ(encoding(std::string(128 * 1024 + 1, 'x'), "text/plain"), "(none)") << "the loop would stand too long";
  for (const char* type : {"text/html; charset=utf-8", "application/json", "application/ld+json", "image/svg+xml",
                           "application/xml", "Application/JavaScript"}) {
    EXPECT_EQ(encoding(std::string(5'000, 'x'), type), "gzip") << type;
  }
  for (const char* type :
       {"image/png", "application/octet-stream", "application/zip", "video/mp4", "application/pdf"}) {
    EXPECT_EQ(encoding(std::string(5'000, 'x'), type), "(none)") << type;
  }
  std::mt19937 random(1);
  std::string noise(2'000, '\0');
  for (char& c : noise) c = static_cast<char>(random());
  EXPECT_EQ(encoding(noise, "text/plain"), "(none)") << "it would not become smaller";
}

TEST_F(ReadAnswerTest, ATagOfACompressedAnswerMeansItsVersion) {
  const std::string tag = "\"" + version_.text() + "-gzip\"";
  const Response same = answer(stored(), "If-None-Match: \"x\", " + tag + "\r\n");
  EXPECT_EQ(same.status, 304);
  EXPECT_EQ(header_of(same, "ETag"), tag);
  EXPECT_EQ(header_of(answer(stored(), "If-None-Match: " + tag_ + "\r\n"), "ETag"), tag_);
  EXPECT_EQ(answer(stored(), "If-Match: " + tag + "\r\n").status, 200);
  EXPECT_EQ(answer(stored(), "If-None-Match: \"" + version_.text() + "-other\"\r\n").status, 200);
}

TEST_F(ReadAnswerTest, APartOfTheBytes) {
  ReadAnswer ten = stored();
  ten.record->value.bytes = "0123456789";
  const auto raw = [&](const std::string& fields) { return answer(ten, "Accept: text/plain\r\n" + fields); };
  EXPECT_EQ(raw("").status, 200);
  EXPECT_EQ(header_of(raw(""), "Accept-Ranges"), "bytes");
  EXPECT_EQ(header_of(raw(""), "Content-Range"), "(none)");
  const Response part = raw("Range: bytes=2-4\r\n");
  EXPECT_EQ(part.status, 206);
  EXPECT_EQ(part.body, "234");
  EXPECT_EQ(header_of(part, "Content-Range"), "bytes 2-4/10");
  EXPECT_EQ(header_of(part, "ETag"), tag_);
  EXPECT_EQ(raw("Range: bytes=-3\r\n").body, "789");
  EXPECT_EQ(raw("Range: bytes=0-0,2-3\r\n").status, 200) << "several at once";
  EXPECT_EQ(raw("Range: bytes=0-1\r\nRange: bytes=2-3\r\n").status, 200);
  EXPECT_EQ(raw("Range: bytes=1-2\r\nIf-Range: " + tag_ + "\r\n").status, 206);
  EXPECT_EQ(raw("Range: bytes=1-2\r\nIf-Range: W/" + tag_ + "\r\n").status, 200);
  EXPECT_EQ(raw("Range: bytes=1-2\r\nIf-Range: \"other\"\r\n").status, 200);
  EXPECT_EQ(raw("Range: bytes=1-2\r\nIf-None-Match: " + tag_ + "\r\n").status, 304);
  const Response behind = raw("Range: bytes=10-\r\n");
  EXPECT_EQ(behind.status, 416);
  EXPECT_EQ(header_of(behind, "Content-Range"), "bytes */10");
  EXPECT_NE(behind.body.find("range-not-satisfiable"), behind.body.npos);
  EXPECT_EQ(answer(ten, "Range: bytes=2-4\r\n").status, 200) << "the JSON form has no parts";
}

TEST_F(ReadAnswerTest, AbsenceSaysTheSame) {
  const Response from_store = answer(ReadAnswer{});
  EXPECT_EQ(from_store.status, 404);
  EXPECT_EQ(header_of(from_store, "Armazem-Source"), "store");
  EXPECT_EQ(header_of(from_store, "Age"), "(none)");
  const Response from_cache = answer(cached(ReadAnswer{}, 2'000));
  EXPECT_EQ(from_cache.status, 404);
  EXPECT_EQ(header_of(from_cache, "Armazem-Source"), "cache");
  EXPECT_EQ(header_of(from_cache, "Age"), "2");
}

TEST_F(ReadAnswerTest, ConditionsAreDecidedByACachedRecordToo) {
  EXPECT_EQ(answer(cached(stored(), 1), "If-None-Match: " + tag_ + "\r\n").status, 304);
  EXPECT_EQ(answer(cached(stored(), 1), "If-Match: " + tag_ + "\r\n").status, 200);
  EXPECT_EQ(answer(cached(stored(), 1), "If-Match: \"other\"\r\n").status, 412);
}

TEST_F(ReadAnswerTest, NotYetVisibleMayBeTriedAgain) {
  const Response response = answer(fail(ErrorCode::not_yet_visible, "not there"));
  EXPECT_EQ(response.status, 503);
  EXPECT_EQ(header_of(response, "Retry-After"), "1");
  EXPECT_NE(response.body.find("problem:not-yet-visible\""), response.body.npos) << response.body;
}

using test::put;
using test::remove;
using test::version;

class OperationHandlersTest : public RequestTest {
 protected:
  OperationHandlersTest() { time_.set_wall_ms(test::epoch_ms + 1'000); }

  void given(std::vector<Mutation> mutations) {
    ASSERT_TRUE(memory_.apply(std::move(mutations), {}, test::soon()).take_ready().has_value());
  }
  Response ask(const Version& operation, std::string_view encoded_key = "k") {
    Response response;
    const auto admitted = admit("GET", "/operations/" + operation.text() + "?key=" + std::string(encoded_key));
    EXPECT_EQ(admitted->slug(), "admitted");
    finish(admitted->request, test::run_task(show_operation(services_, admitted->request, response)), response);
    return response;
  }
  static std::string body(const Version& operation, std::string_view rest, std::string_view key = "k") {
    return "{\"operation\":\"" + operation.text() + "\",\"key\":\"" + std::string(key) + "\"," + std::string(rest) +
           "}\n";
  }

  MemoryStore memory_{time_};
  FaultyStore store_{memory_};
  Operations operations_{store_, time_};
  Services services_{.operations = &operations_};
};

TEST_F(OperationHandlersTest, EffectsOfWhatWasApplied) {
  given({put("k", "1", 1), put("k", "2", 2), remove("k", 3), remove("k", 4)});
  const std::array<std::string_view, 4> effects{"created", "replaced", "deleted", "nothing-to-delete"};
  for (std::uint64_t i = 0; i < effects.size(); ++i) {
    const Version operation = version(i + 1, i + 1);
    const Response response = ask(operation);
    EXPECT_EQ(response.status, 200);
    EXPECT_EQ(header_of(response, "Cache-Control"), "no-store");
    EXPECT_EQ(header_of(response, "Retry-After"), "(none)");
    EXPECT_EQ(response.body, body(operation, "\"status\":\"applied\",\"version\":\"" + operation.text() +
                                                 "\",\"effect\":\"" + std::string(effects[i]) + "\""));
  }
}

// The op id names the write; the time in front of it may be an older stamp of the same one.
TEST_F(OperationHandlersTest, AWriteThatWasStampedAgainShowsItsLastStamp) {
  given({put("k", "1", 9, 5)});
  const Version first_stamp = version(2, 5);
  EXPECT_EQ(ask(first_stamp).body, body(first_stamp, "\"status\":\"applied\",\"version\":\"" + version(9, 5).text() +
                                                         "\",\"effect\":\"created\""));
}

TEST_F(OperationHandlersTest, WhatWasNotApplied) {
  given({put("k", "1", 5)});
  EXPECT_EQ(ask(version(4, 4)).body, body(version(4, 4), "\"status\":\"superseded\""));
  const Response pending = ask(version(6, 6));
  EXPECT_EQ(pending.body, body(version(6, 6), "\"status\":\"pending\""));
  EXPECT_EQ(header_of(pending, "Retry-After"), "1");
  EXPECT_EQ(ask(version(6, 6), "nobody").body, body(version(6, 6), "\"status\":\"pending\"", "nobody"));
  time_.set_wall_ms(test::epoch_ms + 3'600'000);
  EXPECT_EQ(ask(version(6, 6)).body, body(version(6, 6), "\"status\":\"unknown\""));
}

TEST_F(OperationHandlersTest, TheKeyComesBackAsJson) {
  given({put("a/\"b\" é&", "1", 1)});
  EXPECT_NE(ask(version(1, 1), "a/%22b%22%20%C3%A9%26").body.find(R"("key":"a/\"b\" é&","status":"applied")"),
            std::string::npos);
}

TEST_F(OperationHandlersTest, ErrorsOfTheStoreAreProblems) {
  store_.fail_next(1, Error{ErrorCode::unavailable, "away"});
  const Response response = ask(version(1, 1));
  EXPECT_EQ(response.status, 503);
  EXPECT_NE(response.body.find("problem:store-unavailable\""), response.body.npos) << response.body;
}

}  // namespace
}  // namespace armazem::http
