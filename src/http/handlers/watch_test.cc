// What a watch asks for, and how a change looks as an event.
#include "http/handlers/handlers.h"

#include <gtest/gtest.h>

#include "support/mutations.h"

namespace armazem::http {
namespace {

using test::key;
using test::version;
constexpr std::string_view log_id = "0123456789abcdef";

std::string slug(std::string_view query, std::optional<std::string_view> last = std::nullopt) {
  WatchRequest into;
  const auto problem = parse_watch(query, last, into);
  return problem ? std::string(info(problem->type).slug) : "fine";
}

TEST(WatchRequest, ByPrefixByKeyOrEverything) {
  WatchRequest everything;
  EXPECT_FALSE(parse_watch("", std::nullopt, everything));
  EXPECT_TRUE(everything.filter.matches("any"));
  EXPECT_TRUE(everything.log.empty());
  WatchRequest prefix;
  EXPECT_FALSE(parse_watch("prefix=a%2Fb", std::nullopt, prefix));
  EXPECT_TRUE(prefix.filter.matches("a/bc"));
  EXPECT_FALSE(prefix.filter.matches("a/"));
  WatchRequest one;
  EXPECT_FALSE(parse_watch("key=%C3%A9", std::nullopt, one));
  EXPECT_TRUE(one.filter.matches("é"));
  EXPECT_FALSE(one.filter.matches("é2"));
}

TEST(WatchRequest, GoesOnBehindAnEvent) {
  WatchRequest by_header;
  EXPECT_FALSE(parse_watch("", "0123456789abcdef-42", by_header));
  EXPECT_EQ(by_header.log, "01234567");
  EXPECT_EQ(by_header.after, LogPoint(42, 0x89abcdef));
  WatchRequest by_query;
  EXPECT_FALSE(parse_watch("prefix=x&last_event_id=0123456789abcdef-7", std::nullopt, by_query));
  EXPECT_EQ(by_query.after.position, 7U);
  WatchRequest both;
  EXPECT_FALSE(parse_watch("last_event_id=0123456789abcdef-7", "0123456789abcdef-9", both));
  EXPECT_EQ(both.after.position, 9U) << "an EventSource that comes back knows better than its address";
}

TEST(WatchRequest, KeysOnly) {
  for (const char* query : {"keys_only&prefix=a", "prefix=a&keys_only=true"}) {
    WatchRequest into;
    EXPECT_FALSE(parse_watch(query, std::nullopt, into)) << query;
    EXPECT_TRUE(into.filter.keys_only && !into.filter.matches("b")) << query;
  }
  for (const char* query : {"keys_only=2", "keys_only&keys_only"}) EXPECT_EQ(slug(query), "query-invalid") << query;
}

TEST(WatchRequest, RefusesWhatItDoesNotUnderstand) {
  EXPECT_EQ(slug("key="), "key-invalid");
  EXPECT_EQ(slug("prefix=" + std::string(limits::key_bytes_max + 1, 'x')), "key-invalid");
  EXPECT_EQ(slug("prefix=%zz"), "percent-encoding-invalid");
  for (const char* query : {"x", "x=1", "prefix", "prefix=a&key=b", "key=a&key=b", "&"})
    EXPECT_EQ(slug(query), "query-invalid") << query;
  for (const char* id : {"", "7", "0123456789abcdef", "0123456789abcdef-", "0123456789abcdef-x", "0123456789abcdef-7x",
                         "0123456789abcdef_7", "0123456789abcdef-99999999999999999999", "0123456789abcdeg-7"}) {
    EXPECT_EQ(slug("", id), "query-invalid") << id;
  }
}

TEST(ChangeEvent, APutIsAnEntryAndADeleteNamesItsKey) {
  Change change{7, key("a\nb"), version(1, 1), ChangedValue{"text/plain", ValueForm::text, 5, "x\ny\"z", std::nullopt}};
  const std::string id = "id: 01234567e98abfe4-7\n";
  const std::string written =
      R"(data: {"key":"a\nb","version":")" + version(1, 1).text() + R"(","written_at":"2023-11-14T22:13:20.001Z")";
  EXPECT_EQ(change_event(log_id, change).text,
            "event: put\n" + id + written + R"(,"size":5,"content_type":"text/plain","value":"x\ny\"z"})" + "\n\n");
  change.value.reset();
  EXPECT_EQ(change_event(log_id, change).text, "event: delete\n" + id + written + "}\n\n");
}

TEST(ChangeEvent, TheValueCanBeLeftOut) {
  const auto without = [](ChangedValue value) {
    ChangeText event = change_event(log_id, {1, key("a,\"value\":1"), version(1, 1), std::move(value)});
    return event.text.erase(event.value_begin, event.value_end - event.value_begin);
  };
  const std::string large = without({"text/plain", ValueForm::text, 5, std::nullopt, {}});
  EXPECT_TRUE(large.ends_with(",\"size\":5,\"content_type\":\"text/plain\"}\n\n")) << large;
  EXPECT_EQ(without({"text/plain", ValueForm::text, 5, "a\"}{\"", {}}), large);
  EXPECT_EQ(without({"text/plain", ValueForm::bytes, 5, "bytes", {}}), large);
}

TEST(ChangeEvent, IsOneLineOfDataWhateverTheValueIs) {
  const Change json{1, key("k"), version(1, 1),
                    ChangedValue{"application/json", ValueForm::json, 9, "{\n\"a\":\r\n1}", {}}};
  const std::string event = change_event(log_id, json).text;
  EXPECT_EQ(std::ranges::count(event, '\n'), 4) << event;
  EXPECT_EQ(std::ranges::count(event, '\r'), 0) << event;
}

TEST(ChangeEvent, ALargeValueIsNamedBySizeOnly) {
  const Change large{1, key("k"), version(1, 1), ChangedValue{"text/plain", ValueForm::text, 5000, std::nullopt, {}}};
  const std::string event = change_event(log_id, large).text;
  EXPECT_NE(event.find("\"size\":5000"), event.npos);
  EXPECT_EQ(event.find("\"value"), event.npos);
}

}  // namespace
}  // namespace armazem::http
