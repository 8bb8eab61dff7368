#include "io/sorter.h"

#include <gtest/gtest.h>

#include <map>

#include "support/temp_dir.h"

namespace armazem::io {
namespace {

TEST(Sorter, GivesAllEntriesInOrderWithAnyNumberOfRuns) {
  using Entries = std::vector<std::pair<std::string, std::string>>;
  for (const std::size_t run_bytes : {1U, 5000U, 10'000'000U}) {
    const test::TempDir folder;
    Sorter sorter(folder.path(), run_bytes);
    std::map<std::string, std::string> added;
    for (std::size_t i = 0; i < 1000; ++i) {
      const std::string key = std::string(i % 20, i % 3 == 0 ? '\xFF' : '\0') + std::to_string(i * 7919 % 1000);
      ASSERT_TRUE(sorter.add(key, added[key] = std::string(i % 100 == 0 ? 40'000 : i % 7, 'v')));
    }
    Entries sorted;
    EXPECT_TRUE(sorter.drain([&sorted](std::string_view key, std::string_view value) {
      sorted.emplace_back(key, value);
      return Result<void>();
    }));
    EXPECT_EQ(sorted, Entries(added.begin(), added.end()));
    EXPECT_TRUE(std::filesystem::is_empty(folder.path()));
  }
}

}  // namespace
}  // namespace armazem::io
