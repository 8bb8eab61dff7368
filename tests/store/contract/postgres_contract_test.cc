// The Store contract on a real server.
#include <iostream>

#include "adapters/postgres/postgres_store.h"
#include "contract/store_contract.h"
#include "support/postgres_server.h"

namespace armazem::test {
namespace {

class PostgresUnderTest final : public StoreUnderTest {
 public:
  explicit PostgresUnderTest(SqlDialect dialect) : schema_(dialect) {
    PostgresOptions options;
    options.url = schema_.url();
    options.connect_timeout = std::chrono::seconds(30);  // Logins are slow on a busy machine.
    store_ = PostgresStore::open(options, loops_).value();
  }
  Store& store() override { return *store_; }

 private:
  PostgresSchema schema_;
  io::LoopGroup loops_{"pg-test", 2};
  std::unique_ptr<PostgresStore> store_;
};

template <SqlDialect dialect>
std::unique_ptr<StoreUnderTest> make(const TimeSource& /*time*/) {
  if (!postgres_url()) return nullptr;
  return std::make_unique<PostgresUnderTest>(dialect);
}

// For reports (scripts/try-cockroach.sh).
TEST(PostgresServer, SaysItsVersion) {
  if (!postgres_url()) GTEST_SKIP() << "ARMAZEM_TEST_POSTGRES is not set";
  const std::string version = SqlSession(*postgres_url()).run("SELECT version()");
  std::cout << "server: " << version << "\n";
  EXPECT_TRUE(version.starts_with("PostgreSQL ") || version.starts_with("CockroachDB ")) << version;
}

INSTANTIATE_TEST_SUITE_P(Stores, StoreContract,
                         testing::Values(StoreKind{"postgres", make<SqlDialect::of_the_server>},
                                         StoreKind{"cockroach_statements", make<SqlDialect::cockroach>}),
                         [](const auto& kind) { return kind.param.name; });

}  // namespace
}  // namespace armazem::test
