#include "http/handlers/json_body.h"

#include <gtest/gtest.h>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <random>

#include "core/limits.h"
#include "support/run_task.h"

namespace armazem::http {
namespace {

namespace json = boost::json;

constexpr std::size_t largest_value = 1 << 20;

StoreOperation accepted_body(std::string_view text) {
  StoreOperation parsed;
  const auto problem = test::run_task(parse_put_body(text, largest_value, nullptr, parsed));
  EXPECT_FALSE(problem.has_value()) << problem->detail << " in " << text;
  return parsed;
}
std::string key_of(std::string_view text) { return accepted_body(text).key->text(); }

Problem refused_body(std::string_view text) {
  StoreOperation parsed;
  const auto problem = test::run_task(parse_put_body(text, largest_value, nullptr, parsed));
  EXPECT_TRUE(problem.has_value()) << "accepted: " << text;
  return problem.value_or(Problem{"internal", ""});
}
std::string_view refused_as(std::string_view text) { return info(refused_body(text).type).slug; }

std::string with_value(std::string_view value) { return "{\"key\":\"k\",\"value\":" + std::string(value) + "}"; }
Value value_of(std::string_view value) { return accepted_body(with_value(value)).value; }
std::string stored(std::string_view value) { return value_of(value).bytes; }

std::string nested(int levels) {
  return std::string(static_cast<std::size_t>(levels), '[') + std::string(static_cast<std::size_t>(levels), ']');
}

// ---- What is kept

TEST(PutBody, AStringIsText) {
  const StoreOperation body = accepted_body("{\"key\":\"a key\",\"value\":\"some text\",\"ttl\":60}");
  EXPECT_EQ(body.key->text(), "a key");
  EXPECT_EQ(body.value, (Value{"some text", "text/plain; charset=utf-8", ValueForm::text}));
  EXPECT_EQ(body.ttl_seconds, 60);
}

TEST(PutBody, AnythingElseIsJson) {
  for (const char* text : {"{}", "[]", "null", "true", "false", "0", "[\"s\",{\"a\":[null,true,-1.5]}]"}) {
    EXPECT_EQ(value_of(text), (Value{text, "application/json", ValueForm::json}));
  }
}

TEST(PutBody, MembersMayComeInAnyOrder) {
  EXPECT_EQ(key_of("{\"value\":\"v\",\"ttl\":1,\"key\":\"k\"}"), "k");
  EXPECT_EQ(accepted_body("{\"ttl\":1,\"value\":[1],\"key\":\"k\"}").value.bytes, "[1]");
}

TEST(PutBody, EmptyStringsAreValues) {
  const StoreOperation body = accepted_body("{\"key\":\"k\",\"value\":\"\"}");
  EXPECT_EQ(body.value.bytes, "");
  EXPECT_EQ(body.ttl_seconds, 0);
  EXPECT_EQ(refused_as("{\"key\":\"\",\"value\":\"\"}"), "key-invalid") << "but no keys";
}

TEST(PutBody, NumbersKeepEveryDigit) {
  for (const char* number : {"0", "-0", "1", "-1", "9223372036854775807", "-9223372036854775808", "9223372036854775808",
                             "18446744073709551615", "18446744073709551616", "123456789012345678901234567890123456789",
                             "1.10", "0.1000000000000000055511151231257827", "1e400", "1E+400", "-1e-400", "1e5",
                             "3.141592653589793238462643383279502884197169399375105820974944592"}) {
    EXPECT_EQ(stored(number), number);
    EXPECT_EQ(stored("[" + std::string(number) + ",{\"n\":" + number + "}]"),
              "[" + std::string(number) + ",{\"n\":" + number + "}]");
  }
  const std::string thousand_digits = "1" + std::string(999, '7');
  EXPECT_EQ(stored(thousand_digits), thousand_digits);
}

TEST(PutBody, OrderNestingAndRepeatedNamesInsideTheValueAreReproduced) {
  const std::string value =
      "{\"b\":1,\"a\":{\"z\":[[],{},[{\"\":null}]],\"y\":\"s\"},\"b\":2,\"key\":0,\"value\":0,\"ttl\":\"x\"}";
  EXPECT_EQ(stored(value), value);
}

TEST(PutBody, BlanksBetweenTokensAreDropped) {
  EXPECT_EQ(accepted_body(" \t\r\n{ \"key\" : \"k\" , \"value\" : [ 1 , { \"a b\" : \" c \" } ] } \n").value.bytes,
            "[1,{\"a b\":\" c \"}]");
}

// ---- Strings

TEST(PutBody, EscapesAreDecodedInText) {
  EXPECT_EQ(stored("\"\\\"\\\\\\/\\b\\f\\n\\r\\t\""), "\"\\/\b\f\n\r\t");
  EXPECT_EQ(stored("\"\\u0041\\u00e9\\u65E5\\ud83d\\uDE00\""), "Aé日😀");
  EXPECT_EQ(stored("\"a\\u0000b\""), std::string("a\0b", 3));
  EXPECT_EQ(key_of("{\"\\u006bey\":\"\\u006b\",\"value\":\"v\"}"), "k") << "in names too";
}

TEST(PutBody, EscapesInsideJsonBecomeTheirShortestForm) {
  EXPECT_EQ(stored("[\"\\u0041\\/\\u000a\\u001f\\ud83d\\ude00\",{\"\\u0022\":1}]"),
            "[\"A/\\n\\u001f😀\",{\"\\\"\":1}]");
}

TEST(PutBody, HalvesOfSurrogatePairsAreRefused) {
  for (const char* text : {"\"\\ud83d\"", "\"\\ude00\"", "\"\\ud83dx\"", "\"\\ud83d\\u0041\"", "\"\\ud83d\\ud83d\"",
                           "[\"\\ude00\\ud83d\"]"}) {
    EXPECT_EQ(refused_as(with_value(text)), "json-invalid") << text;
  }
}

TEST(PutBody, BrokenStringsAreRefused) {
  for (const char* text :
       {"\"\\x41\"", "\"\\u12\"", "\"\\u12g4\"", "\"a\nb\"", "\"a\tb\"", "'a'", "\"\\", "\"\xFF\"", "\"\xC0\xAF\""}) {
    EXPECT_EQ(refused_as(with_value(text)), "json-invalid") << text;
  }
  EXPECT_EQ(refused_as(with_value(std::string_view("\"a\0b\"", 5))), "json-invalid");
}

// ---- What is refused

TEST(PutBody, WhatIsNoJsonIsRefused) {
  for (const char* text :
       {"", " \r\n\t", "{", "}", "{\"key\":\"k\",\"value\":1,}", "{\"key\":\"k\" \"value\":1}", "{key:\"k\"}",
        "{\"key\":\"k\",\"value\":01}", "{\"key\":\"k\",\"value\":+1}", "{\"key\":\"k\",\"value\":1.}",
        "{\"key\":\"k\",\"value\":.5}", "{\"key\":\"k\",\"value\":1e}", "{\"key\":\"k\",\"value\":NaN}",
        "{\"key\":\"k\",\"value\":Infinity}", "{\"key\":\"k\",\"value\":tru}", "{\"key\":\"k\",\"value\":[1,]}",
        "{\"key\":\"k\",\"value\":1/**/}", "{\"key\":\"k\",\"value\":1}//", "\xEF\xBB\xBF"}) {
    EXPECT_EQ(refused_as(text), "json-invalid") << text;
  }
}

TEST(PutBody, NoBeginningIsTakenForTheWhole) {
  const std::string text =
      R"({"key":"k\u00e9","value":[1.5e3,{"a":"\ud83d\ude00","b":[true,false,null,-12]}],"ttl":60})";
  (void)accepted_body(text);
  for (std::size_t size = 0; size < text.size(); ++size) {
    EXPECT_EQ(refused_as(std::string_view(text).substr(0, size)), "json-invalid") << size;
  }
}

TEST(PutBody, NothingMayFollow) {
  const std::string text = with_value("1");
  (void)accepted_body(text + " \t\r\n");
  for (const char* more : {"x", "{}", " {}", ",", "\n1", "\f"})
    EXPECT_EQ(refused_as(text + more), "json-invalid") << more;
  EXPECT_EQ(refused_as(text + std::string(1, '\0')), "json-invalid");
}

TEST(PutBody, OnlyAnObjectIsABody) {
  for (const char* text :
       {"[]", "\"s\"", "1", "1.5", "18446744073709551615", "true", "null", "[{\"key\":\"k\",\"value\":1}]"}) {
    EXPECT_EQ(refused_as(text), "body-invalid") << text;
    EXPECT_EQ(refused_body(text).field, std::nullopt);
  }
}

TEST(PutBody, MissingMembersAreNamed) {
  EXPECT_EQ(refused_body("{}").field, "key");
  EXPECT_EQ(refused_body("{\"value\":1}").field, "key");
  EXPECT_EQ(refused_body("{\"key\":\"k\"}").field, "value");
  EXPECT_EQ(refused_as("{\"key\":\"k\",\"ttl\":1}"), "body-invalid");
}

TEST(PutBody, UnknownMembersAreNamed) {
  for (const char* name : {"Keys", "val", "", "ttl ", "expires"}) {
    const std::string text = "{\"key\":\"k\",\"" + std::string(name) + "\":1,\"value\":1}";
    EXPECT_EQ(refused_as(text), "body-invalid") << name;
    EXPECT_EQ(refused_body(text).field, name);
  }
}

TEST(PutBody, DoubledMembersAreNamed) {
  EXPECT_EQ(refused_body("{\"key\":\"a\",\"key\":\"b\",\"value\":1}").field, "key");
  EXPECT_EQ(refused_body("{\"key\":\"a\",\"k\\u0065y\":\"a\",\"value\":1}").field, "key");
  EXPECT_EQ(refused_body("{\"key\":\"a\",\"value\":1,\"value\":1}").field, "value");
  EXPECT_EQ(refused_body("{\"key\":\"a\",\"value\":1,\"ttl\":1,\"ttl\":1}").field, "ttl");
}

TEST(PutBody, AKeyMustBeAString) {
  for (const char* key : {"1", "1.5", "18446744073709551615", "null", "true", "{}", "[]", "[\"k\"]"}) {
    const Problem problem = refused_body("{\"key\":" + std::string(key) + ",\"value\":1}");
    EXPECT_EQ(info(problem.type).slug, "body-invalid") << key;
    EXPECT_EQ(problem.field, "key");
  }
}

TEST(PutBody, ATimeToLiveMustBeAWholeNumberWithinBounds) {
  const auto with_ttl = [](std::string_view ttl) {
    return "{\"key\":\"k\",\"value\":1,\"ttl\":" + std::string(ttl) + "}";
  };
  EXPECT_EQ(accepted_body(with_ttl("1")).ttl_seconds, 1);
  EXPECT_EQ(accepted_body(with_ttl("315360000")).ttl_seconds, limits::ttl_seconds_max);
  for (const char* ttl : {"0", "-1", "315360001", "9223372036854775808", "99999999999999999999", "1.5", "0.0", "1e9",
                          "\"1m\"", "\"null\"", "true", "[]", "{}", "[60]"}) {
    const Problem problem = refused_body(with_ttl(ttl));
    EXPECT_EQ(info(problem.type).slug, "ttl-invalid") << ttl;
    EXPECT_EQ(problem.field, "ttl");
  }
}

TEST(PutBody, NestingIsBounded) {
  const int in_value = limits::json_depth_max - 1;  // the body itself is one level
  EXPECT_EQ(stored(nested(in_value)), nested(in_value));
  EXPECT_EQ(refused_as(with_value(nested(in_value + 1))), "json-invalid");
  EXPECT_EQ(refused_as(with_value(std::string(100'000, '['))), "json-invalid");
}

// ---- Any document

// Random JSON text with blanks and escapes where they are allowed.
class RandomJson {
 public:
  explicit RandomJson(std::uint64_t seed) : random_(seed) {}
  std::string value(int depth) {
    switch (random_() % (depth > 0 ? 7 : 5)) {
      case 0: return "null";
      case 1: return random_() % 2 == 0 ? "true" : "false";
      case 2: return std::to_string(static_cast<std::int64_t>(random_()));
      case 3:
        return std::to_string(random_() % 1000) + "." + std::to_string(random_() % 1000) + "e" +
               std::to_string(random_() % 20);
      case 4: return string();
      case 5: return sequence('[', ']', [&] { return value(depth - 1); });
      default: return sequence('{', '}', [&] { return string() + blanks() + ":" + blanks() + value(depth - 1); });
    }
  }

 private:
  template <class Element>
  std::string sequence(char open, char close, Element element) {
    std::string out = open + blanks();
    for (std::uint64_t i = random_() % 5; i > 0; --i) out += element() + blanks() + (i > 1 ? "," : "") + blanks();
    return out + close;
  }
  std::string string() {
    constexpr std::array<std::string_view, 10> pieces{
        "a", "é", "😀", "\\n", "\\\"", "\\\\", "\\u0000", "\\u00e9", "\\ud83d\\ude00", "/"};
    std::string out = "\"";
    for (std::uint64_t i = random_() % 8; i > 0; --i) out += pieces[random_() % pieces.size()];
    return out + "\"";
  }
  std::string blanks() { return std::string(random_() % 3, " \t\r\n"[random_() % 4]); }

  std::mt19937_64 random_;
};

TEST(PutBody, AnyDocumentMeansTheSameAfterwards) {
  for (std::uint64_t seed = 1; seed <= 64; ++seed) {
    const std::string original = "[" + RandomJson(seed).value(6) + "]";
    const std::string kept = stored(original);
    // Serialised, because the order of members must be kept as well.
    ASSERT_EQ(json::serialize(json::parse(kept)), json::serialize(json::parse(original))) << "seed " << seed;
    ASSERT_EQ(stored(kept), kept) << "seed " << seed;
    ASSERT_TRUE(is_json(kept));
  }
}

// ---- is_json

TEST(IsJson, OneCompleteTextWithinTheDepthLimit) {
  for (const char* text : {"{}", "[]", "1", "\"s\"", "null", " \n{\"a\":[1,2.5e3]} \t", "\"é\""})
    EXPECT_TRUE(is_json(text)) << text;
  for (const char* text : {"", " ", "{", "{}{}", "1 2", "nul", "\"", "[1,]", "\"\xFF\"", "{'a':1}", "\xEF\xBB\xBF{}"}) {
    EXPECT_FALSE(is_json(text)) << text;
  }
  EXPECT_TRUE(is_json(nested(limits::json_depth_max)));
  EXPECT_FALSE(is_json(nested(limits::json_depth_max + 1)));
}

// Longer than the pieces in which a body is read, which cut strings, numbers and characters anywhere.
TEST(PutBody, ALongBodyIsReadInPieces) {
  std::string numbers = "[12345.5";
  std::string text;
  while (text.size() < 300'000) {
    numbers += ",12345.5";
    text += "aé😀";
  }
  EXPECT_EQ(stored(numbers + "]"), numbers + "]");
  EXPECT_EQ(stored("\"" + text + "\""), text);
  EXPECT_EQ(refused_as(with_value("\"" + text + "\xC3\"")), "json-invalid");
  EXPECT_EQ(refused_as(with_value("\"" + text + "\"") + "x"), "json-invalid");
}

TEST(PutBody, ReadingEndsWhenTheValueIsTooLarge) {
  const std::string endless(2 * largest_value, '1');  // not even JSON as a whole
  EXPECT_EQ(refused_as("{\"key\":\"k\",\"value\":[" + endless), "value-too-large");
  EXPECT_EQ(refused_as("{\"key\":\"k\",\"value\":\"" + endless), "value-too-large");
}

}  // namespace
}  // namespace armazem::http
