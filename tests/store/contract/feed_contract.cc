#include "contract/feed_contract.h"

#include <optional>

#include "core/workspace.h"

namespace armazem::test {
namespace {

Script setting_and_publishing(const std::string& name) {
  return script({name}, [](TransactionView& view) {
    view.put(0, text_value("v"), std::nullopt, TransactionView::Write::replacement);
    view.publish({ChannelKind::plain, "news", "set"});
    view.commit();
    return "";
  });
}

TEST_P(FeedContract, DeliversChangesAndMessagesInTheOrderOfTheirCommits) {
  FeedRecorder recorder(feed());
  await_feed();
  write({{put("a", "1", 1)}});
  run(setting_and_publishing("b"));
  run(publishing("shard", "x", ChannelKind::sharded));
  write({{remove("a", 2)}});
  run(script({"b"}, [](TransactionView& view) {
    view.remove(0);
    view.commit();
    return "";
  }));
  EXPECT_EQ(all_events(recorder), FeedLines({"written a by HTTP", "written b", "plain news set", "sharded shard x",
                                             "deleted a by HTTP", "deleted b"}));
}

TEST_P(FeedContract, MarksTheTransactionOfARequestAsAnHttpWrite) {
  FeedRecorder recorder(feed());
  await_feed();
  const Script added = increment("counter");
  added->op = OpId(7);
  run(added);
  EXPECT_EQ(all_events(recorder), FeedLines({"written counter by HTTP"}));
}

TEST_P(FeedContract, DeliversEachExpiryOnce) {
  FeedRecorder recorder(feed());
  await_feed();
  run(script({"session"}, [](TransactionView& view) {
    view.put(0, text_value("v"), view.now_ms() - 1'000, TransactionView::Write::replacement);
    view.commit();
    return "";
  }));
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(executor_.run(store().expire({}, soon())).has_value());
  EXPECT_EQ(all_events(recorder), FeedLines({"written session", "expired session"}));
}

TEST_P(FeedContract, DropsMessagesThatAreNotCommitted) {
  FeedRecorder recorder(feed());
  await_feed();
  run(script({}, [](TransactionView& view) {
    view.publish({ChannelKind::plain, "c", "rolled back"});
    view.roll_back();
    view.publish({ChannelKind::plain, "c", "committed"});
    view.commit();
    view.publish({ChannelKind::plain, "c", "left over"});
    return "";
  }));
  EXPECT_EQ(all_events(recorder), FeedLines({"plain c committed"}));
}

// On SQL, the first pass reads the key as absent.
TEST_P(FeedContract, DeliversNothingOfAVoidPass) {
  write({{put("undeclared", "found", 1)}});
  FeedRecorder recorder(feed());
  await_feed();
  run(script({}, [](TransactionView& view) {
    view.publish({ChannelKind::plain, "c", view.get(view.open(key("undeclared"))).bytes});
    view.commit();
    return "";
  }));
  EXPECT_EQ(all_events(recorder), FeedLines({"plain c found"}));
}

// Any other ending would make the caller send it again.
TEST_P(FeedContract, ATransactionThatHasPublishedIsDone) {
  FeedRecorder recorder(feed());
  await_feed();
  run(script({}, [](TransactionView& view) {
    view.publish({ChannelKind::plain, "c", "first"});
    view.commit();
    view.workspace().note(Obstacle::locked);
    view.publish({ChannelKind::plain, "c", "second"});
    view.commit();
    return "";
  }));
  EXPECT_EQ(all_events(recorder), FeedLines({"plain c first"}));
}

TEST_P(FeedContract, CountsMessagesAsWrittenBytes) {
  const Script large = script({}, [](TransactionView& view) {
    view.publish({ChannelKind::plain, "c", std::string(view.bytes_max(), 'x')});
    return view.writes_too_much() ? "too much" : "fits";
  });
  run(large);
  EXPECT_EQ(large->answer, "too much");
}

TEST_P(FeedContract, CarriesAnyBytesOfAnySize) {
  FeedRecorder recorder(feed());
  await_feed();
  const std::string channel("\xFF\0c", 3);
  std::vector<std::size_t> sizes{0, std::size_t{5} << 20, 1};
  for (std::size_t size = 4'086; size < 4'092; ++size) sizes.push_back(size);
  FeedLines expected;
  for (const std::size_t size : sizes) {
    std::string payload(size, '\0');
    for (std::size_t i = 0; i < size; ++i) payload[i] = static_cast<char>(i % 251);
    run(publishing(channel, payload, ChannelKind::internal));
    expected.push_back(std::string("internal ").append(channel).append(" ").append(payload));
  }
  EXPECT_TRUE(all_events(recorder) == expected);
}

TEST_P(FeedContract, HidesInternalKeys) {
  FeedRecorder recorder(feed());
  await_feed();
  run(script({}, [](TransactionView& view) {
    view.put(view.open(Key::internal("own")), text_value("v"), std::nullopt, TransactionView::Write::replacement);
    view.commit();
    return "";
  }));
  EXPECT_EQ(all_events(recorder), FeedLines());
}

TEST_P(FeedContract, DeliversNothingOfBeforeTheFirstDemand) {
  run(setting_and_publishing("early"));
  FeedRecorder recorder(feed());
  await_feed();
  EXPECT_EQ(all_events(recorder), FeedLines());
}

// A waiter that comes now does not see the write yet, so it needs the event, or a gap.
TEST_P(FeedContract, ServesADemandThatComesDuringABatch) {
  std::optional<FeedRecorder> recorder;
  run(script({"queue"}, [this, &recorder](TransactionView& view) {
    add_at(view, 0, 1);
    view.commit();
    if (!recorder) recorder.emplace(feed());
    return "";
  }));
  await_feed();
  if (!recorder) FAIL();
  const FeedLines events = all_events(*recorder);
  EXPECT_TRUE(events == FeedLines({"written queue"}) || (events.empty() && recorder->starts() == 1));
}

TEST_P(FeedContract, WatchesAndListsShowNoMessages) {
  run(publishing("c", std::string(10'000, 'x')));
  run(setting_and_publishing("a"));
  run(publishing("c", "last"));
  FeedLines changed;
  ChangesRequest request;
  request.limit = 2;
  for (bool has_moved = true; has_moved;) {
    const ChangePage page = value_of(executor_.run(under_test_->log().read_changes(request, soon())));
    ASSERT_FALSE(page.lost);
    for (const Change& change : page.changes) changed.push_back(change.key.text());
    has_moved = std::exchange(request.after, page.next) != page.next;
  }
  EXPECT_EQ(changed, FeedLines({"a"}));
  EXPECT_EQ(request.after, value_of(executor_.run(under_test_->log().change_log_state(soon()))).newest);
  EXPECT_EQ(value_of(executor_.run(store().scan({}, soon()))).entries.size(), 1U);
}

}  // namespace
}  // namespace armazem::test
