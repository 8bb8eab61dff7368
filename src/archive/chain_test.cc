// Tests what reads a chain: the format, the searches, the restore, the verification and the pruning.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "archive/claim.h"
#include "archive/pruner.h"
#include "archive/restore.h"
#include "archive/search.h"
#include "archive/takeover.h"
#include "archive/verification.h"
#include "ports/archive_source.h"
#include "support/memory_bucket.h"
#include "support/test_time.h"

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
  std::vector<std::uint64_t> left_by_pruning(std::chrono::seconds keep, std::uint64_t lost = 0) {
    test::MemoryBucket files;
    files.objects.insert(*bucket_.objects.rbegin());
    Outbox outbox(files);
    EXPECT_TRUE(outbox.open());
    outbox.note_lost(lost);
    bucket_.objects.erase(lost);
    EXPECT_TRUE(prune(bucket_, outbox, {keep, newest_.age_ms}));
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
  EXPECT_THAT(spans(false), ElementsAre(Pair(2, 3), Pair(6, 10)));
  bucket_.objects[7].pop_back();
  bucket_.objects[10] = "";
  EXPECT_THAT(spans(), ElementsAre(Pair(2, 3), Pair(6, 6), Pair(9, 9)));
}

TEST_F(Chain, TheVerificationNamesEveryHoleWithoutTimeToRead) {
  for (std::uint64_t number = 1; number <= 3000; ++number) add(1000 * number, (number - 1) / 100 * 100 + 1);
  bucket_.objects.erase(bucket_.objects.find(450), bucket_.objects.find(1250));
  for (std::uint64_t number = 1400; number < 2900; number += 100) bucket_.objects.erase(number);
  const Verification found = verify(bucket_, [] { return false; }).value();
  ASSERT_EQ(found.damage.size(), 16U);
  EXPECT_EQ(found.damage.front(), "objects 00000000/0450 to 00000000/1249 are missing");
  EXPECT_EQ(found.spans.at(1).first.number, 1301U);
  EXPECT_TRUE(found.has_newest_state());
}

TEST_F(Chain, TheVerificationMissesABeginningThatTheRetentionNeeds) {
  newest_.keep_ms = 86'400'000;
  add_each({1, 1, 1, 4, 4});
  bucket_.objects.erase(1);
  EXPECT_THAT(verify(bucket_, [] { return true; }).value().damage, ElementsAre(HasSubstr("before 00000000/0002")));
}

TEST_F(Chain, AWrongNoteHidesNoObject) {
  add_each({1, 1, 1});
  for (const std::uint64_t noted : {2U, 3U, 4U, 99U}) {
    ASSERT_TRUE(note_oldest_number(bucket_, noted));
    EXPECT_EQ(oldest_number(bucket_).value(), 1U);
  }
}

TEST_F(Chain, TheFirstHeadIsFoundAfterManyDamagedOnes) {
  for (std::uint64_t number = 1; number <= 100; ++number) add(number);
  for (std::uint64_t number = 1; number < 100; ++number) {
    bucket_.objects[number] = "";
    ASSERT_EQ(first_head(bucket_, 1, 100).value().value().number, number + 1);
  }
}

TEST_F(Chain, ATakeoverKeepsAllHistoryIfNoRetentionIsRecorded) {
  add(1000);
  newest_.age_ms += 30 * 86'400'000ULL;
  add(2000);
  test::TestTime time;
  time.hold_still();
  const auto pause = [&] {
    time.pass(std::chrono::seconds(1));
    return Result<void>();
  };
  const Options options;
  Takeover takeover(bucket_, options, time);
  test::MemoryBucket files;
  ASSERT_TRUE(takeover.restore({[](const auto&, const auto&) { return Result<void>(); }, pause}, 1));
  ASSERT_TRUE(takeover.finish(files, 0, {}));
  EXPECT_GE(read_head(bucket_, 3).value().keep_ms, 30 * 86'400'000ULL);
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

TEST_F(Chain, PruningKeepsTheLastCopyBeforeAHole) {
  add_each({1, 1, 3, 3, 3, 5, 5});
  EXPECT_THAT(left_by_pruning(std::chrono::seconds(0), 6), ElementsAre(3, 4, 5, 7));
}

TEST_F(Chain, PruningGoesOnWithoutTheNewestObject) {
  add_each({1, 1, 3, 3, 5});
  EXPECT_THAT(left_by_pruning(std::chrono::seconds(0), 5), ElementsAre(3, 4));
}

TEST_F(Chain, AnOwnerAlsoAnswersTheSecondClaimOfAServer) {
  add(1000);
  test::TestTime time;
  time.hold_still();
  ClaimAnswerer owner(bucket_);
  for (int claims = 0; claims < 2; ++claims) {
    Claim claim(bucket_, time, newest_, 7, Claim::By::candidate);
    EXPECT_EQ(claim.step(), Ownership::State::listening);
    ASSERT_TRUE(owner.step([] { return ClaimAnswerer::Role::owner; }));
    time.pass(Claim::step_interval);
    EXPECT_TRUE(is_refusal(claim.step().error()));
  }
}

}  // namespace
}  // namespace armazem::archive
