#include "http/handlers/handlers.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <boost/json.hpp>

#include "adapters/memory/memory_store.h"
#include "async/line.h"
#include "core/limits.h"
#include "core/list_cursor.h"
#include "http/handlers/request_fixture.h"
#include "http/protocol/field_values.h"
#include "support/faulty_store.h"
#include "support/mutations.h"
#include "support/run_task.h"

namespace armazem::http {
namespace {

namespace json = boost::json;
using test::put;

// The members of an entry that say when it was written.
std::string written(std::uint64_t ms) {
  return R"("version":")" + test::version(ms, ms).text() + R"(","written_at":")" + rfc3339(test::epoch_ms + ms) + "\",";
}

class ListTest : public RequestTest {
 protected:
  void given(std::vector<Mutation> mutations) {
    ASSERT_TRUE(executor_.run(memory_.apply(std::move(mutations), {}, test::soon())).has_value());
  }
  Response send(std::string_view target, std::string_view fields = "") {
    Response response;
    requests_.push_back(admit("GET", target, fields));  // a stream looks at its request until it ends
    Admitted& admitted = *requests_.back();
    EXPECT_EQ(admitted.slug(), "admitted") << target;
    finish(admitted.request, executor_.run(list_keys(services_, admitted.request, response)), response);
    return response;
  }
  json::object list(std::string_view target) {
    const Response response = send(target);
    EXPECT_EQ(response.status, 200);
    return json::parse(response.body).as_object();
  }
  static std::string names(const json::object& page) {
    std::string names;
    for (const auto& entry : page.at("entries").as_array()) names += std::string(entry.at("key").as_string()) + " ";
    return names;
  }

  MemoryStore memory_{time_};
  FaultyStore store_{memory_};
  Lister lister_{store_, time_};
  Services services_{.lister = &lister_, .store_timeout = std::chrono::seconds(60)};
  test::TestExecutor executor_;
  std::vector<std::unique_ptr<Admitted>> requests_;
};

TEST_F(ListTest, OfNothing) {
  const Response response = send("/store", "X-Request-Id: r1\r\n");
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body, "{\"entries\":[]}\n");
  EXPECT_EQ(header_of(response, "Content-Type"), "application/json");
  EXPECT_EQ(header_of(response, "Cache-Control"), "no-cache");
  EXPECT_EQ(header_of(response, "Armazem-Source"), "store");
  EXPECT_EQ(header_of(response, "X-Request-Id"), "r1");
}

TEST_F(ListTest, WholeEntriesInOrder) {
  given({put("b", "two", 2), put("a", "one", 1), put("c", "", 3)});
  const Response response = send("/store");
  EXPECT_EQ(response.body,
            R"({"entries":[{"key":"a",)" + written(1) +
                R"("size":3,"content_type":"text/plain; charset=utf-8","value":"one"},{"key":"b",)" + written(2) +
                R"("size":3,"content_type":"text/plain; charset=utf-8","value":"two"},{"key":"c",)" + written(3) +
                R"("size":0,"content_type":"text/plain; charset=utf-8","value":""}]})"
                "\n");
}

TEST_F(ListTest, PagesFollowEachOther) {
  for (int i = 100; i < 350; ++i) given({put("k/" + std::to_string(i), "v", 1), put("other", "v", 1)});
  std::string all;
  std::string target = "/store?prefix=k/&limit=99";
  int pages = 0;
  while (true) {
    const json::object page = list(target);
    all += names(page);
    ++pages;
    if (!page.contains("next")) break;
    target = "/store?prefix=k/&limit=99&after=" + std::string(page.at("next").as_string());
  }
  EXPECT_EQ(pages, 3);
  std::string expected;
  for (int i = 100; i < 350; ++i) expected += "k/" + std::to_string(i) + " ";
  EXPECT_EQ(all, expected);
  EXPECT_EQ(list("/store?prefix=k/").at("entries").as_array().size(), 100U) << "without a limit";
}

TEST_F(ListTest, KeysOnlyHaveTheSizeAndNoValue) {
  given({put("a", "value", 1)});
  const json::object page = list("/store?keys_only");
  const json::object& entry = page.at("entries").as_array().at(0).as_object();
  EXPECT_EQ(entry.at("size").as_int64(), 5);
  EXPECT_FALSE(entry.contains("value") || entry.contains("value_base64"));
}

