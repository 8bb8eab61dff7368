#include "core/sweep.h"

#include <gtest/gtest.h>

#include "core/key.h"
#include "core/stamps.h"

namespace armazem {
namespace {

constexpr std::uint64_t written_ms = 1'000;
constexpr std::uint64_t expiry_ms = 5'000;
constexpr std::uint64_t minute_later_ms = written_ms + 60'000;

Record expiring_record(OpId op = OpId(1)) {
  Record record{{"value", "text/plain", ValueForm::text}, false, Version::make(Tick::from_ms(written_ms), op), {}, {}};
  record.expires_at_ms = expiry_ms;
  record.history.push({record.version, Effect::created});
  return record;
}

TEST(Sweep, AnExpiredValueBecomesATombstoneWithItsVersionAndHistory) {
  Record record = expiring_record();
  ASSERT_EQ(place_of("k", record), place_in(Lane::expiry, expiry_ms));
  const Swept swept = sweep("k", record, place_in(Lane::expiry, expiry_ms), {expiry_ms, expiry_ms});
  EXPECT_EQ(swept.action, Swept::Action::release);
  EXPECT_EQ(swept.announced_at_ms, expiry_ms);
  EXPECT_EQ(swept.place, place_in(Lane::retention, written_ms));
  EXPECT_TRUE(record.tombstone && record.check());
  EXPECT_EQ(record.history, expiring_record().history);
}

TEST(Sweep, AClockThatIsNotTrustedAnnouncesOnceAndDestroysNothing) {
  Record record = expiring_record();
  const Swept early = sweep("k", record, place_in(Lane::expiry, expiry_ms), {expiry_ms, expiry_ms - 1});
  EXPECT_EQ(early.action, Swept::Action::keep);
  EXPECT_EQ(early.announced_at_ms, expiry_ms);
  EXPECT_EQ(early.place, place_in(Lane::release, expiry_ms));
  EXPECT_EQ(record, expiring_record());
  EXPECT_LT(due_in(Lane::release, {expiry_ms, expiry_ms - 1}).last, early.place);

  const Swept later = sweep("k", record, place_in(Lane::release, expiry_ms), {expiry_ms, expiry_ms});
  EXPECT_EQ(later.action, Swept::Action::release);
  EXPECT_EQ(later.announced_at_ms, std::nullopt);
}

TEST(Sweep, AnOutdatedPlaceDestroysNothing) {
  for (const Lane lane : {Lane::expiry, Lane::release}) {
    Record record = expiring_record();
    const Swept swept = sweep("k", record, place_in(lane, expiry_ms - 1), {expiry_ms, expiry_ms});
    EXPECT_EQ(swept.announced_at_ms, std::nullopt);
    EXPECT_EQ(swept.place, std::nullopt);
    EXPECT_EQ(record, expiring_record());
  }
}

TEST(Sweep, AValueOfAnEarlierProgramMovesToItsLane) {
  Record record = expiring_record();
  const Swept swept = sweep("k", record, place_in(Lane::retention, expiry_ms), {written_ms, written_ms});
  EXPECT_EQ(swept.action, Swept::Action::keep);
  EXPECT_EQ(swept.place, place_in(Lane::expiry, expiry_ms));
}

TEST(Sweep, AnAnonymousKeyGoesAfterAMinuteUnlessThereIsAQueue) {
  const auto swept_at = [](SweepTime time) {
    Record record = expiring_record(stamps::op_for(std::nullopt, true));
    return sweep("k", record, place_in(Lane::expiry, expiry_ms), time);
  };
  EXPECT_EQ(swept_at({minute_later_ms, minute_later_ms - 1, false}).place, place_in(Lane::release, minute_later_ms));
  EXPECT_EQ(swept_at({minute_later_ms, minute_later_ms, false}).action, Swept::Action::remove);
  EXPECT_EQ(swept_at({minute_later_ms, minute_later_ms, true}).place, place_in(Lane::retention, written_ms));
}

TEST(Sweep, AnAnonymousDeleteStaysForTheRetention) {
  Record record{{}, true, Version::make(Tick::from_ms(written_ms), stamps::op_for(std::nullopt, true)), {}, {}};
  record.history.push({record.version, Effect::deleted});
  const std::uint64_t place = place_in(Lane::release, minute_later_ms);
  const Swept swept = sweep("k", record, place, {minute_later_ms, minute_later_ms, false});
  EXPECT_EQ(swept.action, Swept::Action::keep);
  EXPECT_EQ(swept.place, place_in(Lane::retention, written_ms));
}

TEST(Sweep, AnInternalKeyGoesWithoutAnEvent) {
  const std::string name = Key::internal("receipt").text();
  Record record = expiring_record();
  ASSERT_EQ(place_of(name, record), place_in(Lane::release, expiry_ms));
  const Swept swept = sweep(name, record, place_in(Lane::release, expiry_ms), {expiry_ms, expiry_ms});
  EXPECT_EQ(swept.action, Swept::Action::remove);
  EXPECT_EQ(swept.announced_at_ms, std::nullopt);
}

TEST(Sweep, NoTimeReachesIntoTheNextLane) { EXPECT_LT(place_in(Lane::expiry, UINT64_MAX), place_in(Lane::release, 0)); }

}  // namespace
}  // namespace armazem
