#include "adapters/rocksdb/log/edits.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include "core/page.h"

namespace armazem::rocks {
namespace {

constexpr std::size_t head_bytes = 20;

RecordParts parts_of(std::string_view stored) { return {stored.substr(0, head_bytes), stored.substr(head_bytes)}; }

std::string random_letters(std::size_t count, std::mt19937& random) {
  std::string text(count, ' ');
  for (char& letter : text) letter = static_cast<char>('a' + random() % 26);
  return text;
}

// Returns the size of the edit, or 0 if none was made.
std::size_t expect_round_trip(const std::string& base, const std::string& result, bool is_page) {
  std::string edit;
  if (!make_edit(parts_of(base), parts_of(result), is_page, edit)) return 0;
  std::string applied;
  EXPECT_EQ(apply_edit(base, edit, applied), Edited::done);
  EXPECT_EQ(applied, result);
  EXPECT_EQ(apply_edit(result, edit, applied), Edited::other_base);
  EXPECT_EQ(apply_edit(base, edit.substr(0, edit.size() - 1), applied), Edited::damaged);
  return edit.size();
}

TEST(Edits, ASpliceOfAStringCostsAboutWhatItAdds) {
  for (unsigned seed = 1; seed <= 300; ++seed) {
    std::mt19937 random(seed);
    const std::string value = random_letters(5'000 + random() % 5'000, random);
    const std::string added = random_letters(random() % 100, random);
    const std::size_t at = seed % 3 == 0 ? value.size() * (seed % 2) : random() % value.size();
    const std::string changed = std::string(value).replace(at, random() % 100, added);
    const std::size_t bytes = expect_round_trip(random_letters(head_bytes, random) + value,
                                                random_letters(head_bytes, random) + changed, false);
    EXPECT_TRUE(bytes > 0 && bytes < added.size() + 80) << "seed " << seed << ": " << bytes;
  }
}

TEST(Edits, KnownPartsCostWhatTheyHaveAndApplyInPlace) {
  for (unsigned seed = 1; seed <= 300; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937 random(seed);
    const std::string base = random_letters(head_bytes + 5'000, random);
    std::string value = base.substr(head_bytes) + random_letters(seed % 3 * 20, random);
    std::vector<ValuePart> parts;
    for (auto left = random() % 10; left > 0; --left) {
      const std::size_t begin = random() % 2 == 0 ? value.size() - random() % 60 : random() % value.size();
      const std::size_t count = std::min<std::size_t>(random() % 30, value.size() - begin);
      value.replace(begin, count, random_letters(count, random));
      parts.push_back({begin, begin + count});
    }
    const bool moves = seed % 5 == 0;
    const std::string head = random_letters(head_bytes + (moves ? 17 : 0), random);
    std::string edit;
    ASSERT_TRUE(make_edit_of_parts(parts_of(base), {head, value}, parts, edit));
    EXPECT_LT(edit.size(), 120 + 40 * parts.size());
    std::string applied;
    EXPECT_EQ(apply_edit(base, edit, applied), Edited::done);
    EXPECT_EQ(applied, head + value);

    std::string memory = base;
    memory.resize(applied.size());
    const std::string untouched = memory;
    EXPECT_EQ(apply_edit_in_place(memory, base.size(), edit), !moves);
    EXPECT_EQ(memory, moves ? untouched : applied);
    EXPECT_FALSE(apply_edit_in_place(applied, base.size(), edit)) << "it has another base";
  }
}

TEST(Edits, AnotherValueGetsNone) {
  std::mt19937 random(1);  // NOLINT(bugprone-random-generator-seed): Each run has the same case.
  EXPECT_EQ(expect_round_trip(random_letters(6'000, random), random_letters(6'000, random), false), 0U);
}

TEST(Edits, AnEntryOfAPageCostsAFractionOfIt) {
  for (unsigned seed = 1; seed <= 100; ++seed) {
    std::mt19937 random(seed);
    std::string page = empty_page(0);
    for (std::size_t i = 0; i < 50; ++i) insert_entry(page, i, {"", random_letters(20 + random() % 30, random)});
    for (int step = 0; step < 10; ++step) {
      const std::string base = random_letters(head_bytes, random) + page;
      const std::size_t at = random() % PageView(page).size();
      if (random() % 2 == 0) {
        insert_entry(page, at, {"", random_letters(random() % 40, random)});
      } else {
        erase_entries(page, at, 1);
      }
      const std::size_t bytes = expect_round_trip(base, random_letters(head_bytes, random) + page, true);
      EXPECT_TRUE(bytes > 0 && bytes < page.size() / 4) << "seed " << seed << ": " << bytes;
    }
  }
}

}  // namespace
}  // namespace armazem::rocks
