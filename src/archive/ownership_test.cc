#include "archive/ownership.h"

#include <gtest/gtest.h>

namespace armazem::archive {
namespace {

using namespace std::chrono_literals;
using State = Ownership::State;

class Newcomer : public testing::Test {
 protected:
  Newcomer() { look(1, 0s); }

  State look(int times, std::chrono::seconds pause = 1s) {
    for (int i = 0; i < times; ++i) {
      now_ += pause;
      ownership_.observe(seen_, now_);
      ownership_.note_claim(now_);
    }
    return ownership_.state();
  }

  MonotonicTime now_;
  Ownership ownership_{now_ + 5s};
  Ownership::Observation seen_{7, false, ""};
};

TEST_F(Newcomer, WinsAfterTenSecondsOfSilence) {
  EXPECT_EQ(look(9), State::listening);
  EXPECT_EQ(look(1), State::won);
}

TEST_F(Newcomer, WaitsForAStopAndThenStepsBackForGood) {
  seen_.answer = "1";
  EXPECT_EQ(look(5), State::listening);
  seen_.answer = "2";
  EXPECT_EQ(look(1), State::refused);
  EXPECT_EQ(look(60), State::refused);
}

TEST_F(Newcomer, WinsSoonAfterAStop) {
  look(8);
  seen_ = {8, true, "1"};
  EXPECT_EQ(look(3), State::listening);
  EXPECT_EQ(look(1), State::won);
}

TEST_F(Newcomer, LosesToAnOwnerThatRestarts) {
  look(8);
  seen_ = {8, true, ""};
  look(2);
  seen_ = {9, false, ""};
  EXPECT_EQ(look(1), State::refused);
}

TEST_F(Newcomer, DoesNotTakeAnOutageForSilence) {
  EXPECT_EQ(look(6, 60s), State::listening);
  ownership_.note_failure();
  EXPECT_EQ(look(10), State::listening);
  EXPECT_EQ(look(1), State::won);
}

TEST(DataDirectory, OwnsOnlyItsOwnHistory) {
  constexpr Identity original{.site = 1};
  constexpr Identity copy{.site = 2};
  ObjectHead end;
  end.number = 7;
  end.site = original.site;
  ObjectHead own = end;
  EXPECT_EQ(standing_of(end, own, true, original), Standing::owner);
  EXPECT_EQ(standing_of(end, own, true, copy), Standing::must_claim);
  EXPECT_EQ(standing_of(end, own, false, original), Standing::replaced);
  end.occasion = Occasion::stop;
  EXPECT_EQ(standing_of(end, own, true, copy), Standing::owner);
  ++own.number;
  ++own.writer;
  EXPECT_EQ(standing_of(end, own, false, copy), Standing::branched);
  EXPECT_EQ(standing_of(end, own, false, original), Standing::owner);
  ++own.chain;
  EXPECT_EQ(standing_of(end, own, false, original), Standing::other_store);
}

TEST(DataDirectory, ContinuesAnArchiveThatEndsEarly) {
  ObjectHead end;
  end.number = 7;
  end.time_ms = end.inherited_ms = 1000;
  ObjectHead own = end;
  own.number = 20;
  own.address = 1;
  Identity identity{.site = 2};
  const auto standing = [&] { return standing_of(end, own, false, identity); };
  EXPECT_EQ(standing(), Standing::owner) << "it ends before the upgrade";
  ++end.time_ms;
  EXPECT_EQ(standing(), Standing::branched) << "0.4.0 has gone on";
  end.site = end.address = 1;
  EXPECT_EQ(standing(), Standing::must_claim) << "its mount was late";
  ++end.writer;
  EXPECT_EQ(standing(), Standing::branched) << "a successor has written it";
  --end.time_ms;
  EXPECT_EQ(standing(), Standing::must_claim) << "it ends before the takeover";
  ++own.address;
  EXPECT_EQ(standing(), Standing::branched) << "the directory has used another archive";
  identity.is_confirmed = true;
  EXPECT_EQ(standing(), Standing::must_claim);
  end.number = own.number;
  EXPECT_EQ(standing(), Standing::replaced);
}

}  // namespace
}  // namespace armazem::archive
