#include "admission/closed_clients.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <array>

#include "support/run_task.h"

namespace armazem {
namespace {

class ClosedClientsTest : public testing::Test {
 protected:
  struct Peer {
    explicit Peer(ClosedClients& all, const std::optional<std::string>& prefix = {}) : place(all) {
      std::array<int, 2> ends{};
      EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
      server = io::FileDescriptor(ends[0]);
      client = io::FileDescriptor(ends[1]);
      const auto key = prefix ? std::make_shared<ApiKey>() : nullptr;
      if (prefix) key->scopes = {{{Right::read}, ""}, {{Right::write}, *prefix}};
      place.join(server.get(), key);
    }

    io::FileDescriptor server;
    io::FileDescriptor client;
    ClosedClients::Place place;
  };

  ClosedClientsTest() {
    all_.turn_on([] { return ClosedClients::Duration(0); });
  }
  bool has_turn(Peer& peer) {
    return !peer.place.must_wait() || executor_.run(peer.place.wait(Deadline::at(MonotonicTime()))).has_value();
  }

  ClosedClients all_;
  test::TestExecutor executor_;
};

TEST_F(ClosedClientsTest, AWriteWaitsOnlyForClosesBeforeItsArrival) {
  Peer closing(all_);
  Peer early(all_);
  Peer late(all_);
  early.place.note_arrival();
  closing.client.reset();
  late.place.note_arrival();
  EXPECT_TRUE(has_turn(early));
  EXPECT_FALSE(has_turn(late));
  closing.place.leave();
  EXPECT_TRUE(has_turn(late));
  late.place.note_arrival();
  EXPECT_FALSE(late.place.must_wait());
}

TEST_F(ClosedClientsTest, ClosedConnectionsKeepTheOrderOfTheirCloses) {
  Peer second(all_);
  Peer first(all_);
  first.client.reset();
  second.client.reset();
  second.place.note_arrival();
  first.place.note_arrival();
  EXPECT_TRUE(has_turn(first));
  EXPECT_FALSE(has_turn(second));
}

TEST_F(ClosedClientsTest, ApiKeysWithDisjointPrefixesPassEachOther) {
  Peer closing(all_, "a/");
  closing.client.reset();
  for (const auto& [prefix, passes] : {std::pair("b/", true), {"a/b", false}, {"a", false}, {"", false}}) {
    Peer writer(all_, prefix);
    writer.place.note_arrival();
    EXPECT_EQ(has_turn(writer), passes) << prefix;
  }
}

TEST_F(ClosedClientsTest, EachHasASecondOfItsOwnWorkInWhichAStallCountsBriefly) {
  using namespace std::chrono_literals;
  MonotonicTime now{1h};
  Peer writing(all_);
  for (int stalls = 0; stalls < 5; ++stalls) {
    EXPECT_FALSE(writing.place.has_used_its_time(now, true));
    writing.place.note_write(now += 30s);
  }
  EXPECT_TRUE(writing.place.has_used_its_time(now, true));

  Peer reading(all_);
  EXPECT_FALSE(reading.place.has_used_its_time(now, false));
  EXPECT_TRUE(reading.place.has_used_its_time(now + 1s, false));
}

TEST_F(ClosedClientsTest, AllShareOneSecond) {
  using namespace std::chrono_literals;
  MonotonicTime now{1h};
  Peer busy(all_);
  Peer waiting(all_);
  EXPECT_FALSE(busy.place.has_used_its_time(now, true));
  for (int stalls = 0; stalls < 5; ++stalls) {
    EXPECT_FALSE(waiting.place.has_used_its_time(now, true));
    busy.place.note_write(now += 30s);
  }
  EXPECT_TRUE(waiting.place.has_used_its_time(now, true));
}

}  // namespace
}  // namespace armazem
