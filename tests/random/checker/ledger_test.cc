// A good ledger, and each way to spoil it.
#include <gtest/gtest.h>

#include "checker/ledger_json.h"

namespace armazem::checker {
namespace {

Version stamped_at(std::uint64_t ms) { return Version::make(Tick::from_ms(ms), OpId(0)); }

class LedgerTest : public testing::Test {
 protected:
  // The rules that the ledger breaks after `change`.
  template <class Change>
  static std::string broken_by(Change change) {
    Ledger ledger = parse_ledger(R"({
      "snapshots": [[0, 0], [-5, 5]],
      "counters": [{"final_value": 3, "adds": [
        {"invoked_us": 0, "returned_us": 1, "outcome": "ok", "sum": 1},
        {"invoked_us": 2, "returned_us": 3, "outcome": "ok", "sum": 3},
        {"invoked_us": 0, "returned_us": 1, "outcome": "unknown", "sum": null},
        {"invoked_us": 0, "returned_us": 1, "outcome": "failed", "sum": null}]}],
      "locks": [{"holds": [
        {"invoked_us": 0, "returned_us": 1, "token": "00000000-0001-7000-8000-000000000000", "released": null},
        {"invoked_us": 2, "returned_us": 3, "token": "00000000-0003-7000-8000-000000000000", "released": null}]}],
      "pairs": [{"winners": 1, "final_keys": 1}, {"winners": 0, "final_keys": 1}],
      "edited_keys": [{"final_number": 2, "puts": [
        {"number": 1, "outcome": "accepted", "answered": "00000000-0001-7000-8000-000000000000", "applied": null},
        {"number": 2, "outcome": "accepted", "answered": "00000000-0002-7000-8000-000000000000",
         "applied": "00000000-0004-7000-8000-000000000000"},
        {"number": 3, "outcome": "unknown", "answered": null, "applied": null},
        {"number": 4, "outcome": "failed", "answered": null, "applied": null}]}]})")
                        .value();
    change(ledger);
    std::string rules;
    for (const Breach& breach : check_ledger(ledger)) rules += breach.rule;
    return rules;
  }
};

TEST_F(LedgerTest, AGoodOnePasses) {
  EXPECT_EQ(broken_by([](Ledger&) {}), "");
  EXPECT_EQ(broken_by([](Ledger& all) { all.locks[0].holds[0].released = stamped_at(2); }), "");
  EXPECT_EQ(broken_by([](Ledger& all) { all.edited_keys[0].final_number = 3; }), "");
}

TEST_F(LedgerTest, HalfOfATransfer) {
  EXPECT_EQ(broken_by([](Ledger& all) { all.snapshots[1][1] = 0; }), "total");
}

TEST_F(LedgerTest, LostDoubledAndReorderedAdds) {
  for (const std::int64_t final_value : {1, 2, 4}) {
    EXPECT_EQ(broken_by([=](Ledger& all) { all.counters[0].final_value = final_value; }), "counter");
  }
  EXPECT_EQ(broken_by([](Ledger& all) { all.counters[0].adds[1].sum = 1; }), "counter");
  EXPECT_EQ(broken_by([](Ledger& all) { all.counters[0].adds[0].span = {4, 5}; }), "counter");
}

TEST_F(LedgerTest, TwoHoldersAndTokensThatGoBack) {
  EXPECT_EQ(broken_by([](Ledger& all) { all.locks[0].holds[1].token = stamped_at(1); }), "lock");
  EXPECT_EQ(broken_by([](Ledger& all) { all.locks[0].holds[0].released = stamped_at(4); }), "lock");
  EXPECT_EQ(broken_by([](Ledger& all) { all.locks[0].holds[0].token = stamped_at(4); }), "lock");
}

TEST_F(LedgerTest, TwoWinnersAndALostOne) {
  EXPECT_EQ(broken_by([](Ledger& all) { all.pairs[0].final_keys = 2; }), "pair");
  EXPECT_EQ(broken_by([](Ledger& all) { all.pairs[0].final_keys = 0; }), "pair");
  EXPECT_EQ(broken_by([](Ledger& all) { all.pairs[0].winners = 2; }), "pair");
}

TEST_F(LedgerTest, AWriteThatNoLaterOneReplaced) {
  for (const std::int64_t number : {0, 4, 5}) {
    EXPECT_EQ(broken_by([=](Ledger& all) { all.edited_keys[0].final_number = number; }), "undone-write");
  }
  EXPECT_EQ(broken_by([](Ledger& all) { all.edited_keys[0].puts[0].answered = stamped_at(5); }), "undone-write");
}

TEST_F(LedgerTest, OtherTextIsRefused) {
  for (const char* const text : {"", "[]", R"({"snapshots": []})"}) EXPECT_FALSE(parse_ledger(text).has_value());
}

}  // namespace
}  // namespace armazem::checker
