// The contract for what transactions do not declare: opened keys, lists of keys, and the pages of collections.
#include <atomic>
#include <thread>

#include "contract/store_contract.h"
#include "core/sweep.h"
#include "support/paged_lists.h"

namespace armazem::test {
namespace {

class StorePages {
 public:
  explicit StorePages(Store& store) noexcept : store_(store) {}

  void write(const Script& transaction) const {
    const auto result =
        run_task(store_.write(tiny_pages({transaction}), {.retention_ms = ApplyGuard::for_ever}, soon()));
    ASSERT_EQ(result.value().endings.front(), Ending::done);
  }
  [[nodiscard]] Ending read(const Script& transaction, std::size_t bytes_max = limits::transaction_bytes_max) const {
    return run_task(store_.read(*transaction, bytes_max, soon())).value();
  }
  [[nodiscard]] Head head_of(const std::string& name) const {
    const Key wanted = key(name);
    return Head::decode(run_task(store_.get(wanted, soon())).value().value().value.bytes).value();
  }
  [[nodiscard]] std::size_t count_pages(const Head& head) const {
    std::vector<DeclaredKey> pages;
    for (std::uint64_t number = 1; number < head.next_page; ++number)
      pages.push_back({PageName{head.id, number}.key(), false});
    const Snapshot found = run_task(store_.get_many(pages, limits::transaction_bytes_max, soon())).value();
    return static_cast<std::size_t>(std::ranges::count(found.records, true, &std::optional<Record>::has_value));
  }
  void sweep_all() const {
    constexpr std::uint64_t no_limit_ms = lane_time_max;
    for (bool more = true; more;) more = run_task(store_.expire({no_limit_ms, 20}, soon())).value().more;
  }

