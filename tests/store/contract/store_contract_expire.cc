// The contract of Store::expire. Not every store's clock can be set, so times are relative to it.
#include "contract/store_contract.h"
#include "support/scripted_transaction.h"

namespace armazem::test {
namespace {

Mutation ending_at(const std::string& name, std::uint64_t expires_at_ms, std::uint64_t ms = 1) {
  Mutation mutation = put(name, "v", ms);
  mutation.expires_at_ms = expires_at_ms;
  return mutation;
}

TEST_P(StoreContract, ExpireReleasesTheValueAndKeepsTheProof) {
  const std::uint64_t now_ms = store_time_ms();
  apply({ending_at("over", now_ms - 1), ending_at("later", now_ms + 3'600'000), put("for ever", "v", 1)});
  EXPECT_EQ(expire({}).announced, 1U);
  EXPECT_TRUE(get("over").value().tombstone);
  EXPECT_EQ(bytes("later"), "v");
  EXPECT_EQ(bytes("for ever"), "v");
  EXPECT_TRUE(apply_one(put("over", "v", 1)).replayed);
  EXPECT_EQ(expire({}).announced, 0U);
}

TEST_P(StoreContract, ExpireLeavesWhatWasWrittenAgain) {
  const std::uint64_t now_ms = store_time_ms();
  apply({ending_at("a", now_ms - 1), ending_at("b", now_ms - 1)});
  apply({put("a", "v", 2), ending_at("b", now_ms + 3'600'000, 2)});
  EXPECT_EQ(expire({}).announced, 0U);
  EXPECT_EQ(bytes("a") + bytes("b"), "vv");
}

TEST_P(StoreContract, ExpireDestroysOnlyByTheTrustedTime) {
  const std::uint64_t ended_ms = store_time_ms() - 1'000;
  apply_one(ending_at("k", ended_ms));
  const ExpireReport doubted = expire({ended_ms - 1});
  EXPECT_EQ(doubted.announced, 1U);
  EXPECT_EQ(doubted.trusted_ms, ended_ms - 1);
  EXPECT_EQ(bytes("k"), "v");
  EXPECT_EQ(expire({ended_ms}).announced, 0U);
  EXPECT_EQ(bytes("k"), "(none)");
}

TEST_P(StoreContract, AfterAStartTheNotedTimeIsTrustedAndNotTheClock) {
  const std::uint64_t noted_ms = store_time_ms() - 3'600'000;
  expire({noted_ms});
  apply_one(ending_at("k", noted_ms + 1));
  EXPECT_EQ(expire({}).trusted_ms, noted_ms);
  EXPECT_EQ(bytes("k"), "v");
}

TEST_P(StoreContract, ExpireGoesInStepsAndFindsWhatCameInBehindThem) {
  const std::uint64_t now_ms = store_time_ms();
  std::vector<Mutation> batch;
  for (std::uint64_t i = 1; i <= 25; ++i) batch.push_back(ending_at("k" + std::to_string(i), now_ms - i));
  apply(batch);
  const ExpireReport first = expire({std::nullopt, 10});
  EXPECT_EQ(first.announced, 10U);
  EXPECT_TRUE(first.more);
  apply_one(ending_at("earlier", now_ms - 100));
  EXPECT_EQ(expire({std::nullopt, 10}).announced, 10U);
  const ExpireReport last = expire({std::nullopt, 10});
  EXPECT_EQ(last.announced, 6U);
  EXPECT_FALSE(last.more);
}

TEST_P(StoreContract, ExpireRemovesInternalKeysAndAnonymousValuesButNoDeletes) {
  time_.set_wall_ms(epoch_ms + 120'000);
  const Script short_lived = script({"anonymous", "replaced below"}, [](TransactionView& view) {
    view.put(0, text_value("v"), view.now_ms() - 1, TransactionView::Write::replacement);
    view.put(1, text_value("v"), view.now_ms() - 1, TransactionView::Write::replacement);
    view.commit();
    return "";
  });
  short_lived->keys[1].key = Key::internal("note");
  const Script deletion = script({"deleted"}, [](TransactionView& view) {
    view.remove(0);
    view.commit();
    return "";
  });
  write({{remove("named", 1)}, {short_lived, deletion}});
  const ExpireReport report = expire({.has_queue = false});
  EXPECT_EQ(report.removed, 2U);
  EXPECT_EQ(report.announced, 1U);
  EXPECT_EQ(get_many(short_lived->keys, 100).records, std::vector<std::optional<Record>>(2));
  EXPECT_TRUE(get("named").has_value());
  EXPECT_TRUE(get("deleted").has_value());
}

}  // namespace
}  // namespace armazem::test
