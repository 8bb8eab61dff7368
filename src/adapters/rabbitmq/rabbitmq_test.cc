// The parts of the RabbitMQ adapter that need no broker. tests/store/contract tries the whole.
#include <gtest/gtest.h>

#include <array>

#include "adapters/rabbitmq/publisher.h"

namespace armazem::rabbit {
namespace {

using namespace std::chrono_literals;

// ---- URL

using Hosts = std::vector<io::HostPort>;

TEST(RabbitmqUrl, AllItsParts) {
  const BrokerUrl url = parse_url("amqp://user%40x:p%3Aw%2F@h1:1,h2,[::1]:3/v%2Fh").value();
  EXPECT_EQ(url.user, "user@x");
  EXPECT_EQ(url.password, "p:w/");
  EXPECT_EQ(url.hosts, (Hosts{{"h1", 1}, {"h2", 5672}, {"::1", 3}}));
  EXPECT_EQ(url.path, "v/h");
  EXPECT_FALSE(url.tls);
}

TEST(RabbitmqUrl, WhatIsLeftOut) {
  for (const char* text : {"amqp://host", "amqp://host/"}) {
    const BrokerUrl url = parse_url(text).value();
    EXPECT_EQ(url.user, "guest");
    EXPECT_EQ(url.hosts, (Hosts{{"host", 5672}}));
    EXPECT_EQ(url.path, "/");
  }
  EXPECT_EQ(parse_url("amqp://host/%2F")->path, "/");
  EXPECT_EQ(parse_url("amqp://only@host")->password, "");
}

TEST(RabbitmqUrl, Tls) {
  const BrokerUrl url = parse_url("amqps://u:p@host/v?cacert=/etc/my%20ca.pem").value();
  EXPECT_TRUE(url.tls);
  EXPECT_EQ(url.hosts, (Hosts{{"host", 5671}}));
  EXPECT_EQ(url.cacert, "/etc/my ca.pem");
  EXPECT_NE(parse_url("amqps://host")->cacert, "");
}

TEST(RabbitmqUrl, WhatIsWrongIsSaidWithoutThePassword) {
  for (const char* text :
       {"", "http://host", "amqp://", "amqp:///v", "amqp://u:secret@", "amqp://u:secret@h:0", "amqp://u:secret@h:70000",
        "amqp://u:secret@h:1x", "amqp://u:secret@h,", "amqp://u:secret@,h", "amqp://u:secret%@h",
        "amqp://u:secret@h/a/b", "amqp://u:secret@h/%zz", "amqp://u:secret@[::1", "amqp://u:secret@h?cacert=x",
        "amqps://u:secret@h?cacert=", "amqps://u:secret@h?other=1"}) {
    const auto url = parse_url(text);
    ASSERT_FALSE(url.has_value()) << text;
    EXPECT_EQ(url.error().code, ErrorCode::invalid_argument);
    EXPECT_EQ(url.error().message.find("secret"), std::string::npos) << url.error().message;
  }
}

// ---- acknowledgements

using Acks = std::vector<AckFrame>;
using Tags = std::set<std::uint64_t>;

TEST(AckFrames, AWholePrefixTakesOne) {
  Tags unacked = {1, 2, 3, 4, 5};
  EXPECT_EQ(take_ack_frames(unacked, {3, 1, 2}), (Acks{{3, true}}));
  EXPECT_EQ(take_ack_frames(unacked, {4}), (Acks{{4, false}}));
  EXPECT_EQ(take_ack_frames(unacked, {5}), (Acks{{5, false}}));
  EXPECT_TRUE(unacked.empty());
}

TEST(AckFrames, AfterAGapEachHasItsOwn) {
  Tags unacked = {1, 2, 3, 4, 5, 6};
  EXPECT_EQ(take_ack_frames(unacked, {1, 2, 4, 6}), (Acks{{2, true}, {4, false}, {6, false}}));
  EXPECT_EQ(take_ack_frames(unacked, {5, 3}), (Acks{{5, true}})) << "3 and 5 are left, so 'up to 5' means just them";
}

TEST(AckFrames, UnknownTagsAreLeftOut) {
  Tags unacked = {1, 2};
  EXPECT_EQ(take_ack_frames(unacked, {2, 7}), (Acks{{2, false}}));
  EXPECT_EQ(take_ack_frames(unacked, {2}), Acks{});
  EXPECT_EQ(take_ack_frames(unacked, {1, 1}), (Acks{{1, false}}));
}

// ---- publishes: every caller gets one answer, and "certainly not there" only when that is certain

using namespace std::chrono_literals;

struct TestCaller {
  int answers = 0;
  Result<void> result;
  [[nodiscard]] std::string text() const {
    if (answers != 1) return answers == 0 ? "waiting" : "answered twice";
    return result ? "confirmed" : std::string(to_string(result.error().code));
  }
};

class UnconfirmedMessagesTest : public testing::Test {
 protected:
  UnconfirmedMessagesTest() { messages_.link_up(); }

