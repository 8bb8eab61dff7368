#include "http/protocol/field_values.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <ctime>
#include <random>
#include <string>

#include "core/limits.h"

namespace armazem::http {
namespace {

using testing::ElementsAre;

// ---- Entity tags

std::vector<std::string> opaque_tags(std::string_view value) {
  const auto parsed = parse_entity_tags(value);
  if (!parsed) return {"malformed"};
  std::vector<std::string> tags;
  for (const EntityTag& tag : parsed->tags) tags.push_back((tag.weak ? "weak:" : "") + std::string(tag.opaque));
  return tags;
}

TEST(EntityTags, TheStarStandsAlone) {
  for (const char* value : {"*", " *", "* ", "\t*"}) {
    const auto parsed = parse_entity_tags(value);
    ASSERT_TRUE(parsed.has_value()) << value;
    EXPECT_TRUE(parsed->any);
    EXPECT_TRUE(parsed->tags.empty());
  }
  EXPECT_FALSE(parse_entity_tags("\"*\"")->any);
  EXPECT_FALSE(parse_entity_tags("*, \"a\"").has_value());
  EXPECT_FALSE(parse_entity_tags("\"a\", *").has_value());
}

TEST(EntityTags, StrongAndWeak) {
  EXPECT_THAT(opaque_tags("\"a\""), ElementsAre("a"));
  EXPECT_THAT(opaque_tags("W/\"a\""), ElementsAre("weak:a"));
  EXPECT_THAT(opaque_tags("\"\""), ElementsAre(""));
  EXPECT_THAT(opaque_tags("\"\xC3\xA9\""), ElementsAre("\xC3\xA9"));
}

TEST(EntityTags, AListAlsoWithEmptyElements) {
  EXPECT_THAT(opaque_tags("\"a\", W/\"b\",\"c\""), ElementsAre("a", "weak:b", "c"));
  EXPECT_THAT(opaque_tags(", \"a\" , ,\"b\","), ElementsAre("a", "b"));
}

TEST(EntityTags, ACommaMayStandInsideATag) { EXPECT_THAT(opaque_tags("\"a,b\", \"c\""), ElementsAre("a,b", "c")); }

// RFC 9110, section 8.8.3: a backslash is a character like any other.
TEST(CacheControl, NoCacheAndMaxAgeZeroAskForTheStore) {
  for (const char* value :
       {"no-cache", "No-Cache", "max-age=0", "no-store, no-cache", " no-cache ,x", "a=\"b,c\", no-cache"}) {
    EXPECT_TRUE(asks_past_caches(value)) << value;
  }
  for (const char* value :
       {"", ",", "no-store", "max-age=1", "max-age=00x", "xno-cache", "no-cache-x", "a=\"no-cache\""}) {
    EXPECT_FALSE(asks_past_caches(value)) << value;
  }
}

TEST(EntityTags, ABackslashEscapesNothing) {
  EXPECT_THAT(opaque_tags("\"a\\\", \"b\""), ElementsAre("a\\", "b"));
  EXPECT_THAT(opaque_tags("\"\\\""), ElementsAre("\\"));
}

TEST(EntityTags, MalformedOnesAreNotGuessed) {
  for (const char* value : {"", " ", ",", "a", "\"a", "a\"", "\"", "w/\"a\"", "W/a", "W/", "W/\"", "\"a b\"",
                            "\"a\"b\"", "\"a\" \"b\"", "\"a\"x", "\"a\x7F\"", "\"a\x01\"", "'a'", "**"}) {
    EXPECT_FALSE(parse_entity_tags(value).has_value()) << value;
  }
}

// ---- Media types

TEST(MediaType, TypeSubtypeAndCharset) {
  const auto parsed = parse_media_type("Text/Plain ; x=\"a;b\" ;charset=UTF-8");
  ASSERT_TRUE(parsed.has_value());
  EXPECT_EQ(parsed->type, "Text");
  EXPECT_EQ(parsed->subtype, "Plain");
  EXPECT_EQ(parsed->charset, "UTF-8");
  EXPECT_EQ(parse_media_type("text/plain; CHARSET=\"utf-8\"")->charset, "utf-8");
  EXPECT_EQ(parse_media_type("text/plain")->charset, std::nullopt);
  EXPECT_EQ(parse_media_type("text/plain; charsets=x")->charset, std::nullopt);
}

TEST(MediaType, WellFormed) {
  for (const char* value : {"a/b", "application/vnd.a+json", "a/b;", "a/b;;c=d", "a/b;c=\"\"", "a/b;c=\"\\\"\"", "*/*",
                            "\ta/b\t", "multipart/form-data; boundary=\"-- x;y --\""}) {
    EXPECT_TRUE(parse_media_type(value).has_value()) << value;
  }
}

TEST(MediaType, Malformed) {
  for (const char* value : {"", " ", "text", "/plain", "text/", "te xt/plain", "text/pl ain", "a/b/c", "a/b;c",
                            "a/b;=d", "a/b;c=", "a/b;c=\"d", "a/b;c=\"d\"e", "a/b;c=\"\\\"", "a/b;c d=e", "a/b,c/d",
                            "a/b\r\nX: y", "a/\xC3\xA9", "a/b\x7F"}) {
    EXPECT_FALSE(parse_media_type(value).has_value()) << value;
  }
}

TEST(MediaType, LengthIsBounded) {
  const std::string longest = "a/" + std::string(limits::content_type_bytes_max - 2, 'b');
  EXPECT_TRUE(parse_media_type(longest).has_value());
  EXPECT_FALSE(parse_media_type(longest + "b").has_value());
}

TEST(MediaType, JsonIsKnownByNameAndBySuffix) {
  for (const char* value : {"application/json", "APPLICATION/Json", "application/problem+json", "text/x+JSON"}) {
    EXPECT_TRUE(is_json_type(*parse_media_type(value))) << value;
  }
  for (const char* value :
       {"text/json", "application/jsonx", "application/x-json", "application/+json", "json/application"}) {
    EXPECT_FALSE(is_json_type(*parse_media_type(value))) << value;
  }
}

// ---- Accept

TEST(Accept, JsonComesFirstUnlessAnotherTypeIsPreferred) {
  for (const char* value : {"", "*/*", "application/json", "Application/JSON", "application/*", "text/html, */*",
                            "text/html;q=0.9, application/json", "text/html, application/json",
                            "application/json;q=0.001", "text/html;q=0", "text/html;q=0.500, */*;q=0.5",
                            "application/json;v=\"a,b\";q=1.0", "text/html;level=1;q=0.4, application/json;q=0.7"}) {
    EXPECT_TRUE(accepts_json_first(value)) << value;
  }
  for (const char* value :
       {"text/html", "application/octet-stream", "text/html, application/json;q=0.9", "text/*;q=0.3",
        "text/html;q=0.8, */*;q=0.1", "image/png, */*;q=0.999", "text/html;Q=0.7, */*;q=0.699",
        "text/html;q=0.38, */*;q=0.35", "text/html;q=0.359, */*;q=0.358", "application/problem+json"}) {
    EXPECT_FALSE(accepts_json_first(value)) << value;
  }
}

// ---- Prefer

TEST(AcceptEncoding, NamesTheCodingAndDoesNotRefuseIt) {
  for (const char* value :
       {"gzip", "GZIP", "br, gzip", "gzip;q=0.1", "deflate, gzip;q=1.0, *;q=0.5", "*", "*;q=0.1, br", "gzip, *;q=0"}) {
    EXPECT_TRUE(accepts_coding(value, "gzip")) << value;
  }
  for (const char* value :
       {"", "br", "identity", "gzip;q=0", "gzip; q=0, br", "gzip;q=0, *", "*;q=0", "xgzip", "gzipx"}) {
    EXPECT_FALSE(accepts_coding(value, "gzip")) << value;
  }
}

TEST(Accept, JsonLinesOnlyByName) {
  for (const char* accept :
       {"application/x-ndjson", "Application/X-NDJSON", "application/ndjson", "text/html, application/x-ndjson;q=0.5",
        "application/x-ndjson, application/json", "application/json;q=0.4, application/x-ndjson;q=0.5"}) {
    EXPECT_TRUE(accepts_json_lines(accept)) << accept;
  }
  for (const char* accept : {"", "*/*", "application/*", "application/json", "application/x-ndjson;q=0",
                             "application/json, application/x-ndjson;q=0.9", "application/x-ndjson2"}) {
    EXPECT_FALSE(accepts_json_lines(accept)) << accept;
  }
}

TEST(Prefer, RespondAsyncAndWait) {
  EXPECT_TRUE(parse_prefer("respond-async").respond_async);
  EXPECT_EQ(parse_prefer("respond-async").wait_seconds, std::nullopt);
  EXPECT_EQ(parse_prefer("wait=5").wait_seconds, 5);
  const Preferences both = parse_prefer("Respond-Async, WAIT = \"7\"; x=y, handling=lenient");
  EXPECT_TRUE(both.respond_async);
  EXPECT_FALSE(both.minimal);
  EXPECT_EQ(both.wait_seconds, 7);
}

TEST(Prefer, TheFirstReturnCounts) {
  for (const char* value :
       {"wait=30, return=minimal", "Return = \"minimal\"", "return=minimal, return=representation"}) {
    EXPECT_EQ(parse_prefer(value).minimal, true) << value;
  }
  EXPECT_EQ(parse_prefer("return=representation, return=minimal").minimal, false);
}

// With a search through the whole rest for each element, this would take minutes.
TEST(Prefer, ALongListTakesLinearTime) {
  EXPECT_FALSE(parse_prefer(std::string(std::size_t{8} << 20, ',')).wait_seconds);
}

TEST(Prefer, WaitIsCutToThirtySeconds) {
  EXPECT_EQ(parse_prefer("wait=0").wait_seconds, 0);
  EXPECT_EQ(parse_prefer("wait=30").wait_seconds, 30);
  EXPECT_EQ(parse_prefer("wait=31").wait_seconds, 30);
}

TEST(Prefer, WhatIsNotUnderstoodIsIgnored) {
  for (const char* value :
       {"", ",", "wait", "wait=", "wait=x", "wait=-1", "wait=5s", "wait=1.5", "waits=5", "respond-asynchronous"}) {
    const Preferences parsed = parse_prefer(value);
    EXPECT_EQ(parsed.wait_seconds, std::nullopt) << value;
    EXPECT_FALSE(parsed.respond_async) << value;
  }
}

// RFC 7240, section 2.
TEST(Prefer, OnlyTheFirstOfTheSameCounts) { EXPECT_EQ(parse_prefer("wait=3, wait=9").wait_seconds, 3); }

// ---- The rest

TEST(TimeToLive, WholeSecondsWithinBounds) {
  EXPECT_EQ(parse_ttl("1"), 1);
  EXPECT_EQ(parse_ttl("0060"), 60);
  EXPECT_EQ(parse_ttl("315360000"), limits::ttl_seconds_max);
  for (const char* value : {"", "0", "-1", "+1", " 1", "1 ", "1s", "1.5", "1e9", "0x10", "315360001",
                            "9223372036854775808", "99999999999999999999"}) {
    EXPECT_EQ(parse_ttl(value), std::nullopt) << value;
  }
}

TEST(IdempotencyKey, VisibleAsciiWithinBounds) {
  EXPECT_TRUE(is_idempotency_key("!"));
  EXPECT_TRUE(is_idempotency_key("~\"8e03978e-40d5-43dd-bc93-6894a57f9324\""));
  EXPECT_TRUE(is_idempotency_key(std::string(limits::idempotency_key_bytes_max, 'k')));
  EXPECT_FALSE(is_idempotency_key(std::string(limits::idempotency_key_bytes_max + 1, 'k')));
  for (const char* value : {"", " ", "a b", "a\t", "a\x7F", "\xC3\xA9"})
    EXPECT_FALSE(is_idempotency_key(value)) << value;
}

TEST(EqualIgnoringCase, KnowsAsciiLettersOnly) {
  EXPECT_TRUE(equal_ignoring_case("Host", "hOST"));
  EXPECT_FALSE(equal_ignoring_case("Host", "Hos"));
  EXPECT_FALSE(equal_ignoring_case("@[", "`{"));
  EXPECT_FALSE(equal_ignoring_case("\xC3\x89", "\xC3\xA9"));
}

// "first+count", "whole" or "unsatisfiable"
std::string found(std::string_view header, std::size_t size = 10) {
  const ByteRange range = find_range(header, size);
  if (range.kind == ByteRange::Kind::whole) return "whole";
  if (range.kind == ByteRange::Kind::unsatisfiable) return "unsatisfiable";
  return std::to_string(range.first) + "+" + std::to_string(range.count);
}

TEST(ByteRange, FromTo) {
  EXPECT_EQ(found("bytes=0-0"), "0+1");
  EXPECT_EQ(found("bytes=2-5"), "2+4");
  EXPECT_EQ(found("bytes=0-9"), "0+10");
  EXPECT_EQ(found("bytes=9-9"), "9+1");
  EXPECT_EQ(found("BYTES=1-1"), "1+1");
}

TEST(ByteRange, TheEndIsCut) {
  EXPECT_EQ(found("bytes=5-10"), "5+5");
  EXPECT_EQ(found("bytes=5-99999999999999999999999999"), "5+5");
  EXPECT_EQ(found("bytes=3-"), "3+7");
  EXPECT_EQ(found("bytes=0-"), "0+10");
}

TEST(ByteRange, TheLastBytes) {
  EXPECT_EQ(found("bytes=-1"), "9+1");
  EXPECT_EQ(found("bytes=-10"), "0+10");
  EXPECT_EQ(found("bytes=-11"), "0+10");
  EXPECT_EQ(found("bytes=-99999999999999999999999999"), "0+10");
}

TEST(ByteRange, BehindTheEnd) {
  EXPECT_EQ(found("bytes=10-"), "unsatisfiable");
  EXPECT_EQ(found("bytes=10-20"), "unsatisfiable");
  EXPECT_EQ(found("bytes=99999999999999999999999999-"), "unsatisfiable");
  EXPECT_EQ(found("bytes=-0"), "unsatisfiable");
  EXPECT_EQ(found("bytes=0-", 0), "unsatisfiable");
  EXPECT_EQ(found("bytes=-1", 0), "whole");
}

TEST(ByteRange, AnythingElseIsIgnored) {
  for (const char* header :
       {"", "bytes", "bytes=", "bytes=-", "bytes=5-4", "bytes=a-b", "bytes=1-2,4-5", "bytes=1-2,", "bytes= 1-2",
        "bytes=1 -2", "bytes=+1-2", "bytes=1-2-3", "bytes=--1", "items=0-1", "bytes:0-1", "bytes=0x1-2"}) {
    EXPECT_EQ(found(header), "whole") << header;
  }
}

std::string http_date(std::uint64_t unix_seconds) {
  std::string out;
  append_http_date(out, unix_seconds);
  return out;
}

TEST(HttpDate, KnownMoments) {
  EXPECT_EQ(http_date(0), "Thu, 01 Jan 1970 00:00:00 GMT");
  EXPECT_EQ(http_date(784'111'777), "Sun, 06 Nov 1994 08:49:37 GMT");  // RFC 9110, section 5.6.7
  EXPECT_EQ(http_date(951'782'399), "Mon, 28 Feb 2000 23:59:59 GMT");
  EXPECT_EQ(http_date(951'782'400), "Tue, 29 Feb 2000 00:00:00 GMT");  // a century that is a leap year
  EXPECT_EQ(http_date(1'709'164'800), "Thu, 29 Feb 2024 00:00:00 GMT");
  EXPECT_EQ(http_date(2'147'483'648), "Tue, 19 Jan 2038 03:14:08 GMT");  // behind 31 bits
  EXPECT_EQ(http_date(4'107'542'400), "Mon, 01 Mar 2100 00:00:00 GMT");  // a century that is none
  EXPECT_EQ(http_date(253'402'300'799), "Fri, 31 Dec 9999 23:59:59 GMT");
}

TEST(HttpDate, IsAppended) {
  std::string out = "Date: ";
  append_http_date(out, 0);
  EXPECT_EQ(out, "Date: Thu, 01 Jan 1970 00:00:00 GMT");
}

TEST(HttpDate, AgreesWithTheCLibrary) {
  std::mt19937_64 random(1);
  for (int i = 0; i < 10'000; ++i) {
    const auto time = static_cast<std::time_t>(random() % 253'402'300'800U);
    std::tm parts{};
    gmtime_r(&time, &parts);
    char expected[64];
    std::strftime(expected, sizeof expected, "%a, %d %b %Y %H:%M:%S GMT", &parts);
    ASSERT_EQ(http_date(static_cast<std::uint64_t>(time)), expected) << time;
    std::strftime(expected, sizeof expected, "%Y-%m-%dT%H:%M:%S.000Z", &parts);
    ASSERT_EQ(rfc3339(static_cast<std::uint64_t>(time) * 1000), expected) << time;
  }
}

TEST(Rfc3339, IsReadBack) {
  std::mt19937_64 random(2);
  for (int i = 0; i < 10'000; ++i) {
    const std::uint64_t ms = random() % 253'402'300'800'000U;
    ASSERT_EQ(parse_rfc3339(rfc3339(ms)), ms) << ms;
  }
  EXPECT_EQ(parse_rfc3339("2026-11-23T21:00:00Z"), 1'795'467'600'000U);
  EXPECT_EQ(parse_rfc3339("1970-01-01T00:00:00.1Z"), 100U);
  EXPECT_EQ(parse_rfc3339("1970-01-01T00:00:00.02Z"), 20U);
  EXPECT_EQ(parse_rfc3339("2024-02-29T00:00:00Z"), 1'709'164'800'000U);
}

TEST(Rfc3339, NothingElseIsRead) {
  for (const char* text :
       {"", "Z", "2026-11-23", "2026-11-23T21:00:00", "2026-11-23T21:00:00.Z", "2026-11-23T24:00:00Z",
        "2026-11-23T21:60:00Z", "2026-11-23T21:00:61Z", "2026-02-29T00:00:00Z", "2026-13-01T00:00:00Z",
        "2026-00-01T00:00:00Z", "2026-01-00T00:00:00Z", " 2026-11-23T21:00:00Z", "2026-11-23T21:00:00ZZ",
        "2026-1-23T21:00:00Z", "+026-11-23T21:00:00Z", "2026-11-23_21:00:00Z"}) {
    EXPECT_EQ(parse_rfc3339(text), std::nullopt) << text;
  }
}

TEST(Rfc3339, KeepsMilliseconds) {
  EXPECT_EQ(rfc3339(0), "1970-01-01T00:00:00.000Z");
  EXPECT_EQ(rfc3339(1'700'000'000'007), "2023-11-14T22:13:20.007Z");
  EXPECT_EQ(rfc3339(951'782'399'999), "2000-02-28T23:59:59.999Z");
}

}  // namespace
}  // namespace armazem::http
