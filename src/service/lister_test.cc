// Pages of a list: full ones although the store's are short, bounded in time, entries and bytes.
#include "service/lister.h"

#include <algorithm>
#include <iterator>
#include <vector>

#include "service/service_fixture.h"

namespace armazem::test {
namespace {

using Names = std::vector<std::string>;

// Looks at two records per scan, however many are asked for, and takes a moment for it.
class SlowStore final : public Store {
 public:
  SlowStore(Store& inner, TestTime& time) : inner_(inner), time_(time) {}
  Task<Result<std::optional<Record>>> get(const Key& key, Deadline deadline) override {
    return inner_.get(key, deadline);
  }
  Task<Result<BatchResult>> write(Batch batch, ApplyGuard guard, Deadline deadline) override {
    return inner_.write(std::move(batch), guard, deadline);
  }
  Task<Result<Snapshot>> get_many(std::span<const DeclaredKey> keys, std::size_t bytes_max, Deadline until) override {
    return inner_.get_many(keys, bytes_max, until);
  }
  Task<Result<Ending>> read(Transaction& transaction, std::size_t bytes_max, Deadline until) override {
    return inner_.read(transaction, bytes_max, until);
  }
  Task<Result<ExpireReport>> expire(ExpireRequest request, Deadline deadline) override {
    return inner_.expire(request, deadline);
  }
  Task<Result<ScanPage>> scan(ScanRequest request, Deadline deadline) override {
    ++scans;
    if (takes.count() > 0) time_.pass(takes);
    ScanRequest all = request;
    all.limit = std::min<std::size_t>(request.limit, 2);
    all.now_ms = 0;  // expired ones are left out here
    Result<ScanPage> page = inner_.scan(std::move(all), deadline).take_ready();  // the memory's are always ready
    std::erase_if(page->entries, [&](const ScanEntry& entry) { return !entry.record.live_at(request.now_ms); });
    return Task<Result<ScanPage>>(std::move(page));
  }
  Task<Result<PurgeReport>> purge(PurgeRequest request, Deadline deadline) override {
    return inner_.purge(request, deadline);
  }
  Task<TierHealth> health(Deadline deadline) override { return inner_.health(deadline); }

  int scans = 0;
  std::chrono::milliseconds takes{0};

 private:
  Store& inner_;
  TestTime& time_;
};

class ListerTest : public ServiceTest {
 protected:
  Result<ListPage> list(ListRequest request) { return executor_.run(lister_.page(std::move(request), soon())); }
  static Names names(const ScanPage& page) {
    Names names;
    for (const ScanEntry& entry : page.entries) names.push_back(entry.key.text());
    return names;
  }

