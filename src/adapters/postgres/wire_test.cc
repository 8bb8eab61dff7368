// What needs no server: the URL, binary arrays, SQLSTATEs, key ranges, and the document of the schema.
#include "adapters/postgres/wire.h"

#include <fstream>
#include <sstream>

#include "adapters/postgres/postgres_store.h"
#include "adapters/postgres/statements.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "support/source_tree.h"

namespace armazem {
namespace {

using testing::HasSubstr;
using testing::Not;

std::string bytes_of(std::initializer_list<int> bytes) {
  std::string text;
  for (const int byte : bytes) text.push_back(static_cast<char>(byte));
  return text;
}

TEST(PostgresTarget, ReadsSeveralHostsAndHandsTheRestOn) {
  const auto target = parse_postgres_url("postgres://ana:p%40ss@db1:26257,db2,[::1]:5433/shop?sslmode=require");
  ASSERT_TRUE(target.has_value()) << target.error().message;
  EXPECT_EQ(target->host_names(), "db1:26257, db2:5432, [::1]:5433");
  using Pair = std::pair<const std::string, std::string>;
  EXPECT_THAT(target->parameters, testing::IsSupersetOf({Pair("user", "ana"), Pair("password", "p@ss"),
                                                         Pair("dbname", "shop"), Pair("sslmode", "require")}));
  for (const char* const scheme : {"postgresql", "cockroachdb"}) {
    EXPECT_TRUE(parse_postgres_url(std::string(scheme) + "://h/d").has_value());
  }
}

TEST(PostgresTarget, SaysWhatIsWrongAndNeverThePassword) {
  for (const char* const url :
       {"mysql://u:topsecret@h/d", "postgres://u:topsecret@h:port/d", "postgres://u:topsecret@h:99999/d",
        "postgres://u:topsecret@h:0/d", "postgres://u:topsecret@[::1/d", "postgres://u:topsecret@/d",
        "postgres://u:topsecret@h/d?nonsense=1", "postgres://u:topsecret@h1,,h2/d", "topsecret", ""}) {
    const auto target = parse_postgres_url(url);
    ASSERT_FALSE(target.has_value()) << url;
    EXPECT_EQ(target.error().code, ErrorCode::invalid_argument);
    EXPECT_THAT(target.error().message, Not(HasSubstr("topsecret")));
  }
  EXPECT_THAT(parse_postgres_url("postgres://h/d?nonsense=1").error().message, HasSubstr("nonsense"));
}

TEST(PostgresTarget, TakesSecretsOutOfTexts) {
  const auto target = parse_postgres_url("postgres://u:abc@h/d").value();
  EXPECT_EQ(target.without_secrets("abc, xabcx"), "***, x***x");
  EXPECT_EQ(parse_postgres_url("postgres://u:*@h/d").value().without_secrets("a*b"), "a***b");
}

TEST(PostgresBinary, ArraysAreAsTheServerReadsThem) {
  PgArray names;
  names.add(std::string_view("a"));
  names.add(std::string_view(""));
  EXPECT_EQ(names.whole(),
            bytes_of({0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 17, 0, 0, 0, 2, 0, 0, 0, 1, 0, 0, 0, 1, 'a', 0, 0, 0, 0}));
  PgArray numbers;
  numbers.add(std::optional<std::uint64_t>(258));
  numbers.add(std::optional<std::uint64_t>());
  EXPECT_EQ(numbers.whole(), bytes_of({0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 20, 0, 0, 0,   2,   0,   0,
                                       0, 1, 0, 0, 0, 8, 0, 0, 0, 0, 0, 0,  1, 2, 255, 255, 255, 255}));
  PgArray flags;
  flags.add(true);
  EXPECT_EQ(flags.whole(), bytes_of({0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 16, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 1, 1}));
  EXPECT_EQ(pg_bigint(258), bytes_of({0, 0, 0, 0, 0, 0, 1, 2}));
  EXPECT_EQ(pg_bigint(~std::uint64_t{0}), bytes_of({127, 255, 255, 255, 255, 255, 255, 255}));
}

TEST(PostgresSqlstate, MeansWhatWeDoAboutIt) {
  const std::vector<std::pair<std::string_view, PgErrorKind>> wanted = {
      {"40001", PgErrorKind::conflict},   {"40P01", PgErrorKind::conflict},   {"23505", PgErrorKind::conflict},
      {"40003", PgErrorKind::ambiguous},  {"08006", PgErrorKind::connection}, {"57P01", PgErrorKind::other_host},
      {"08P01", PgErrorKind::too_large},  {"57P03", PgErrorKind::other_host}, {"25006", PgErrorKind::other_host},
      {"57014", PgErrorKind::timeout},    {"53100", PgErrorKind::disk_full},  {"53200", PgErrorKind::no_memory},
      {"53300", PgErrorKind::other_host}, {"22021", PgErrorKind::bad_data},   {"23514", PgErrorKind::bad_data},
      {"54000", PgErrorKind::bad_data},   {"42P01", PgErrorKind::not_fit},    {"28P01", PgErrorKind::not_fit},
      {"XX001", PgErrorKind::damaged},    {"XX000", PgErrorKind::unknown},    {"", PgErrorKind::unknown}};
  for (const auto& [state, kind] : wanted) {
    PgFailure failure;
    failure.sqlstate = state;
    EXPECT_EQ(failure.kind(), kind) << state;
  }
}

// Every possible class, known or not. An error that is wrongly taken for the data's fault loses an acknowledged write.
TEST(PostgresSqlstate, OnlyFourClassesAreTheFaultOfTheData) {
  constexpr std::string_view characters = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ";
  for (const char first : characters) {
    for (const char second : characters) {
      const std::string sqlclass{first, second};
      const bool is_data = sqlclass == "21" || sqlclass == "22" || sqlclass == "23" || sqlclass == "54";
      for (const char* const rest : {"000", "001", "030", "P03", "C02", "UUU"}) {
        const PgFailure failure{
            .lost = false, .timed_out = false, .sqlstate = sqlclass + rest, .message = "why", .at = 0};
        EXPECT_EQ(failure.kind() == PgErrorKind::bad_data, is_data) << failure.sqlstate;
        const ErrorCode code = failure.error("writing").code;
        EXPECT_EQ(code == ErrorCode::internal, is_data) << failure.sqlstate;
        EXPECT_EQ(code == ErrorCode::data_damaged, failure.sqlstate == "XX001") << failure.sqlstate;
      }
    }
  }
}

KeyRange range(std::string prefix, std::optional<std::string> after = {}) {
  ScanRequest request;
  request.prefix = std::move(prefix);
  request.after = std::move(after);
  return key_range(request);
}

TEST(PostgresScanRange, IsExactOnBytes) {
  EXPECT_EQ(range("").first, "");
  EXPECT_EQ(range("").end, "\xFF");
  EXPECT_EQ(range("ab").end, "ac");
  EXPECT_EQ(range("a\xFF\xFF").end, "b");
  EXPECT_EQ(range("\xFF").end, "\xFF");
  EXPECT_EQ(range("ab", "ab").first, std::string("ab\0", 3));
  EXPECT_EQ(range("ab", "aa").first, "ab");
}

TEST(PostgresStatements, TheDocumentShowsTheSchema) {
  std::ifstream file(test::source_path("docs/internals/sql.md"));
  std::string documented;
  bool inside = false;
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with("```")) {
      inside = line == "```sql";
    } else if (inside) {
      documented += line;
    }
  }
  std::string sent;
  for (const PgStatement& one :
       {sql::create_meta, sql::create_records, sql::create_purge_index, sql::create_positions, sql::create_changes}) {
    sent += std::string(one.text) + ";";
  }
  std::erase(documented, ' ');
  std::erase(sent, ' ');
  EXPECT_EQ(documented, sent);
}

}  // namespace
}  // namespace armazem
