// Tests what reads a chain: the format, the searches, the restore, the verification and the pruning.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "archive/pruner.h"
#include "archive/restore.h"
#include "archive/search.h"
#include "archive/verification.h"
#include "ports/archive_source.h"
#include "support/memory_bucket.h"

namespace armazem::archive {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Pair;

class Chain : public testing::Test {
 protected:
  // The age grows by a second with each object.
  void add(std::uint64_t time_ms, std::uint64_t restore_from = 1) {
    ObjectHead head = successor_of(newest_, time_ms, newest_.age_ms + 1000);
    head.restore_from = restore_from;
    std::string entries;
    ArchiveEntry{0, "key", "value"}.append_to(entries);
    const SealedObject object = seal(head, entries);
    newest_ = object.head;
    bucket_.objects[newest_.number] = object.bytes;
  }
  void add_each(std::initializer_list<std::uint64_t> restore_from) {
    for (const std::uint64_t first : restore_from) add(newest_.time_ms + 1000, first);
  }
  std::uint64_t number_at(std::uint64_t time_ms) {
    return choose_state(bucket_, {.time_ms = time_ms}).value_or(ObjectHead()).number;
  }
  std::string error_of_restore(const RestorePoint& point = {}) {
    const Result<ObjectHead> last = choose_state(bucket_, point);
    if (!last) return last.error().message;
    const Result<void> read = read_state(bucket_, *last, [](const OpenedObject&) { return Result<void>(); });
    return read ? "" : read.error().message;
  }
  std::vector<std::pair<std::uint64_t, std::uint64_t>> spans(bool has_time = true) {
    const Verification found = verify(bucket_, [has_time] { return has_time; }).value();
    std::vector<std::pair<std::uint64_t, std::uint64_t>> numbers;
    numbers.reserve(found.spans.size());
    for (const auto& [first, last] : found.spans) numbers.emplace_back(first.number, last.number);
    return numbers;
  }
  std::vector<std::uint64_t> left_by_pruning(std::chrono::seconds keep) {
    test::MemoryBucket files;
    files.objects.insert(*bucket_.objects.rbegin());
    Outbox outbox(files);
    EXPECT_TRUE(outbox.open() && prune(bucket_, outbox, keep));
    std::vector<std::uint64_t> numbers;
    numbers.reserve(bucket_.objects.size());
    for (const auto& [number, bytes] : bucket_.objects) numbers.push_back(number);
    return numbers;
  }

  test::MemoryBucket bucket_;
  ObjectHead newest_;
};

TEST_F(Chain, EveryChangedOrMissingByteIsDamage) {
  add(1000);
  const std::string whole = bucket_.objects[1];
  EXPECT_EQ(open_object(1, whole).value().entries, "\1\3key\5value");
  for (std::size_t at = 0; at < whole.size(); ++at) {
    std::string changed = whole;
    changed[at] ^= 1;
    for (const std::string& bytes : {changed, whole.substr(0, at), whole + "x"}) {
      const Result<OpenedObject> opened = open_object(1, bytes);
      ASSERT_FALSE(opened) << at;
      EXPECT_EQ(opened.error().message, "object 00000000/0001 is damaged");
    }
  }
  EXPECT_FALSE(open_object(2, whole));
}

TEST_F(Chain, TheNewestNumberIsFoundBeyondHoles) {
  EXPECT_EQ(newest_number(bucket_).value(), 0U);
  for (std::uint64_t number = 5; number < 100'000; number += number < 300 ? 1 : number) {
    bucket_.objects[number] = "";
    ASSERT_EQ(newest_number(bucket_).value(), number);
  }
}

TEST_F(Chain, ATimeGivesTheLastStateThatIsNotLater) {
  add_each({1, 1, 1});
  EXPECT_THAT(error_of_restore({.time_ms = 999}), HasSubstr("begins after"));
  EXPECT_EQ(number_at(1999), 1U);
  EXPECT_EQ(number_at(2000), 2U);
  EXPECT_EQ(number_at(9000), 3U);
}

TEST_F(Chain, AClockThatWasWrongHidesNoTime) {
  constexpr std::uint64_t now = 1'000'000'000;
  for (const std::uint64_t ms : {now, now + 10, 9 * now, now + 30, now + 40, now / 9, now + 60, now + 70}) add(ms);
  EXPECT_EQ(number_at(now + 5), 1U);
  EXPECT_EQ(number_at(now + 25), 2U);
  EXPECT_EQ(number_at(9 * now), 3U);
  EXPECT_EQ(number_at(now + 35), 4U);
  EXPECT_EQ(number_at(now + 99), 8U);
}

TEST_F(Chain, ARestoreNamesItsObstacleAndTheStateBefore) {
  add_each({1, 1, 1, 1, 1});
  const auto names_2 = HasSubstr("00:00:02.000Z: use 'armazem restore --at 00000000/0002'");
  bucket_.objects.erase(3);
  EXPECT_THAT(error_of_restore(), AllOf(HasSubstr("0003 is missing"), names_2));
  EXPECT_THAT(error_of_restore({.time_ms = 3500}), AllOf(HasSubstr("0003 is missing"), names_2));
  EXPECT_EQ(error_of_restore({.time_ms = 2000}), "");
  newest_ = read_head(bucket_, 2).value();
  add(3001);
  EXPECT_THAT(error_of_restore(), HasSubstr("0004 does not continue"));
}

TEST_F(Chain, AGapIsNoState) {
  add_each({0, 2, 2, 0, 0});
  EXPECT_THAT(error_of_restore(), AllOf(HasSubstr("no complete copy"), HasSubstr("--at 00000000/0003")));
  EXPECT_THAT(error_of_restore({.time_ms = 3500}), HasSubstr("no complete copy"));
  EXPECT_EQ(number_at(3000), 3U);
}

TEST_F(Chain, TheVerificationListsWhatARestoreCanRead) {
  add_each({0, 2, 2, 0, 0, 5, 5, 5, 8, 8});
  EXPECT_THAT(spans(), ElementsAre(Pair(2, 3), Pair(6, 10)));
  EXPECT_THAT(spans(false), ElementsAre(Pair(9, 10)));
  bucket_.objects[7].pop_back();
  bucket_.objects[10] = "";
  EXPECT_THAT(spans(), ElementsAre(Pair(2, 3), Pair(6, 6), Pair(9, 9)));
}

TEST_F(Chain, PruningKeepsWhatTheOldestStateNeedsAndAllThatIsForeign) {
  add(0);
  newest_.chain = 7;
  add_each({2, 2, 2, 4, 4, 7, 7});
  bucket_.objects[2] = "a file of the user";
  EXPECT_THAT(left_by_pruning(std::chrono::seconds(4)), ElementsAre(1, 2, 3, 4, 5, 6, 7, 8));
  EXPECT_THAT(left_by_pruning(std::chrono::seconds(3)), ElementsAre(1, 2, 4, 5, 6, 7, 8));
  EXPECT_THAT(left_by_pruning(std::chrono::seconds(0)), ElementsAre(1, 2, 7, 8));
}

}  // namespace
}  // namespace armazem::archive
