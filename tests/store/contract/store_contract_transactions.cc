// The contract of transactions in Store::write, and of Store::get_many.
#include <atomic>
#include <random>
#include <thread>

#include "contract/store_contract.h"
#include "support/scripted_transaction.h"

namespace armazem::test {
namespace {

TEST_P(StoreContract, TransactionsSeeTheMutationsAndTransactionsBeforeThem) {
  apply_one(put("stored", "5", 1));
  const Script sum = total_of({"stored", "new", "absent"});
  const BatchResult result = write({{put("new", "10", 2)}, {increment("stored"), increment("new"), sum}});
  EXPECT_EQ(result.endings, std::vector(3, Ending::done));
  EXPECT_EQ(sum->answer, "17");
  EXPECT_EQ(bytes("stored"), "6");
  EXPECT_EQ(bytes("new"), "11");
  EXPECT_GT(get("new").value().version, version(2, 2));
  EXPECT_EQ(get("absent"), std::nullopt);
}

TEST_P(StoreContract, WhatATransactionDoesNotCommitIsDropped) {
  apply_one(put("a", "5", 1));
  const Script undecided = script({"a", "b"}, [](TransactionView& view) {
    view.remove(0);
    return add_at(view, 1, 1);
  });
  write({{}, {undecided, increment("a")}});
  EXPECT_EQ(bytes("a"), "6");
  EXPECT_EQ(get("b"), std::nullopt);
}

TEST_P(StoreContract, ANewExpiryKeepsTheValueAndTheUsedKeysComeBack) {
  apply_one(put("stored", "old", 1));
  const std::uint64_t later_ms = store_time_ms() + 3'600'000;
  const Script touch = script({"new", "stored"}, [later_ms](TransactionView& view) {
    view.set_expiry(0, later_ms);
    view.set_expiry(1, later_ms);
    view.commit();
    return "";
  });
  const BatchResult result = write({{put("new", "fresh", 2), put("plain", "v", 2)}, {touch}, 100, true});
  EXPECT_EQ(bytes("stored"), "old");
  EXPECT_EQ(bytes("new"), "fresh");
  ASSERT_EQ(result.used_keys.size(), 2U);
  for (const Key& used : result.used_keys) EXPECT_EQ(get(used.text())->expires_at_ms, later_ms);
}

// Does the same to the first key and to the model, and then commits or rolls back. Answers whether they have always agreed.
Script random_edits(std::string& model, std::mt19937::result_type seed) {
  const auto edit = [](TransactionView& view, std::string& text, std::mt19937& random) {
    const std::string part(random() % (random() % 20 == 0 ? 30'000 : 40), static_cast<char>('a' + random() % 26));
    const std::size_t offset = random() % 4 == 0 ? text.size() + random() % 3 : random() % (text.size() + 1);
    if (random() % 30 == 0) {
      text.assign(random() % 40'000, 'r');
      return view.put(0, text_value(text), std::nullopt, TransactionView::Write::replacement);
    }
    text.resize(std::max(text.size(), offset + part.size()));
    text.replace(offset, part.size(), part);
    view.overwrite(0, offset, part);
  };
  const auto run = [edit, seed](TransactionView& view, std::string& kept) {
    std::mt19937 random(seed);
    bool agree = view.get(0).bytes == kept;
    for (int unit = 0; unit < 3; ++unit) {
      std::string text = kept;
      for (auto left = random() % 4; left > 0; --left) edit(view, text, random);
      agree = agree && view.get(0).bytes == text;
      const bool commits = random() % 3 != 0;
      if (commits) kept = text;
      commits ? view.commit() : view.roll_back();
      agree = agree && view.get(0).bytes == kept;
    }
    return agree;
  };
  // A store may run it again, so each pass begins with the same text.
  return script({"text"}, [&model, run, before = model](TransactionView& view) {
    model = before;
    return run(view, model) ? "agree" : "differ";
  });
}

TEST_P(StoreContract, OverwrittenPartsAreCommittedOrUndone) {
  std::string model(20'000, '.');
  apply_one(put("text", model, 1));
  for (unsigned seed = 1; seed <= 150; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    const std::string before = model;
    const Script earlier = script({"text"}, [](TransactionView& view) { return std::string(view.get(0).bytes); });
    earlier->keys[0].reads_part = true;
    Snapshot snapshot = get_many(earlier->keys, 1 << 24);
    const Script edits = random_edits(model, seed);
    write({{}, {edits}});
    ASSERT_EQ(edits->answer, "agree");
    ASSERT_TRUE(bytes("text") == model);
    if (seed % 2 == 0) scan({});
    run_on_snapshot(*earlier, std::move(snapshot));
    ASSERT_TRUE(earlier->answer == before) << "a snapshot has changed";
    if (seed % 3 != 0) continue;
    // This edit meets no reader.
    const Script unread = random_edits(model, seed + 1'000);
    write({{}, {unread}});
    ASSERT_EQ(unread->answer, "agree");
  }
}

TEST_P(StoreContract, AQueuedWriteIsAppliedOnceAfterAnEdit) {
  apply_one(put("k", "5", 1));
  write({{}, {increment("k", 30)}});
  EXPECT_EQ(apply_one(put("k", "100", 20)).verdict, Verdict::applied);
  EXPECT_EQ(apply_one(put("k", "older", 10)).verdict, Verdict::superseded);
  write({{}, {increment("k", 40)}});
  EXPECT_TRUE(apply_one(put("k", "100", 20)).replayed);
  EXPECT_EQ(bytes("k"), "101");
}

TEST_P(StoreContract, TransactionsWhoseValuesDoNotFitHaveNoEffect) {
  const std::string large(60, 'x');
  apply({put("a", large, 1), put("b", large, 1)});
  const Script second = increment("b");
  const BatchResult shared = write({{put("c", "v", 2)}, {total_of({"a"}), second}, 100});
  EXPECT_EQ(shared.endings, (std::vector{Ending::done, Ending::postponed}));
  EXPECT_EQ(shared.outcomes.front().verdict, Verdict::applied);
  EXPECT_EQ(second->runs, 0);
  EXPECT_EQ(write({{}, {transfer("a", "b")}, 119}).endings.front(), Ending::reads_too_much);
  EXPECT_EQ(bytes("b"), large);
  EXPECT_EQ(write({{}, {total_of({"a", "b"})}, 120}).endings.front(), Ending::done);
}

TEST_P(StoreContract, AValueThatIsNotWantedTakesNoRoom) {
  apply_one(put("large", std::string(200, 'x'), 1));
  const Script look = script({"large"}, [](TransactionView& view) { return view.get(0).version.text(); });
  look->keys[0].with_value = false;
  EXPECT_EQ(write({{}, {look}, 100}).endings.front(), Ending::done);
  EXPECT_EQ(look->answer, version(1, 1).text());
  EXPECT_EQ(bytes("large").size(), 200U);
}

TEST_P(StoreContract, GetManyAnswersInTheOrderOfItsKeys) {
  apply({put("a", "12345", 1), put("b", "678", 2), remove("gone", 3)});
  const std::vector<DeclaredKey> keys{{key("b")}, {key("none")}, {key("a"), false}, {key("gone")}, {key("b")}};
  const Snapshot snapshot = get_many(keys, 6);
  ASSERT_FALSE(snapshot.too_large);
  std::optional<Record> without_value = get("a");
  without_value.value().value.bytes.clear();
  EXPECT_EQ(snapshot.records, (std::vector{get("b"), get("none"), without_value, get("gone"), get("b")}));
  EXPECT_TRUE(get_many(keys, 5).too_large);
}

TEST_P(StoreContract, NobodySeesHalfOfATransaction) {
  constexpr int rounds = 30;
  std::atomic<int> writing{2};
  const auto move_all = [&] {
    for (int round = 0; round < rounds; ++round) {
      // The first transfer of each round creates its keys.
      const std::string name = std::to_string(round);
      EXPECT_TRUE(run_task(store().write({{}, {transfer("a" + name, "b" + name)}}, {}, soon())).has_value());
    }
    --writing;
  };
  std::vector<std::string> names;
  for (const char* const side : {"a", "b"}) {
    for (int round = 0; round < rounds; ++round) names.push_back(side + std::to_string(round));
  }
  const std::jthread first(move_all);
  const std::jthread second(move_all);
  for (bool last = false; !last;) {
    last = writing == 0;
    const Script sum = total_of(names);
    run_on_snapshot(*sum, get_many(sum->keys, 1'000));
    ASSERT_EQ(sum->answer, "0");
  }
  for (int round = 0; round < rounds; ++round) EXPECT_EQ(bytes("b" + std::to_string(round)), "2");
}

TEST_P(StoreContract, NoListHasInternalKeys) {
  apply_one(put("k", "v", 1));
  const Script note = increment("replaced below");
  note->keys[0].key = Key::internal("note");
  EXPECT_TRUE(write({{}, {note}, 100, true}).used_keys.empty()) << "nor has the cache";
  EXPECT_EQ(get_many(note->keys, 100).records[0].value().value.bytes, "1");
  EXPECT_EQ(all_names({}), std::vector<std::string>{"k"});
  for (const char* const prefix : {"\xFF", "\xFFno", "\xFE\xFF"}) {
    ScanRequest request;
    request.prefix = prefix;
    EXPECT_TRUE(all_names(request).empty());
  }
}

TEST_P(StoreContract, ATransactionListsTheInternalKeysOfAPrefix) {
  for (const char* const name : {"note 1", "note 2", "notes"}) {
    const Script note = increment("replaced below");
    note->keys[0].key = Key::internal(name);
    write({{}, {note}});
  }
  const Script listing = script({}, [](TransactionView& view) {
    std::string names;
    for (const auto& entry : view.list_keys(Key::internal("note ").text(), "").entries) names += entry.key.substr(1);
    return names;
  });
  write({{}, {listing}});
  EXPECT_EQ(listing->answer, "note 1note 2");
}

}  // namespace
}  // namespace armazem::test
