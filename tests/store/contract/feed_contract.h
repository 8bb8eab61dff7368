// The contract of ports/feed.h as tests, the same for every store.
//
// A program that tries one links feed_contract.cc and instantiates the suite with ways to make it.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "ports/changes.h"
#include "ports/feed.h"
#include "ports/store.h"
#include "support/feed_recorder.h"
#include "support/run_task.h"
#include "support/scripted_transaction.h"
#include "support/test_time.h"

namespace armazem::test {

// An empty store. If it can be shared, `store` and `feed` belong to different processes.
class FeedUnderTest {
 public:
  virtual ~FeedUnderTest() = default;
  virtual Store& store() = 0;
  virtual ChangeLog& log() = 0;
  virtual Feed& feed() = 0;
};

struct FeedKind {
  std::string name;
  std::function<std::unique_ptr<FeedUnderTest>(const TimeSource&)> make;  // It returns null if there is no server.
};
inline std::ostream& operator<<(std::ostream& out, const FeedKind& kind) { return out << kind.name; }

inline Script publishing(std::string channel, std::string payload, ChannelKind kind = ChannelKind::plain) {
  return script({}, [kind, channel = std::move(channel), payload = std::move(payload)](TransactionView& view) {
    view.publish({kind, channel, payload});
    view.commit();
    return "";
  });
}

class FeedContract : public testing::TestWithParam<FeedKind> {
 protected:
  void SetUp() override {
    under_test_ = GetParam().make(time_);
    if (!under_test_)
      GTEST_SKIP() << "no " << GetParam().name << " to test against; tests/README.md says how to give one";
  }

  Store& store() { return under_test_->store(); }
  Feed& feed() { return under_test_->feed(); }

  void await_feed() { ASSERT_TRUE(executor_.run(feed().ready(soon())).has_value()); }
  BatchResult write(Batch batch) { return value_of(executor_.run(store().write(std::move(batch), {}, soon()))); }
  void run(const Script& transaction) { EXPECT_EQ(write({{}, {transaction}}).endings.front(), Ending::done); }
  // Returns all events up to now. A last message shows that no more are on their way.
  FeedLines all_events(FeedRecorder& recorder) {
    run(publishing("end", ""));
    return recorder.take_before("plain end ");
  }

  TestTime time_;
  TestExecutor executor_;
  std::unique_ptr<FeedUnderTest> under_test_;
};

}  // namespace armazem::test
