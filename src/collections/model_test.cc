// Collections with tiny pages against plain models, under random operations. ARMAZEM_TEST_SEED chooses other ones.
//
// Batches have several transactions. Some roll back, pages come late, and the sweep runs between them.
#include <algorithm>
#include <cstdlib>
#include <deque>
#include <iterator>
#include <limits>
#include <map>
#include <set>
#include <string>

#include "collections/any_shape.h"
#include "collections/list.h"
#include "collections/members.h"
#include "collections/sorted_set.h"
#include "collections/test_store.h"

namespace armazem::test {
namespace {

using Random = std::mt19937_64;

// `expected` is what the model has answered.
struct Operation {
  ScriptedTransaction::Body body;
  std::string expected;
};

// Most are short. Some share a long beginning, and a few are larger than a page.
std::string random_text(Random& random) {
  const std::uint64_t kind = random() % 20;
  const std::string number = std::to_string(random() % 400);
  if (kind == 0) return {};
  if (kind == 2 && number.ends_with('7')) return number + std::string(limits::page_bytes_max, 'z');
  return (kind == 1 ? std::string(150, 'x') : kind < 5 ? std::string(20, 'y') : "") + number;
}

RankRange random_range(Random& random, std::size_t size) {
  const std::uint64_t first = random() % 3 == 0 ? 0 : random() % (size + 1);
  const std::uint64_t rest = size - first;
  return {first, random() % 30 == 0 ? random() % (rest + 1) : std::min<std::uint64_t>(rest, random() % 4)};
}

std::string text_of_members(const Collection& members) {
  std::string text;
  for (const CollectionMember& member : members) text.append(member.name).append("=").append(member.value).append(" ");
  return text;
}

struct ListModel {
  std::deque<std::string> elements;

  [[nodiscard]] Collection members() const {
    Collection all;
    for (const std::string& element : elements) all.push_back({element});
    return all;
  }

  Operation next(Random& random) {
    const std::uint64_t kind = random() % 10;
    const std::string element = random_text(random);
    const RankRange range = random_range(random, elements.size());
    const auto first = elements.begin() + static_cast<std::ptrdiff_t>(range.first);
    const std::uint64_t index = kind == 0 ? elements.size() : range.first;
    const Direction direction = random() % 2 == 0 ? Direction::forward : Direction::backward;
    Collection read = members();
    read = {read.begin() + static_cast<std::ptrdiff_t>(range.first),
            read.begin() + static_cast<std::ptrdiff_t>(range.first + range.count)};
    if (direction == Direction::backward) std::ranges::reverse(read);
    const std::string expected = text_of_members(read);
    const bool replaces = kind == 7 && range.count > 0;
    if (kind < 7) elements.insert(elements.begin() + static_cast<std::ptrdiff_t>(index), element);
    if (replaces) *first = element;
    if (kind == 8) elements.erase(first, first + static_cast<std::ptrdiff_t>(range.count));
    const auto body = [=](TransactionView& view) {
      List list(view, view.open(key("c")));
      // In a void pass, earlier changes may have been ignored.
      if (index > list.size() || range.first + range.count > list.size()) return std::string("too short");
      std::string answer = text_of_members(list.read(range, direction));
      if (kind < 7) list.insert(index, element);
      if (replaces) list.replace(index, element);
      if (kind == 8) list.erase(range);
      list.save();
      return answer;
    };
    return {body, expected};
  }
};

struct HashModel {
  std::map<std::string, std::string> fields;

  [[nodiscard]] Collection members() const {
    Collection all;
    for (const auto& [name, value] : fields) all.push_back({name, value});
    return all;
  }

  Operation next(Random& random) {
    const bool erases = random() % 3 == 0;
    const std::string name = random_text(random);
    const std::string value = random_text(random);
    std::string expected = fields.contains(name) ? fields[name] : "(none)";
    expected += std::to_string(erases ? fields.erase(name) : fields.insert_or_assign(name, value).second);
    const auto body = [=](TransactionView& view) {
      Members hash(view, view.open(key("c")), Shape::hash);
      std::string answer(hash.find(name).value_or("(none)"));
      const std::string_view erased = name;
      answer += std::to_string(erases ? hash.erase({&erased, 1}) : hash.put({{name, value}}));
      hash.save();
      return answer;
    };
    return {body, expected};
  }
};

struct SortedSetModel {
  std::set<std::pair<double, std::string>> ranked;
  mutable std::deque<ScoreBytes> scores = {};

  [[nodiscard]] Collection members() const {
    scores.clear();
    Collection all;
    for (const auto& [score, name] : ranked) {
      all.push_back({name, {scores.emplace_back(score_bytes(score)).data(), sizeof(ScoreBytes)}});
    }
    return all;
  }

