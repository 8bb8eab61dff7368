#include "adapters/rocksdb/range_removals.h"

#include <gtest/gtest.h>

#include <array>
#include <map>
#include <random>
#include <set>

namespace armazem::rocks {
namespace {

StoredRecord value_written_at(Tick tick, std::uint64_t removal = 0) {
  StoredRecord stored;
  stored.record.value.content_type = "text/plain";
  stored.record.version = Version::make(tick, OpId(1));
  stored.record.history.push({stored.record.version, Effect::created});
  stored.removal = removal;
  return stored;
}

std::array<RemovedRange, 1> removal_of(const std::string& prefix) { return {{{{prefix, prefix + '\xFF'}, Tick(100)}}}; }

TEST(RangeRemovals, TheOrderOfWritesDecidesAndNotTheirVersions) {
  RangeRemovals removals;
  removals.add(removal_of("a"));
  const auto tombstone_of = [&](Tick tick) {
    return removals.tombstone_for("a", value_written_at(tick)).value_or(Record());
  };
  EXPECT_EQ(tombstone_of(Tick(5)).version.tick(), Tick(100));
  EXPECT_EQ(tombstone_of(Tick(500)).version.tick(), Tick(501));
  EXPECT_NE(tombstone_of(Tick(5)).history.find(OpId(1)), nullptr);
  EXPECT_FALSE(removals.hides("a", value_written_at(Tick(5), removals.number_for("a"))));
  EXPECT_FALSE(removals.hides("b", value_written_at(Tick(5))));
}

TEST(RangeRemovals, ARecordThatIsCutWithinARangeIsDamaged) {
  RangeRemovals removals;
  removals.add(removal_of("a"));
  const std::string whole = removals.encode();
  for (std::size_t size = 2; size < whole.size(); ++size) EXPECT_FALSE(RangeRemovals::decode(whole.substr(0, size)));
}

// A store that buries one record per turn.
struct LazyStore {
  RangeRemovals removals;
  std::map<std::string, StoredRecord> records;

  void take_turn() {
    const auto at = records.lower_bound(removals.next().first);
    if (at == records.end() || !removals.next().contains(at->first)) return removals.end_turn(std::nullopt);
    const std::string rest = at->first + '\0';
    if (removals.hides(at->first, at->second)) records.erase(at);
    removals.end_turn(rest);
  }
  [[nodiscard]] std::set<std::string> visible() const {
    std::set<std::string> keys;
    for (const auto& [key, stored] : records) {
      if (!removals.hides(key, stored)) keys.insert(key);
    }
    return keys;
  }
};

TEST(RangeRemovals, RandomStepsShowWhatDeletingAtOnceShows) {
  const std::array<std::string, 4> prefixes{"", "a", "ab", "b"};
  for (unsigned seed = 1; seed <= 100; ++seed) {
    std::mt19937 random(seed);
    LazyStore store;
    std::set<std::string> expected;
    for (int step = 0; step < 300; ++step) {
      const std::string& prefix = prefixes[random() % prefixes.size()];
      const auto action = random() % 10;
      if (action == 0) {
        store.removals.add(removal_of(prefix));
        std::erase_if(expected, [&prefix](const std::string& key) { return key.starts_with(prefix); });
      } else if (action < 5 || store.removals.empty()) {
        const std::string key = prefix + std::to_string(random() % 5);
        store.records[key] = value_written_at(Tick(1), store.removals.number_for(key));
        expected.insert(key);
      } else {
        store.take_turn();
      }
      store.removals = RangeRemovals::decode(store.removals.encode()).value();
      ASSERT_EQ(store.visible(), expected) << "seed " << seed;
      ASSERT_LE(store.removals.size(), 2 * prefixes.size()) << "seed " << seed;
    }
    while (!store.removals.empty()) store.take_turn();
    ASSERT_EQ(store.records.size(), expected.size()) << "seed " << seed;
  }
}

}  // namespace
}  // namespace armazem::rocks