TEST_F(ListTest, ValuesInBase64) {
  given({put("a", "foo", 1)});
  const json::object page = list("/store?values=base64");
  EXPECT_EQ(page.at("entries").at(0).at("value_base64").as_string(), "Zm9v");
}

TEST_F(ListTest, LargePagesAreMadeInPieces) {
  for (int i = 0; i < 8; ++i) given({put("k" + std::to_string(i), std::string(200'000, 'x'), 1)});
  const json::object page = list("/store");
  EXPECT_EQ(names(page), "k0 k1 k2 k3 k4 k5 k6 k7 ");
  EXPECT_EQ(page.at("entries").at(7).at("value").as_string(), std::string(200'000, 'x'));
}

Task<void> answer_list(const Services& services, Request& request, Response& response) {
  const std::optional<Problem> problem = co_await list_keys(services, request, response);
  finish(request, problem, response);
}

// The store makes few pages at a time, and other clients want theirs.
TEST_F(ListTest, PagesOfOneClientWaitForEachOther) {
  given({put("a", "one", 1)});
  Line line(1);
  std::optional<Line::Places> earlier(std::in_place, line, 1U);
  std::array<Response, 3> responses;
  TaskScope scope(executor_);
  const std::array targets{"/store", "/store?count", "/store"};
  for (std::size_t i = 0; i < targets.size(); ++i) {
    requests_.push_back(admit("GET", targets[i], i == 0 ? "Accept: application/x-ndjson\r\n" : ""));
    requests_.back()->request.list_pages = &line;
    scope.spawn(answer_list(services_, requests_.back()->request, responses[i]));
  }
  EXPECT_EQ(scope.running(), 3U);
  earlier.reset();
  executor_.run_until([&] { return scope.running() == 0; });
  for (const Response& response : responses) EXPECT_EQ(response.status, 200);
}

TEST_F(ListTest, Folders) {
  given({put("d/a", "v", 1), put("d/b/1", "v", 1), put("d/b/2", "v", 1), put("d/\"c\"/1", "v", 1)});
  const json::object page = list("/store?prefix=d/&delimiter=/");
  EXPECT_EQ(names(page), "d/a ");
  EXPECT_EQ(page.at("prefixes"), (json::array{"d/\"c\"/", "d/b/"}));
  EXPECT_FALSE(list("/store?prefix=d/").contains("prefixes"));
  EXPECT_EQ(list("/store?prefix=d/&delimiter=/&prefixes_only"), (json::object{{"prefixes", page.at("prefixes")}}));
  EXPECT_EQ(send("/store?prefix=x&delimiter=/&prefixes_only").body, "{\"prefixes\":[]}\n");
  EXPECT_EQ(send("/store?delimiter=/", "Accept: application/x-ndjson\r\n").status, 400);
}

TEST_F(ListTest, Counts) {
  for (int i = 1000; i < 3500; ++i) given({put("k" + std::to_string(i), "four", 1)});
  given({put("other", "x", 1)});
  EXPECT_EQ(send("/store?prefix=k&count").body, "{\"count\":2500,\"value_bytes\":10000}\n");
  EXPECT_EQ(send("/store?prefix=k&count&after=" + encode_list_cursor("k", "k3489")).body,
            "{\"count\":10,\"value_bytes\":40}\n");
  EXPECT_EQ(send("/store?prefix=none&count").body, "{\"count\":0,\"value_bytes\":0}\n");
}

// ---- As lines

class ListLinesTest : public ListTest {
 protected:
  static constexpr std::string_view lines_ = "Accept: application/x-ndjson\r\n";

  Response begin(std::string_view target) {
    Response response = send(target, lines_);
    EXPECT_EQ(response.status, 200);
    EXPECT_EQ(header_of(response, "Content-Type"), "application/x-ndjson");
    EXPECT_TRUE(response.stream != nullptr);
    return response;
  }
  std::string next(Response& response) { return executor_.run(response.stream->next()).value(); }
  // All pieces; each must be non-empty but the end.
  std::string all(std::string_view target, int* pieces = nullptr) {
    Response response = begin(target);
    std::string text;
    for (std::string piece = next(response); !piece.empty(); piece = next(response)) {
      text += piece;
      if (pieces != nullptr) ++*pieces;
    }
    return text;
  }
  static std::string line(std::string_view key, std::uint64_t ms) {
    return R"({"key":")" + std::string(key) + "\"," + written(ms) +
           R"("size":1,"content_type":"text/plain; charset=utf-8","value":"v"})"
           "\n";
  }
};

TEST_F(ListLinesTest, OfNothing) { EXPECT_EQ(all("/store"), "{\"end\":true,\"entries\":0}\n"); }

TEST_F(ListLinesTest, EntriesAndAnEnd) {
  given({put("a", "v", 1), put("b", "v", 2), put("c", "v", 3)});
  EXPECT_EQ(all("/store"), line("a", 1) + line("b", 2) + line("c", 3) + "{\"end\":true,\"entries\":3}\n");
  EXPECT_EQ(all("/store?limit=2"), line("a", 1) + line("b", 2) + "{\"end\":true,\"entries\":2,\"next\":\"" +
                                       encode_list_cursor("", "b") + "\"}\n");
  EXPECT_EQ(all("/store?after=" + encode_list_cursor("", "b")), line("c", 3) + "{\"end\":true,\"entries\":1}\n");
}

TEST_F(ListLinesTest, LongListsComeInPieces) {
  for (int i = 1000; i < 3500; ++i) given({put("k" + std::to_string(i), "v", 1)});
  int pieces = 0;
  const std::string text = all("/store?keys_only", &pieces);
  EXPECT_EQ(std::ranges::count(text, '\n'), 2501);
  EXPECT_EQ(pieces, 4);
  for (int i = 0; i < 20; ++i) given({put("large" + std::to_string(i), std::string(100'000, 'x'), 1)});
  Response response = begin("/store?prefix=large");
  EXPECT_LT(next(response).size(), 400'000U) << "memory is one piece";
}

TEST_F(ListLinesTest, AStoreThatFailsLaterCutsTheList) {
  for (int i = 1000; i < 2500; ++i) given({put("k" + std::to_string(i), "v", 1)});
  Response response = begin("/store?keys_only");
  store_.fail_next(1, {ErrorCode::unavailable, "away"});
  EXPECT_EQ(std::ranges::count(next(response), '\n'), 1000);
  const std::string words = next(response);
  EXPECT_TRUE(words.starts_with("{\"problem\":{\"type\":\"urn:armazem:problem:store-unavailable\"")) << words;
  EXPECT_TRUE(words.ends_with("}}\n"));
  EXPECT_FALSE(executor_.run(response.stream->next()).has_value());
}

TEST_F(ListLinesTest, AServerThatStopsSaysWhereToGoOn) {
  for (int i = 1000; i < 2500; ++i) given({put("k" + std::to_string(i), "v", 1)});
  Response response = begin("/store?keys_only");
  next(response);
  response.stream->stop();
  EXPECT_EQ(next(response), "{\"end\":true,\"entries\":1000,\"next\":\"" + encode_list_cursor("", "k1999") + "\"}\n");
  EXPECT_EQ(next(response), "");
}

TEST_F(ListLinesTest, AServerThatStopsBeforeTheFirstPieceStillSendsIt) {
  for (int i = 1000; i < 2500; ++i) given({put("k" + std::to_string(i), "v", 1)});
  Response response = begin("/store?keys_only");
  response.stream->stop();
  EXPECT_EQ(std::ranges::count(next(response), '\n'), 1000);
  EXPECT_EQ(next(response), "{\"end\":true,\"entries\":1000,\"next\":\"" + encode_list_cursor("", "k1999") + "\"}\n");
}

TEST_F(ListLinesTest, AStoreThatFailsAtOnceIsAProblem) {
  store_.fail_next(1, {ErrorCode::unavailable, "away"});
  const Response response = send("/store", lines_);
  EXPECT_EQ(response.status, 503);
  EXPECT_TRUE(response.stream == nullptr);
}

TEST_F(ListTest, AFailingStoreIsAProblem) {
  store_.fail_next(1, {ErrorCode::unavailable, "away"});
  const Response response = send("/store");
  EXPECT_EQ(response.status, 503);
  EXPECT_EQ(header_of(response, "Content-Type"), "application/problem+json");
  EXPECT_NE(response.body.find("store-unavailable"), response.body.npos);
}

ListQuery understood(std::string_view query) {
  ListQuery parsed;
  const auto problem = parse_list_query(query, parsed);
  EXPECT_FALSE(problem.has_value()) << query << ": " << problem->detail;
  return parsed;
}

std::string refused_query(std::string_view query) {
  ListQuery parsed;
  const auto problem = parse_list_query(query, parsed);
  return problem ? std::string(info(problem->type).slug) : "understood";
}

TEST(ListQueryTest, NothingAskedFor) {
  const ListQuery query = understood("");
  EXPECT_EQ(query.prefix, "");
  EXPECT_EQ(query.after, std::nullopt);
  EXPECT_EQ(query.limit, std::nullopt);
  EXPECT_FALSE(query.keys_only);
  EXPECT_FALSE(query.base64);
}

TEST(ListQueryTest, Everything) {
  const std::string cursor = encode_list_cursor("a/b +", "a/b +c");
  const ListQuery query = understood("limit=7&keys_only=true&after=" + cursor + "&values=base64&prefix=a/b+%2B");
  EXPECT_EQ(query.prefix, "a/b +");
  EXPECT_EQ(query.after, "a/b +c");
  EXPECT_EQ(query.limit, 7U);
  EXPECT_TRUE(query.keys_only);
  EXPECT_TRUE(query.base64);
}

TEST(ListQueryTest, Flags) {
  EXPECT_TRUE(understood("keys_only").keys_only);
  EXPECT_FALSE(understood("keys_only=false").keys_only);
  EXPECT_FALSE(understood("values=readable").base64);
  EXPECT_EQ(understood("prefix=").prefix, "");
  EXPECT_EQ(understood("prefix=%C3").prefix, "\xC3") << "half a character is the beginning of many keys";
  EXPECT_EQ(understood("prefix=%26%3D").prefix, "&=");
  EXPECT_EQ(understood("delimiter=%3A%3A").delimiter, "::");
  EXPECT_TRUE(understood("delimiter=/&prefixes_only").prefixes_only);
}

TEST(ListQueryTest, Bounds) {
  EXPECT_EQ(understood("limit=1").limit, 1U);
  EXPECT_EQ(understood("limit=1000").limit, 1000U);
  const std::string longest(limits::key_bytes_max, 'p');
  EXPECT_EQ(understood("prefix=" + longest).prefix, longest);
  EXPECT_EQ(refused_query("prefix=" + longest + "p"), "query-invalid");
  for (const char* query : {"limit=0", "limit=1001", "limit=", "limit", "limit=-1", "limit=1x", "limit=+1", "limit=%31",
                            "limit=99999999999999999999"}) {
    EXPECT_EQ(refused_query(query), "query-invalid") << query;
  }
}

TEST(ListQueryTest, AnythingElseIsRefused) {
  for (const char* query : {"x", "Prefix=a", "prefix=a&prefix=b", "limit=1&limit=1", "keys_only&keys_only", "&",
                            "prefix=a&&limit=1", "keys_only=2", "values", "values=raw", "raw"}) {
    EXPECT_EQ(refused_query(query), "query-invalid") << query;
  }
  for (const char* query : {"delimiter", "delimiter=", "delimiter=%C3", "prefixes_only", "prefixes_only=x&delimiter=/",
                            "count=x", "count&limit=1", "count&keys_only", "count&delimiter=/"}) {
    EXPECT_EQ(refused_query(query), "query-invalid") << query;
  }
  EXPECT_EQ(refused_query("prefix=%"), "percent-encoding-invalid");
  EXPECT_EQ(refused_query("prefix=%2"), "percent-encoding-invalid");
}

TEST(ListQueryTest, OnlyACursorOfThePrefix) {
  const std::string cursor = encode_list_cursor("a", "ab");
  EXPECT_EQ(understood("after=" + cursor + "&prefix=a").after, "ab");
  for (const std::string& query :
       {"after=" + cursor, "prefix=b&after=" + cursor, std::string("after=ab"), "prefix=a&after=" + cursor + "%20"}) {
    EXPECT_EQ(refused_query(query), "cursor-invalid") << query;
  }
}

}  // namespace
}  // namespace armazem::http
