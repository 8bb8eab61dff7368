#include "resp/pubsub/broker.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "resp/commands/keyspace_events.h"
#include "resp/pubsub/subscriber.h"
#include "resp/resp_fixture.h"

namespace armazem::resp {
namespace {

// It has no socket: all that is sent stays unsent.
class KeptOutlet final : public Outlet {
 public:
  std::string& push_buffer() noexcept override { return bytes; }
  std::size_t send_pushed() override {
    ++sends;
    return bytes.size();
  }
  void disconnect() override { is_closed = true; }
  void end_after_answers() override { is_closed = true; }
  [[nodiscard]] std::size_t unsent() const noexcept override { return bytes.size(); }
  [[nodiscard]] bool stays_open() const noexcept override { return !is_closed; }

  std::string bytes;
  int sends = 0;
  bool is_closed = false;
};

// A feed whose events come from the test.
class ScriptedFeed final : public Feed {
 public:
  void add_listener(FeedListener& added) override { listener = &added; }
  void remove_listener(FeedListener& /*removed*/) override { listener = nullptr; }
  Task<Result<void>> ready(Deadline /*deadline*/) override { return Task<Result<void>>(Result<void>()); }

  FeedListener* listener = nullptr;

 private:
  void add_demand() noexcept override {}
  void remove_demand() noexcept override {}
};

class BrokerTest : public RespTest {
 protected:
  BrokerTest() {
    services_.broker = &scripted_broker_;
    take_turns_in(loops_[0].turns());
    client_.session.outlet = &outlet_;
    on_loop([this] {
      const std::string_view name = "news";
      client_.session.subscriber = std::make_shared<Subscriber>(client_.session);
      client_.session.subscriber->subscribe(SubscriptionKind::channel, {&name, 1}, "subscribe");
    });
  }
  ~BrokerTest() override {
    on_loop([this] { client_.session.subscriber.reset(); });
  }

  // Calls the function on the loop, and waits until the messages that it has caused are handed out.
  void on_loop(const std::function<void()>& function) { io::run_to_end(loops_[0], call_and_catch_up(function)); }
  void confirm() {
    on_loop([this] { client_.session.subscriber->release(); });
    outlet_.bytes.clear();
  }
  void publish(std::string_view channel, std::string_view payload) const {
    const FeedEvent event{FeedEvent::Kind::message, false, ChannelKind::plain, channel, payload};
    feed_.listener->on_events({&event, 1});
  }

  // Runs an exclusive command on the loop, in a turn of its own.
  bool uses_up_a_turn(const std::string& line) {
    bool is_over = false;
    io::run_to_end(loops_[0], run_in_new_turn(line, is_over));
    return is_over;
  }

  ScriptedFeed feed_;
  Broker scripted_broker_{loops_, feed_, transactor_, time_, false};
  KeptOutlet outlet_;

 private:
  Task<void> run_in_new_turn(std::string line, bool& is_over) {
    Turn& turn = client_.session.shares.turn();
    co_await others_first(&turn);
    resp::Run run;
    co_await client_.planner.plan_exclusive(request_of(line), run);
    is_over = turn.over();
  }
  Task<void> call_and_catch_up(const std::function<void()>& function) {
    function();
    co_await scripted_broker_.catch_up(0);
  }
};

constexpr std::string_view news_message = "*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$1\r\nx\r\n";

TEST_F(BrokerTest, AMessageWaitsForTheConfirmation) {
  on_loop([this] { publish("news", "x"); });
  EXPECT_EQ(outlet_.bytes, "");
  on_loop([this] { client_.session.subscriber->release(); });
  EXPECT_EQ(outlet_.bytes, "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n" + std::string(news_message));
}

TEST_F(BrokerTest, MessagesThatAreQueuedTogetherShareOneSend) {
  confirm();
  on_loop([this] {
    for (int i = 0; i < 100; ++i) publish("news", "x");
  });
  EXPECT_EQ(outlet_.bytes.size(), 100 * news_message.size());
  EXPECT_EQ(outlet_.sends, 1);
}

TEST_F(BrokerTest, OnlyALossInTheFeedClosesSubscribers) {
  confirm();
  on_loop([this] { feed_.listener->on_gap(FeedGap::start); });
  EXPECT_FALSE(outlet_.is_closed);
  on_loop([this] {
    feed_.listener->on_gap(FeedGap::loss);
    publish("news", "x");
  });
  EXPECT_TRUE(outlet_.is_closed);
  EXPECT_EQ(outlet_.bytes, "");
}

TEST_F(BrokerTest, ALoopThatFallsBehindPausesPublishersAndThenClosesItsSubscribers) {
  confirm();
  const std::string payload(undelivered_bytes_pause, 'x');
  on_loop([&] {
    publish("other", payload);
    EXPECT_TRUE(scripted_broker_.is_behind());
  });
  EXPECT_FALSE(scripted_broker_.is_behind());
  EXPECT_FALSE(outlet_.is_closed);
  on_loop([&] {
    for (std::size_t bytes = 0; bytes <= undelivered_bytes_max; bytes += payload.size()) publish("other", payload);
  });
  EXPECT_TRUE(outlet_.is_closed);
  EXPECT_FALSE(scripted_broker_.is_behind());
}

TEST_F(BrokerTest, CommandsOnManyChannelsUseUpTheTurnOfTheirClient) {
  confirm();
  std::string names;
  for (int i = 0; i < 12'000; ++i) names += " " + std::to_string(i);
  EXPECT_FALSE(uses_up_a_turn("pubsub numsub news"));
  EXPECT_TRUE(uses_up_a_turn("subscribe" + names));
  EXPECT_TRUE(uses_up_a_turn("pubsub numsub" + names));
  EXPECT_TRUE(uses_up_a_turn("pubsub channels"));
}

TEST(SubscriptionTable, CostlyPatternsDoNotUseTheStepsOfAnotherClient) {
  SubscriptionTable table;
  table.add(SubscriptionKind::pattern, "*" + std::string(1'000, 'a') + "b", nullptr, ClientTag{1});
  table.add(SubscriptionKind::pattern, "*a", nullptr, ClientTag{2});
  std::vector<SubscriptionTable::Match> found;
  EXPECT_LT(table.match(std::string(channel_bytes_max, 'a'), false, found), 2 * pattern_steps_max);
  ASSERT_EQ(found.size(), 2U);
  EXPECT_TRUE(found[0].is_too_costly);
  EXPECT_FALSE(found[1].is_too_costly);
}

TEST(KeyspaceEvents, AnEventIsGuardedByItsKey) {
  EXPECT_EQ(guarded_name("__keyspace@12__:a__:b", "set"), "a__:b");
  EXPECT_EQ(guarded_name("__keyevent@0__:set", "a"), "a");
  EXPECT_EQ(guarded_name("__keyevent@x__:set", "a"), "__keyevent@x__:set");
  EXPECT_EQ(guarded_name("__keyspace@", "a"), "__keyspace@");
}

TEST(KeyspaceEvents, TheLettersComeBackInTheOrderOfRedis) {
  EXPECT_EQ(event_classes_text(parse_event_classes("EKdtexzhsl$g").value_or(0)), "AKE");
  EXPECT_EQ(event_classes_text(parse_event_classes("Exgg").value_or(0)), "gxE");
}

}  // namespace
}  // namespace armazem::resp