 private:
  Store& store_;
};

TEST_P(StoreContract, ATransactionFollowsKeysThatItFindsAndSeesEarlierOnes) {
  apply({put("first", "second", 1), put("second", "third", 1), put("third", "10", 1)});
  const auto follow = [](TransactionView& view) {
    std::size_t at = view.open(key("first"));
    for (int step = 0; step < 2; ++step) {
      if (!view.get(at).live) return std::string("broken");
      at = view.open(key(std::string(view.get(at).bytes)));
    }
    std::string sum = add_at(view, at, 1);
    add_at(view, view.open(key("new " + sum)), 1);
    view.commit();
    return sum;
  };
  const Script without_value = script({"second"}, [](TransactionView& /*view*/) { return ""; });
  without_value->keys.front().with_value = false;
  const Script one = script({}, follow);
  const Script two = script({}, follow);
  const BatchResult result = write({{}, {without_value, one, increment("third"), two}, 1'000'000, true});
  EXPECT_EQ(one->answer + " " + two->answer, "11 13");
  EXPECT_EQ(all_names({}), (std::vector<std::string>{"first", "new 11", "new 13", "second", "third"}));
  EXPECT_EQ(result.used_keys.size(), 5U) << "The cache must learn of opened keys, too.";
}

TEST_P(StoreContract, ATransactionThatOpensTooMuchChangesNothingUnlessItIsLarge) {
  apply({put("a", std::string(3'000, 'a'), 1), put("b", std::string(3'000, 'b'), 1)});
  const Script both = script({"sum"}, [](TransactionView& view) {
    const std::size_t first = view.get(view.open(key("a"))).bytes.size();
    add_at(view, 0, static_cast<std::int64_t>(first + view.get(view.open(key("b"))).bytes.size()));
    view.commit();
    return "";
  });
  EXPECT_EQ(write({{}, {both}, 5'000}).endings.front(), Ending::reads_too_much);
  EXPECT_EQ(bytes("sum"), "(none)");
  both->is_large = true;
  EXPECT_EQ(write({{}, {both}, 5'000}).endings.front(), Ending::done);
  EXPECT_EQ(bytes("sum"), "6000");
}

TEST_P(StoreContract, ATransactionListsKeysWithTheWritesOfItsBatch) {
  std::vector<Mutation> many;
  many.reserve(1'000);
  for (int i = 0; i < 1'000; ++i) many.push_back(put("p/" + std::to_string(1'000 + i), "v", 1));
  apply(many);
  apply({put("p/a", "v", 1), put("p/b", "v", 1), put("q", "v", 1)});
  const Script listing = script({"p/c"}, [](TransactionView& view) {
    add_at(view, 0, 1);
    std::vector<std::string> names;
    for (std::optional<std::string> after = ""; after;) {
      KeyListing page = view.list_keys("p/", *after);
      for (KeyListing::Entry& entry : page.entries) names.push_back(std::move(entry.key));
      after = page.next_after;
    }
    return std::to_string(names.size()) + (names.size() < 2 ? "" : " " + names[names.size() - 2] + " " + names.back());
  });
  write({{remove("p/b", 2)}, {listing}});
  EXPECT_EQ(listing->answer, "1002 p/a p/c");
}

TEST_P(StoreContract, AReadSeesAllPagesAtOneMoment) {
  const StorePages pages(store());
  pages.write(push_numbers("left", 200));
  pages.write(push_numbers("right", 200));
  std::atomic<bool> writing{true};
  const std::jthread mover([&] {
    for (int round = 0; round < 60; ++round)
      pages.write(move_number(round % 3 == 0 ? "left" : "right", round % 3 == 0 ? "right" : "left"));
    writing = false;
  });
  for (bool last = false; !last;) {
    last = !writing;
    const Script sum = sum_of_lists({"left", "right"});
    ASSERT_EQ(pages.read(sum), Ending::done);
    ASSERT_EQ(sum->answer, "400 39800");
  }
  EXPECT_EQ(pages.read(sum_of_lists({"left"}), 2'000), Ending::reads_too_much);
}

TEST_P(StoreContract, TheSweepRemovesThePagesOfEveryHeadThatIsGone) {
  const StorePages pages(store());
  std::vector<Head> heads;
  for (const char* const name : {"put", "deleted", "replaced", "expired", "moved"}) {
    pages.write(push_numbers(name, 300));
    heads.push_back(pages.head_of(name));
  }
  const std::size_t pages_of_one = pages.count_pages(heads.back());
  ASSERT_GT(pages_of_one, 40U);
  apply({put("put", "v", 1'000), remove("deleted", 1'000)});
  const Script rest = script({"replaced", "expired", "moved", "new name"}, [](TransactionView& view) {
    view.put(0, text_value("v"), std::nullopt, TransactionView::Write::replacement);
    view.set_expiry(1, view.now_ms() - 1);
    view.move(2, 3);
    view.commit();
    return "";
  });
  rest->keys.front().with_value = false;
  pages.write(rest);
  pages.sweep_all();
  for (std::size_t i = 0; i < heads.size(); ++i) EXPECT_EQ(pages.count_pages(heads[i]), i == 4 ? pages_of_one : 0) << i;
  const Script sum = sum_of_lists({"new name"});
  EXPECT_EQ(pages.read(sum), Ending::done);
  EXPECT_EQ(sum->answer, "300 44850");
}

TEST_P(StoreContract, ACollectionThatIsMadeAndDeletedInOneBatchLeavesNoPage) {
  const StorePages pages(store());
  std::string head;
  const Script deletion = script({"k"}, [&head](TransactionView& view) {
    head = view.get(0).bytes;
    view.remove(0);
    view.commit();
    return "";
  });
  write(tiny_pages({push_numbers("k", 300), deletion}));
  pages.sweep_all();
  EXPECT_EQ(pages.count_pages(Head::decode(head).value()), 0U);
}

TEST_P(StoreContract, AListOfKeysHasTheHeadsAndNoPages) {
  StorePages(store()).write(push_numbers("k", 50));
  ScanRequest request;
  request.keys_only = true;
  const ScanPage page = scan(request);
  ASSERT_EQ(names(page), std::vector<std::string>{"k"});
  EXPECT_EQ(Head::decode(page.entries.front().record.value.bytes).value().count(), 50U);
}

}  // namespace
}  // namespace armazem::test