  Operation next(Random& random) {
    const std::uint64_t kind = random() % 10;
    const std::string name = random_text(random);
    const double sign = random() % 2 == 0 ? 1 : -1;
    const double score =
        sign * (random() % 20 == 0 ? std::numeric_limits<double>::infinity() : static_cast<double>(random() % 20) / 4);
    const RankRange range = random_range(random, ranked.size());
    const auto up_to = std::ranges::count_if(ranked, [score](const auto& member) { return member.first <= score; });
    const std::string expected =
        std::to_string(up_to) + " " + std::to_string(std::distance(ranked.begin(), ranked.lower_bound({score, name})));
    if (kind < 9) std::erase_if(ranked, [&name](const auto& member) { return member.second == name; });
    if (kind < 7) ranked.emplace(score, name);
    if (kind == 9) {
      const auto first = std::next(ranked.begin(), static_cast<std::ptrdiff_t>(range.first));
      ranked.erase(first, std::next(first, static_cast<std::ptrdiff_t>(range.count)));
    }
    const auto body = [=](TransactionView& view) {
      SortedSet set(view, view.open(key("c")));
      if (range.first + range.count > set.size()) return std::string("too short");
      std::string answer = std::to_string(set.rank_at(score, SortedSet::Side::after)) + " " +
                           std::to_string(set.rank_at(score, name, SortedSet::Side::before));
      if (kind < 7) {
        set.put(name, set.score(name), score);
      } else if (kind < 9) {
        set.erase(name);
      } else {
        set.erase(range);
      }
      set.save();
      return answer;
    };
    return {body, expected};
  }
};

// These do not depend on the shape.
template <class Model>
Operation next_of_any(Model& model, Random& random) {
  const std::uint64_t kind = random() % 2'000;
  if (kind == 0) {
    model = {};
    return {[](TransactionView& view) { return view.remove_if_stored(view.open(key("c"))), ""; }, ""};
  }
  if (kind > 20) return model.next(random);
  const auto there_and_back = [](TransactionView& view) {
    const std::size_t own = view.open(key("c"));
    const std::size_t other = view.open(key("other"));
    if (!view.get(own).live) return "";
    view.move(own, other);
    view.move(other, own);
    return "";
  };
  return {there_and_back, ""};
}

template <class Model>
void run_random_batch(TestStore& store, Model& model, Random& random) {
  std::vector<Script> batch;
  std::vector<std::string> expected;
  for (std::uint64_t left = 1 + random() % 6; left > 0; --left) {
    const bool commits = random() % 8 != 0;
    const Model before = commits ? Model() : model;
    const Operation first = next_of_any(model, random);
    const Operation second = next_of_any(model, random);
    if (!commits) model = before;
    expected.push_back(first.expected + "|" + second.expected);
    batch.push_back(script({}, [first, second, commits](TransactionView& view) {
      std::string answer = first.body(view) + "|";
      answer += second.body(view);
      if (commits) view.commit();
      return answer;
    }));
  }
  ASSERT_EQ(store.write(batch), std::vector<Ending>(batch.size(), Ending::done));
  for (std::size_t i = 0; i < batch.size(); ++i) ASSERT_EQ(batch[i]->answer, expected[i]);
}

template <class Model>
class CollectionModelTest : public testing::Test {};
using Models = testing::Types<ListModel, HashModel, SortedSetModel>;
TYPED_TEST_SUITE(CollectionModelTest, Models);

TYPED_TEST(CollectionModelTest, AgreesWithItsModelAndLeavesNoPageBehind) {
  const char* const given = std::getenv("ARMAZEM_TEST_SEED");
  const std::uint64_t first_seed = given != nullptr ? std::strtoull(given, nullptr, 10) : 45;
  std::size_t most_pages = 0;
  for (std::uint64_t seed = first_seed; seed < first_seed + 3; ++seed) {
    SCOPED_TRACE("ARMAZEM_TEST_SEED=" + std::to_string(seed));
    Random random(seed);
    TestStore store(seed, seed % 3 == 0 ? 200 : limits::page_bytes_min);
    TypeParam model;
    for (int round = 0; round < 600; ++round) {
      store.later_percent = static_cast<unsigned>(50 * (random() % 3));
      ASSERT_NO_FATAL_FAILURE(run_random_batch(store, model, random)) << "in round " << round;
      store.sweep_one_page();
      if (round % 10 != 0) continue;
      const auto read_all = [](TransactionView& view) {
        return view.get(0).live ? text_of_members(all_members(view, 0)) : "";
      };
      ASSERT_EQ(store.run(read_all), text_of_members(model.members())) << "in round " << round;
      store.expect_one_owner_for_each_page();
      most_pages = std::max(most_pages, store.pages().size());
    }
    store.write({}, {put("c", "a string", 1'000'000)});
    while (!store.dropped.empty()) {
      store.expect_one_owner_for_each_page();
      store.sweep_one_page();
    }
    EXPECT_EQ(store.pages().size(), 0U);
  }
  EXPECT_GT(most_pages, 60U) << "Trees of three levels were not tried.";
}

}  // namespace
}  // namespace armazem::test
