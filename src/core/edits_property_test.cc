// Queued writes beside edits, in random order, against a model that remembers everything. ARMAZEM_SEED: only this one.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "core/stamps.h"
#include "core/write_step.h"
#include "support/scripted_transaction.h"

namespace armazem::test {
namespace {

struct NoChanges final : ChangeSink {
  void add_change(std::string_view, const Record&, std::string_view) override {}
  void add_expiry(std::string_view, const Version&, std::uint64_t) override {}
  void add_message(const ChannelMessage&) override {}
};

class OneKey {
 public:
  explicit OneKey(std::uint64_t seed) : random_(seed) {}

  [[nodiscard]] std::uint64_t below(std::uint64_t bound) { return random_() % bound; }
  [[nodiscard]] const std::optional<Record>& record() const { return record_; }

  void accept_write() {
    const std::string value = std::to_string(++names_);
    queue_.push_back(below(5) == 0 ? remove("k", tick(), names_) : put("k", value, tick(), names_));
  }

  // A copy may stay in the queue.
  void deliver() {
    if (queue_.empty()) return;
    const auto at = queue_.begin() + static_cast<std::ptrdiff_t>(below(queue_.size()));
    const Mutation mutation = *at;  // NOLINT(performance-unnecessary-copy-initialization): it may be erased
    if (below(3) != 0) queue_.erase(at);
    const std::optional<Record> before = record_;
    const Applied applied = armazem::apply(record_, mutation, {});
    const bool was_applied = applied_.contains(mutation.version);
    ASSERT_EQ(applied.changed, !was_applied && mutation.version > replaced_);
    if (!applied.changed) {
      ASSERT_EQ(record_, before);
      if (applied.outcome.verdict != Verdict::indeterminate) {
        ASSERT_EQ(applied.outcome.verdict, was_applied ? Verdict::applied : Verdict::superseded);
      }
      return;
    }
    ASSERT_TRUE(record_ && (!before || before->version < record_->version));
    ASSERT_EQ(record_->value.bytes, mutation.value.bytes);
    applied_.insert(mutation.version);
    replaced_ = mutation.version;
  }

  void transact(TransactionView::Write write, bool named) {
    const auto body = [write](TransactionView& view) {
      view.put(0, text_value("of a transaction"), std::nullopt, write);
      view.commit();
      return "";
    };
    const Script one = script({"k"}, body, tick());
    if (named) one->op = OpId(++names_);
    Slot slot;
    slot.key = &one->keys[0].key;
    slot.record = record_;
    Slot* const used = &slot;
    NoChanges changes;
    RecordSource nothing;
    Workspace workspace({&slot, 1}, nothing);
    TransactionView(workspace, epoch_ms, &changes).run(*one, {&used, 1}, 1000);
    ASSERT_TRUE(slot.record && (!record_ || record_->version < slot.record->version));
    record_ = slot.record;
    if (write == TransactionView::Write::replacement) replaced_ = record_->version;
  }

  void check() const {
    if (!record_) return;
    ASSERT_TRUE(record_->check());
    const History& history = record_->history;
    ASSERT_EQ(History::from_bytes(history.bytes(), history.has_dropped()), history);
    for (const Mutation& waiting : queue_) ASSERT_EQ(record_->includes(waiting.version), waiting.version <= replaced_);
  }

 private:
  // Now and then so much time passes that the history drops entries.
  std::uint64_t tick() { return now_ms_ += below(10) == 0 ? 6'000 : 1 + below(3); }

  std::mt19937_64 random_;
  std::uint64_t now_ms_ = 0;
  std::uint64_t names_ = 0;
  std::optional<Record> record_;
  std::vector<Mutation> queue_;
  std::set<Version> applied_;
  Version replaced_;  // the stamp of the last write that replaced the value
};

template <class Run>
void for_seeds(std::uint64_t count, Run run) {
  const char* const only = std::getenv("ARMAZEM_SEED");
  const std::uint64_t first = only != nullptr ? std::stoull(only) : 1;
  for (std::uint64_t seed = first; seed < first + (only != nullptr ? 1 : count); ++seed) {
    SCOPED_TRACE("ARMAZEM_SEED=" + std::to_string(seed));
    OneKey one(seed);
    run(one);
    if (testing::Test::HasFailure()) return;
  }
}

TEST(EditsProperty, AQueuedWriteIsAppliedOnceAndInItsOrderWhateverEditsCameSince) {
  for_seeds(3'000, [](OneKey& one) {
    const std::uint64_t edits = 1 + one.below(12);
    for (int step = 0; step < 200 && !testing::Test::HasFailure(); ++step) {
      const std::uint64_t choice = one.below(9 + edits);
      if (choice < 3) {
        one.accept_write();
      } else if (choice < 8) {
        one.deliver();
      } else {
        one.transact(choice == 8 ? TransactionView::Write::replacement : TransactionView::Write::edit,
                     one.below(2) == 0);
      }
      one.check();
    }
  });
}

TEST(EditsProperty, AKeyWithOnlyAnonymousWritesKeepsAtMostTwoEntries) {
  for_seeds(300, [](OneKey& one) {
    for (int step = 0; step < 100; ++step) {
      one.transact(one.below(4) == 0 ? TransactionView::Write::replacement : TransactionView::Write::edit, false);
      one.check();
      ASSERT_LE(one.record()->history.entries().size(), 2U);
      ASSERT_TRUE(one.record()->history.is_anonymous());
    }
  });
}

TEST(EditsProperty, ABusyCounterPushesNoOtherWriteOutOfTheHistory) {
  OneKey one(1);
  one.accept_write();
  one.deliver();
  for (int step = 0; step < 2'000; ++step) one.transact(TransactionView::Write::edit, true);
  EXPECT_NE(one.record()->history.find(OpId(1)), nullptr);
  EXPECT_EQ(one.record()->history.entries().size(), 1 + limits::history_entries_min);
}

TEST(Stamps, NoRequestGetsAnOpIdOfTheStore) {
  const OpId request(0x123'4567'89AB'CDEF);
  for (const bool replaces : {false, true}) {
    const OpId named = stamps::op_for(request, replaces);
    const OpId anonymous = stamps::op_for(std::nullopt, replaces, Tick(request.bits()));
    EXPECT_EQ(stamps::is_edit(named), !replaces);
    EXPECT_TRUE(stamps::stands_for(named, request));
    EXPECT_FALSE(stamps::stands_for(anonymous, request));
    EXPECT_FALSE(stamps::by_store(stamps::of_request(named.bits())));
    EXPECT_FALSE(stamps::by_store(stamps::of_request(anonymous.bits() | ~OpId::mask)));
  }
  EXPECT_EQ(stamps::of_request(request.bits()), request);
}

}  // namespace
}  // namespace armazem::test
