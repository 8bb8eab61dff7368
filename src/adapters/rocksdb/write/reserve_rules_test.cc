#include "adapters/rocksdb/write/reserve_rules.h"

#include <gtest/gtest.h>

#include <initializer_list>

namespace armazem::rocks {
namespace {

using Admission = ReserveRules::Admission;
using Kind = Footprint::Kind;
using Pop = ReserveClaim::Pop;
using Sender = ReserveClaim::Sender;
using namespace std::chrono_literals;

struct KeyChange {
  std::optional<ValueOutline> before;
  std::optional<ValueOutline> after;
};

constexpr KeyChange members(Shape shape, std::uint64_t before, std::uint64_t after) {
  const auto outline = [shape](std::uint64_t count) {
    return count == 0 ? std::nullopt : std::optional(ValueOutline{shape, count});
  };
  return {outline(before), outline(after)};
}

constexpr KeyChange pop = members(Shape::list, 9, 8);
constexpr KeyChange push = members(Shape::list, 8, 9);
constexpr KeyChange event = members(Shape::stream, 1, 2);
constexpr KeyChange new_hash = members(Shape::hash, 0, 1);
constexpr KeyChange expiring_string{std::nullopt, ValueOutline{.expires = true}};

Footprint footprint(std::initializer_list<KeyChange> changes, std::uint64_t added = 100, std::uint64_t removed = 0) {
  Footprint made;
  for (const KeyChange& change : changes) made.add_key(change.before, change.after);
  made.add_bytes(removed, added);
  return made;
}

TEST(Footprint, ProducersPush) {
  EXPECT_EQ(footprint({push}).kind(), Kind::push);
  EXPECT_EQ(footprint({event}).kind(), Kind::push);
  EXPECT_EQ(footprint({{std::nullopt, ValueOutline()}}).kind(), Kind::push);
  EXPECT_EQ(footprint({new_hash, members(Shape::sorted_set, 1, 2), event}).kind(), Kind::push) << "a delayed job";
}

TEST(Footprint, WorkersDoNot) {
  EXPECT_EQ(footprint({pop, push, expiring_string, event}).kind(), Kind::removal);
  EXPECT_EQ(footprint({members(Shape::list, 1, 0), push}).kind(), Kind::removal);
  EXPECT_EQ(footprint({new_hash, members(Shape::sorted_set, 0, 1)}, 5'000).kind(), Kind::bookkeeping);
  EXPECT_EQ(footprint({members(Shape::hash, 5, 6), event}).kind(), Kind::bookkeeping);
  EXPECT_EQ(footprint({{std::nullopt, ValueOutline{.is_edit = true}}}).kind(), Kind::bookkeeping);
  EXPECT_EQ(footprint({expiring_string}).kind(), Kind::bookkeeping);
}

TEST(ReserveRules, APopIsNoTakingIfItKeepsTrackOfItsJob) {
  const auto is_taking = [](std::initializer_list<KeyChange> changes, Pop how = Pop::single) {
    return ReserveRules::is_taking(footprint(changes), {.pop = how});
  };
  EXPECT_TRUE(is_taking({pop}));
  EXPECT_TRUE(is_taking({pop, expiring_string, members(Shape::set, 0, 1)}));
  EXPECT_FALSE(is_taking({pop}, Pop::none));
  EXPECT_FALSE(is_taking({pop, push}));
  EXPECT_FALSE(is_taking({members(Shape::sorted_set, 1, 0), members(Shape::hash, 1, 0)}));
  EXPECT_TRUE(is_taking({pop, push}, Pop::in_pipeline));
}

// With this reserve, the shares end at 1,000, 4,000 and 8,000 bytes, and the first room of the overdraft has 6,000.
class FullDisk : public testing::Test {
 protected:
  Admission write(const Footprint& one, ReserveClaim claim = {Sender::connection}) {
    const Admission admission = rules_.judge(one, claim, writable_bytes_, now_);
    if (admission != Admission::refused) rules_.charge(one, admission);
    return admission;
  }
  int count_admitted(const Footprint& one, Sender sender = Sender::connection) {
    int count = 0;
    while (count < 1'000 && write(one, {sender}) != Admission::refused) ++count;
    return count;
  }
  bool takes(std::uint64_t bytes = 0) {
    return write(footprint({pop}, 0, bytes), {.sender = Sender::connection, .pop = Pop::single}) == Admission::admitted;
  }

  ReserveRules rules_{32'000};
  std::uint64_t writable_bytes_ = 32'000;
  MonotonicTime now_{1h};
};

TEST_F(FullDisk, EachKindLeavesRoomForTheNext) {
  EXPECT_EQ(count_admitted(footprint({push}, 1)), 0);
  EXPECT_EQ(count_admitted(footprint({expiring_string}, 1'000)), 1);
  EXPECT_EQ(count_admitted(footprint({new_hash}, 1'000)), 3);
  EXPECT_EQ(count_admitted(footprint({new_hash}, 1'000), Sender::new_connection), 1);
  EXPECT_EQ(count_admitted(footprint({pop, push}, 1'000)), 3);
  EXPECT_EQ(count_admitted(footprint({pop}, 0, 6)), 1'000);
  EXPECT_EQ(count_admitted(footprint({new_hash}, 1'000)), 2);
  rules_.reset();
  EXPECT_EQ(count_admitted(footprint({new_hash}, 1'000)), 4);
}

constexpr KeyChange overwrite{ValueOutline(), ValueOutline()};
constexpr KeyChange heartbeat = members(Shape::hash, 5, 5);

TEST_F(FullDisk, OldVersionsAreFreeUpToAnEighthOfTheReserve) {
  rules_.note_disk(30'000, 4'000);
  EXPECT_EQ(write(footprint({overwrite}, 100, 100)), Admission::admitted);
  EXPECT_EQ(write(footprint({overwrite}, 100, 100)), Admission::overdrawn);
  EXPECT_EQ(write(footprint({overwrite}, 100, 100), {Sender::other}), Admission::refused);
  EXPECT_EQ(write(footprint({heartbeat}, 100, 100)), Admission::admitted);
  rules_.note_disk(30'000, 1'000);
  EXPECT_EQ(write(footprint({overwrite}, 100, 100)), Admission::admitted);
}

TEST_F(FullDisk, LargeRewritesLeaveRoomForSmallOnesAndForJobs) {
  EXPECT_TRUE(takes());
  rules_.note_disk(30'000, 4'001);
  EXPECT_EQ(count_admitted(footprint({heartbeat}, 1'000, 1'000)), 2 + 5);
  EXPECT_NE(write(footprint({heartbeat}, 1, 1)), Admission::refused);
  EXPECT_EQ(write(footprint({push}, 500, 1)), Admission::overdrawn);
}

TEST_F(FullDisk, DeletedBytesPayForNothingWhileTheyKeepTheirSpace) {
  EXPECT_TRUE(takes());
  rules_.note_disk(30'000, 4'001);
  for (int turn = 0; turn < 6; ++turn) {
    EXPECT_EQ(write(footprint({{ValueOutline(), std::nullopt}}, 0, 1'000)), Admission::admitted);
    EXPECT_EQ(write(footprint({{std::nullopt, ValueOutline()}}, 1'000)), Admission::overdrawn);
  }
  EXPECT_EQ(write(footprint({{ValueOutline(), std::nullopt}}, 0, 1'000)), Admission::admitted);
  EXPECT_EQ(write(footprint({{std::nullopt, ValueOutline()}}, 1'000)), Admission::refused);
}

TEST_F(FullDisk, OldVersionsStopRemovalsThatRewritePagesButNoDeleteAndNoNewScript) {
  rules_.note_disk(30'000, 4'001);
  EXPECT_EQ(count_admitted(footprint({members(Shape::hash, 5, 4)}, 900, 1'000)), 4 + 5);
  rules_.note_disk(30'000, 30'000);
  EXPECT_EQ(count_admitted(footprint({members(Shape::hash, 5, 0)}, 0, 1'000)), 1'000);
  EXPECT_EQ(write(footprint({}), {Sender::other}), Admission::admitted);
}

TEST_F(FullDisk, APopOpensTheOverdraftForFiveMinutes) {
  EXPECT_EQ(write(footprint({push})), Admission::refused);
  EXPECT_TRUE(takes());
  now_ += 299s;
  EXPECT_EQ(write(footprint({push})), Admission::overdrawn);
  EXPECT_EQ(write(footprint({push}), {Sender::other}), Admission::refused);
  now_ += 1s;
  EXPECT_EQ(write(footprint({push})), Admission::refused);
}

TEST_F(FullDisk, TakingsPauseBeforeAdditionsAreRefusedAndEachRoomIsHalfOfTheRest) {
  EXPECT_TRUE(takes());
  EXPECT_EQ(count_admitted(footprint({push}, 1'000)), 6);
  for (const std::uint64_t room : {5'000U, 2'500U, 1'250U}) {
    EXPECT_TRUE(takes());
    EXPECT_EQ(count_admitted(footprint({push}, room / 5)), 5);
    now_ += 4s;
    EXPECT_FALSE(takes());
    now_ += 1s;
  }
  EXPECT_TRUE(rules_.is_used_up());
  EXPECT_FALSE(takes());
  rules_.charge(-1'000);
  EXPECT_TRUE(takes());
}

TEST_F(FullDisk, ProducersPauseNothingWhileThreeQuartersOfAFullRoomAreLeft) {
  for (; takes(); now_ += 1s) ASSERT_EQ(write(footprint({push}, 20)), Admission::overdrawn);
  EXPECT_NEAR(static_cast<double>(rules_.sums.overdraft), 7'000, 200);
  EXPECT_NEAR(count_admitted(footprint({push}, 10)), 450, 10);
}

TEST_F(FullDisk, NorWhileTheRoomLastsFiveMinutesAtTheirPace) {
  for (int burst = 0; burst < 2; ++burst, now_ += 5s) {
    EXPECT_TRUE(takes());
    EXPECT_GT(count_admitted(footprint({push}, 1'000)), 0);
  }
  for (int second = 0; second < 60; ++second, now_ += 1s) {
    ASSERT_TRUE(takes());
    ASSERT_EQ(write(footprint({push}, 7)), Admission::overdrawn);
  }
  EXPECT_EQ(write(footprint({push}, 50)), Admission::overdrawn);
  EXPECT_FALSE(takes());
}

TEST_F(FullDisk, WorkersThatKeepUpAreNotPaused) {
  for (int job = 0; job < 1'000; ++job, now_ += 100ms) {
    ASSERT_TRUE(takes(500));
    ASSERT_EQ(write(footprint({push}, 500)), Admission::overdrawn);
  }
}

TEST_F(FullDisk, AJobReturnsAfterAnyTimeWhileItsConnectionIsOpen) {
  EXPECT_TRUE(takes());
  now_ += 1h;
  EXPECT_EQ(write(footprint({push}), {Sender::connection, 100}), Admission::overdrawn);
}

TEST_F(FullDisk, AWriteThatCanNeverFitPausesNothing) {
  for (int burst = 0; burst < 2; ++burst, now_ += 5s) {
    EXPECT_TRUE(takes());
    EXPECT_GT(count_admitted(footprint({push}, 1'000)), 0);
  }
  EXPECT_EQ(write(footprint({push}, 7'000)), Admission::refused);
  EXPECT_TRUE(takes());
}

TEST_F(FullDisk, WorkersGetTheirChanceBesideProducersOfAnySpeed) {
  for (int i = 0; i < 1'000; ++i) EXPECT_EQ(write(footprint({push})), Admission::refused);
  EXPECT_TRUE(takes());
}

TEST_F(FullDisk, WithLittleSpaceTheRoomsTogetherTakeAboutHalfOfIt) {
  writable_bytes_ = 3'000;
  for (; takes(); now_ += 5s) ASSERT_GT(count_admitted(footprint({push}, 50)), 0);
  EXPECT_NEAR(static_cast<double>(rules_.sums.overdraft), 1'500, 100);
}

TEST_F(FullDisk, TheRoomGrowsByTheJobsThatAreOutUpToHalfOfTheReserve) {
  EXPECT_TRUE(takes());
  EXPECT_EQ(write(footprint({push}, 7'001), {Sender::connection, 1'000}), Admission::refused);
  EXPECT_EQ(write(footprint({push}, 7'000), {Sender::connection, 1'000}), Admission::overdrawn);
  EXPECT_EQ(write(footprint({push}, 9'001), {Sender::connection, 30'000}), Admission::refused);
  EXPECT_EQ(write(footprint({push}, 9'000), {Sender::connection, 30'000}), Admission::overdrawn);
}

TEST_F(FullDisk, ABlockingPopOfASortedSetGoesOnWhileItsShareHasRoom) {
  const auto waits_for_member = [this] {
    return write(footprint({members(Shape::sorted_set, 1, 0)}, 0),
                 {.sender = Sender::connection, .pop = Pop::blocking});
  };
  EXPECT_TRUE(takes());
  EXPECT_EQ(count_admitted(footprint({push}, 1'000)), 6);
  EXPECT_TRUE(takes());
  EXPECT_EQ(count_admitted(footprint({push}, 1'000)), 5);
  EXPECT_EQ(waits_for_member(), Admission::admitted);
  EXPECT_EQ(write(footprint({new_hash}, 1'001)), Admission::admitted);
  EXPECT_EQ(waits_for_member(), Admission::refused);
}

}  // namespace
}  // namespace armazem::rocks