  SlowStore slow_{memory_, time_};
  Lister lister_{slow_, time_};
};

TEST_F(ListerTest, PagesAreFullAlthoughTheStoresAreShort) {
  given({put("a1", "v", 1), put("a2", "v", 1), put("a3", "v", 1), put("a4", "v", 1), put("a5", "v", 1),
         put("b", "v", 1)});
  ListRequest request;
  request.prefix = "a";
  request.entries_max = 3;
  const ListPage first = list(request).value();
  EXPECT_EQ(names(first), (Names{"a1", "a2", "a3"}));
  EXPECT_EQ(first.next_after, "a3");
  request.after = first.next_after;
  const ListPage last = list(request).value();
  EXPECT_EQ(names(last), (Names{"a4", "a5"}));
  EXPECT_EQ(last.next_after, std::nullopt);
}

TEST_F(ListerTest, BytesCountOverTheStoresPages) {
  for (const char* name : {"a", "b", "c", "d", "e", "f"}) given({put(name, std::string(99, 'x'), 1)});
  ListRequest request;
  request.bytes_max = 401;
  EXPECT_EQ(names(list(request).value()), (Names{"a", "b", "c", "d", "e"})) << "ends after the entry that reaches it";
  request.bytes_max = 400;
  EXPECT_EQ(names(list(request).value()), (Names{"a", "b", "c", "d"}));
}

TEST_F(ListerTest, ExpiredKeysAreJudgedByTheWallClock) {
  given({expiring(put("a", "v", 1), 100), expiring(put("b", "v", 1), 101), put("c", "v", 1)});
  time_.set_wall_ms(epoch_ms + 100);
  EXPECT_EQ(names(list({}).value()), (Names{"b", "c"}));
}

TEST_F(ListerTest, AfterItsTimeAPageEndsEvenEmpty) {
  for (int i = 10; i < 30; ++i) given({expiring(put("dead" + std::to_string(i), "v", 1), 2)});
  given({put("live", "v", 1)});
  time_.set_wall_ms(epoch_ms + 1'000);
  time_.hold_still();
  slow_.takes = std::chrono::milliseconds(400);
  ListPage page = list({}).value();
  EXPECT_EQ(slow_.scans, 3);
  EXPECT_TRUE(page.entries.empty());
  ASSERT_TRUE(page.next_after.has_value());
  slow_.takes = std::chrono::milliseconds(0);
  ListRequest rest;
  rest.after = page.next_after;
  page = list(rest).value();
  EXPECT_EQ(names(page), (Names{"live"}));
  EXPECT_EQ(page.next_after, std::nullopt);
}

// ---- Groups

TEST_F(ListerTest, GroupsAppearOnceAndTheirKeysAreSkipped) {
  for (const char* name : {"d/a/1", "d/a/2", "d/a/3", "d/b", "d/c/", "d/c/1", "d/c0", "d/é/x/y", "d/é/z", "e/f"}) {
    given({put(name, "v", 1)});
  }
  ListRequest request;
  request.prefix = "d/";
  request.delimiter = "/";
  const ListPage whole = list(request).value();
  EXPECT_EQ(names(whole), (Names{"d/b", "d/c0"}));
  EXPECT_EQ(whole.prefixes, (Names{"d/a/", "d/c/", "d/é/"}));
  EXPECT_EQ(whole.next_after, std::nullopt);

  for (std::size_t size = 1; size <= 5; ++size) {
    request.entries_max = size;
    request.after.reset();
    Names keys;
    Names prefixes;
    std::size_t pages = 0;
    do {
      const ListPage page = list(request).value();
      EXPECT_LE(page.entries.size() + page.prefixes.size(), size);
      std::ranges::copy(names(page), std::back_inserter(keys));
      std::ranges::copy(page.prefixes, std::back_inserter(prefixes));
      request.after = page.next_after;
      ++pages;
    } while (request.after);
    EXPECT_EQ(keys, names(whole));
    EXPECT_EQ(prefixes, whole.prefixes);
    EXPECT_EQ(pages, (5 + size - 1) / size) << "the last page knows that it is the last";
  }
}

TEST_F(ListerTest, AGroupCostsOneScan) {
  for (int i = 0; i < 300; ++i) given({put("k" + std::to_string(i % 3) + "::" + std::to_string(i), "v", 1)});
  ListRequest request;
  request.delimiter = "::";
  request.prefixes_only = true;
  EXPECT_EQ(list(request)->prefixes, (Names{"k0::", "k1::", "k2::"}));
  EXPECT_EQ(slow_.scans, 4) << "one for each, and one for the end";
}

TEST_F(ListerTest, PrefixesOnlyLookPastEntriesForTheTimeOfAPage) {
  for (int i = 100; i < 130; ++i) given({put("k" + std::to_string(i), "v", 1)});
  given({put("last/1", "v", 1)});
  ListRequest request;
  request.entries_max = 1;
  request.delimiter = "/";
  request.prefixes_only = true;
  time_.hold_still();
  slow_.takes = std::chrono::milliseconds(400);
  const ListPage first = list(request).value();
  EXPECT_TRUE(first.entries.empty() && first.prefixes.empty());
  ASSERT_TRUE(first.next_after.has_value());
  slow_.takes = std::chrono::milliseconds(0);
  request.after = first.next_after;
  EXPECT_EQ(list(request)->prefixes, (Names{"last/"}));
}

TEST_F(ListerTest, AGroupIsListedWhereverAScanEndsAmongItsDeadKeys) {
  for (const char* name : {"a/", "a/1", "a/2", "b/", "b/1", "c/1", "c/2", "c/3", "d/"}) {
    Mutation dead = put(name, "v", 1);
    dead.expires_at_ms = time_.wall_ms() + 1;
    given({std::move(dead)});
  }
  given({put("a/3", "v", 1), put("b/2", "v", 1), put("b/3", "v", 1), put("d/1", "v", 1)});
  time_.hold_still();
  time_.pass(std::chrono::seconds(1));
  for (const int ms : {0, 400, 2000}) {  // one page, or a page for each scan
    slow_.takes = std::chrono::milliseconds(ms);
    ListRequest request;
    request.delimiter = "/";
    Names prefixes;
    do {
      const ListPage page = list(request).value();
      std::ranges::copy(page.prefixes, std::back_inserter(prefixes));
      request.after = page.next_after;
    } while (request.after);
    EXPECT_EQ(prefixes, (Names{"a/", "b/", "d/"})) << ms;
  }
}

TEST_F(ListerTest, ErrorsAreTheStores) {
  store_.fail_next(1, {ErrorCode::unavailable, "away"});
  Lister lister(store_, time_);
  const auto failed = executor_.run(lister.page({}, soon()));
  ASSERT_FALSE(failed.has_value());
  EXPECT_EQ(failed.error().code, ErrorCode::unavailable);
}

Task<void> list_once(Lister& lister, std::vector<Result<ListPage>>& into) {
  ListRequest everything;
  Result<ListPage> page = co_await lister.page(std::move(everything), soon());
  into.push_back(std::move(page));
}

TEST_F(ListerTest, OnlySoManyPagesAreMadeAtOnce) {
  Lister lister(store_, time_, nullptr, {.pages_max = 2});
  std::vector<Result<ListPage>> pages;
  store_.hold();
  TaskScope scope(executor_);
  for (int i = 0; i < 3; ++i) scope.spawn(list_once(lister, pages));
  ASSERT_EQ(pages.size(), 1U);
  EXPECT_EQ(pages[0].error().code, ErrorCode::overloaded);
  store_.release();
  executor_.run_until([&] { return scope.running() == 0; });
  ASSERT_EQ(pages.size(), 3U);
  EXPECT_TRUE(pages[1].has_value() && pages[2].has_value());
  EXPECT_TRUE(executor_.run(lister.page({}, soon())).has_value()) << "places are given back";
}

}  // namespace
}  // namespace armazem::test