  Result<void> add(TestCaller& caller, Deadline deadline = Deadline::none(), std::size_t bytes = 1) {
    return messages_.add({"q", std::string(bytes, 'x')}, deadline, [&caller](Result<void> result, Wakeups&) {
      ++caller.answers;
      caller.result = std::move(result);
    });
  }
  void add_and_send(std::span<TestCaller> callers) {
    for (TestCaller& caller : callers) {
      ASSERT_TRUE(add(caller).has_value());
      ASSERT_TRUE(messages_.next().has_value());
    }
  }
  static std::vector<std::string> texts(std::span<const TestCaller> callers) {
    std::vector<std::string> all;
    for (const TestCaller& caller : callers) all.push_back(caller.text());
    return all;
  }

  PollWakeup work_;
  RabbitmqOptions options_{.url = "", .unconfirmed_messages_max = 4, .unconfirmed_bytes_max = 100};
  UnconfirmedMessages messages_{options_, work_, /*counted=*/true};
  std::array<TestCaller, 4> four_;
};

using Texts = std::vector<std::string>;

TEST_F(UnconfirmedMessagesTest, ConfirmsOneByOneInAnyOrderAndManyAtOnce) {
  add_and_send(four_);
  EXPECT_TRUE(messages_.settle(3, false, true));
  EXPECT_EQ(texts(four_), (Texts{"waiting", "waiting", "confirmed", "waiting"}));
  EXPECT_TRUE(messages_.settle(2, true, true));
  EXPECT_EQ(texts(four_), (Texts{"confirmed", "confirmed", "confirmed", "waiting"}));
  EXPECT_TRUE(messages_.settle(4, true, true));
  EXPECT_EQ(texts(four_), (Texts{"confirmed", "confirmed", "confirmed", "confirmed"}));
  EXPECT_TRUE(messages_.idle());
  EXPECT_EQ(metric_value("armazem_queue_publishes_total", "confirmed"), 4);
}

TEST_F(UnconfirmedMessagesTest, TagZeroWithMultipleMeansAllSoFar) {
  add_and_send(four_);
  EXPECT_TRUE(messages_.settle(0, true, true));
  EXPECT_TRUE(messages_.idle());
}

TEST_F(UnconfirmedMessagesTest, AConfirmForWhatWasNeverSentIsAnError) {
  add_and_send(std::span(four_).first(1));
  EXPECT_FALSE(messages_.settle(2, false, true));
  EXPECT_EQ(four_[0].text(), "waiting");
}

TEST_F(UnconfirmedMessagesTest, ANackIsUnknown) {
  add_and_send(std::span(four_).first(2));
  EXPECT_TRUE(messages_.settle(2, true, false));
  EXPECT_EQ(four_[0].text(), "outcome_unknown");
  EXPECT_EQ(four_[1].text(), "outcome_unknown");
}

TEST_F(UnconfirmedMessagesTest, AReturnedMessageIsCertainlyNotThere) {
  add_and_send(std::span(four_).first(2));
  messages_.returned(1, "312 NO_ROUTE");
  EXPECT_EQ(four_[0].text(), "unavailable");
  EXPECT_TRUE(messages_.settle(2, true, true)) << "the confirm that follows";
  EXPECT_EQ(four_[0].text(), "unavailable") << "answered once";
  EXPECT_EQ(four_[1].text(), "confirmed");
}

TEST_F(UnconfirmedMessagesTest, ALostLinkIsUnknownForTheSentAndUnavailableForTheQueued) {
  add_and_send(std::span(four_).first(2));
  ASSERT_TRUE(add(four_[2]).has_value());
  EXPECT_TRUE(messages_.settle(1, false, true));
  messages_.link_down("gone");
  EXPECT_EQ(texts(four_), (Texts{"confirmed", "outcome_unknown", "unavailable", "waiting"}));
  EXPECT_EQ(add(four_[3]).error().code, ErrorCode::unavailable);
  EXPECT_EQ(four_[3].answers, 0) << "refused in the call itself";
  messages_.link_up();
  add_and_send(std::span(four_).last(1));
  EXPECT_TRUE(messages_.settle(1, false, true)) << "tags begin again";
  EXPECT_EQ(four_[3].text(), "confirmed");
}

TEST_F(UnconfirmedMessagesTest, ABlockedBrokerRefusesBeforeAnythingIsSent) {
  add_and_send(std::span(four_).first(1));
  ASSERT_TRUE(add(four_[1]).has_value());
  messages_.set_blocked("low on memory");
  EXPECT_EQ(four_[1].text(), "unavailable");
  EXPECT_EQ(four_[0].text(), "waiting") << "may still be confirmed";
  EXPECT_EQ(add(four_[2]).error().code, ErrorCode::unavailable);
  messages_.set_blocked(std::nullopt);
  EXPECT_TRUE(add(four_[3]).has_value());
  EXPECT_EQ(metric_value("armazem_queue_blocked_total"), 1);
}

// Without its reply, a write that was applied is answered 202 after a second.
TEST_F(UnconfirmedMessagesTest, RepliesWaitForTheLink) {
  UnconfirmedMessages messages(options_, work_, /*counted=*/false);
  EXPECT_TRUE(messages.add_reply({"q", "x"})) << "not connected yet";
  messages.link_up();
  messages.set_blocked("low on memory");
  EXPECT_TRUE(messages.add_reply({"q", "x"}));
  messages.link_down("gone");
  EXPECT_TRUE(messages.add_reply({"q", "x"}));
  EXPECT_TRUE(messages.add_reply({"q", "x"}));
  EXPECT_FALSE(messages.add_reply({"q", "x"})) << "four at most";
  messages.link_up();
  for (int i = 0; i < 4; ++i) EXPECT_TRUE(messages.next().has_value()) << i;
  EXPECT_TRUE(messages.idle());
}

TEST_F(UnconfirmedMessagesTest, DeadlinesTellWhatIsCertain) {
  const MonotonicTime now = MonotonicClock::now();
  const Deadline later = Deadline::at(now + 1h);
  EXPECT_EQ(add(four_[0], Deadline::at(now)).error().code, ErrorCode::deadline_exceeded);
  ASSERT_TRUE(add(four_[1], later).has_value());
  ASSERT_TRUE(messages_.next().has_value());
  ASSERT_TRUE(add(four_[2], later).has_value());
  messages_.expire(now + 30min);
  EXPECT_EQ(four_[1].answers + four_[2].answers, 0);
  messages_.expire(now + 1h);
  EXPECT_EQ(four_[1].text(), "outcome_unknown");
  EXPECT_EQ(four_[2].text(), "deadline_exceeded");
  EXPECT_FALSE(messages_.next().has_value()) << "what was given up is not sent any more";
  EXPECT_TRUE(messages_.settle(1, false, true));
  EXPECT_TRUE(messages_.idle());
}

TEST_F(UnconfirmedMessagesTest, TheWindowCountsMessagesUntilTheirConfirmEvenWhenTheirCallerGaveUp) {
  for (TestCaller& caller : four_) ASSERT_TRUE(add(caller, Deadline::at(MonotonicClock::now() + 1h)).has_value());
  while (messages_.next()) {
  }
  TestCaller fifth;
  EXPECT_EQ(add(fifth).error().code, ErrorCode::overloaded);
  messages_.expire(MonotonicClock::now() + 2h);
  EXPECT_EQ(add(fifth).error().code, ErrorCode::overloaded);
  EXPECT_TRUE(messages_.settle(1, false, true));
  EXPECT_TRUE(add(fifth).has_value());
}

// A partition without a quorum confirms nothing, while the others go on.
TEST_F(UnconfirmedMessagesTest, TheWindowDoesNotCountWhatIsConfirmedBehindAnOlderMessage) {
  add_and_send(four_);
  for (const std::uint64_t tag : {2U, 3U, 4U}) EXPECT_TRUE(messages_.settle(tag, false, true));
  std::array<TestCaller, 3> more;
  add_and_send(more);
  EXPECT_EQ(texts(more), (Texts{"waiting", "waiting", "waiting"}));
  EXPECT_TRUE(messages_.settle(7, true, true));
  EXPECT_EQ(four_[0].text(), "confirmed");
  EXPECT_TRUE(messages_.idle());
}

TEST_F(UnconfirmedMessagesTest, TheWindowCountsBytesButTakesOneMessageOfAnySize) {
  EXPECT_TRUE(add(four_[0], Deadline::none(), 1000).has_value());
  EXPECT_EQ(add(four_[1], Deadline::none(), 1).error().code, ErrorCode::overloaded);
  ASSERT_TRUE(messages_.next().has_value());
  EXPECT_TRUE(messages_.settle(1, false, true));
  EXPECT_TRUE(add(four_[1], Deadline::none(), 60).has_value());
  EXPECT_EQ(add(four_[2], Deadline::none(), 60).error().code, ErrorCode::overloaded);
}

TEST_F(UnconfirmedMessagesTest, WhenClosedItTakesNothingAndStillConfirms) {
  add_and_send(std::span(four_).first(1));
  messages_.close();
  EXPECT_EQ(add(four_[1]).error().code, ErrorCode::unavailable);
  EXPECT_TRUE(messages_.settle(1, false, true));
  EXPECT_EQ(four_[0].text(), "confirmed");
}

}  // namespace
}  // namespace armazem::rabbit
