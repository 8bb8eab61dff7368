// Operations as transactions, through the transactor into a store in memory.
#include "service/operation_list.h"

#include "service/cluster_fixture.h"
#include "service/transactor.h"

namespace armazem::test {
namespace {

using ListStatus = OperationResult::Status;
using ListEnd = OperationList::Answer::Kind;
using ListMode = OperationList::Mode;
using OpKind = StoreOperation::Kind;

StoreOperation operation(OpKind kind, const std::string& name, std::int64_t ttl_seconds = 0) {
  StoreOperation made;
  made.kind = kind;
  made.key = key(name);
  made.ttl_seconds = ttl_seconds;
  if (kind == OpKind::put) made.value = {"7", "text/plain", ValueForm::text};
  return made;
}

class OperationListTest : public ClusterTest {
 protected:
  ~OperationListTest() override {
    executor_.run_beside([this] { batcher_.close(); });
  }

  std::shared_ptr<OperationList> list_of(std::vector<StoreOperation> operations, ListMode mode,
                                         const std::string& idempotency_key) {
    const std::string receipt = receipt_name(idempotency_key, operations);
    const OpId op(receipt.empty() ? ++ops_ : key_hash(receipt));
    auto list = std::make_shared<OperationList>(std::move(operations), mode, op, receipt);
    list->answer_bytes_max = 50;
    return list;
  }
  OperationList::Answer run(std::vector<StoreOperation> operations, const std::string& idempotency_key = "",
                            ListMode mode = ListMode::atomic) {
    const auto list = list_of(std::move(operations), mode, idempotency_key);
    EXPECT_EQ(executor_.run(transactor_.write(list, in_time())).value(), Transactor::Done::yes);
    return list->answer;
  }

  HybridClock clock_{time_};
  Applier applier_{store_, nullptr, time_};
  GroupCommit batcher_{applier_, executor_, time_, {.transaction_bytes_max = 200}};
  Transactor transactor_{store_, batcher_, clock_, time_};
  std::uint64_t ops_ = 0;
};

TEST_F(OperationListTest, ReadsSeeTheWritesBeforeThemAndAKeyGetsOneVersion) {
  const auto answer = run({operation(OpKind::get, "k"), operation(OpKind::put, "k"), operation(OpKind::add, "k"),
                           operation(OpKind::get, "k")});
  ASSERT_EQ(answer.kind, ListEnd::done);
  EXPECT_EQ(answer.results[0].status, ListStatus::absent);
  EXPECT_EQ(answer.results[3].value.bytes, "8");
  EXPECT_EQ(stored("k").value().history.entries().size(), 1U);
  for (std::size_t i = 1; i < 4; ++i) EXPECT_EQ(answer.results[i].version, stored("k").value().version);
}

TEST_F(OperationListTest, AFailureUndoesAllOrOnlyItself) {
  const std::vector all{operation(OpKind::add, "a"), operation(OpKind::touch, "none"), operation(OpKind::add, "a")};
  const auto atomic = run(all);
  EXPECT_EQ(atomic.kind, ListEnd::failed);
  EXPECT_EQ(atomic.results.size(), 2U);
  EXPECT_EQ(stored("a"), std::nullopt);
  const auto alone = run(all, "", ListMode::one_by_one);
  EXPECT_EQ(stored_bytes("a"), "2");
  EXPECT_LT(alone.results[0].version, alone.results[2].version);
}

TEST_F(OperationListTest, AnAddAtTheMomentOfTheExpiryBeginsANewCounter) {
  const std::uint64_t ends_ms = run({operation(OpKind::add, "k", 1)}).results[0].expires_at_ms.value();
  time_.set_wall_ms(ends_ms - 1);
  EXPECT_EQ(run({operation(OpKind::add, "k", 1)}).results[0].expires_at_ms, ends_ms);
  time_.set_wall_ms(ends_ms);
  const OperationResult anew = run({operation(OpKind::add, "k", 1)}).results[0];
  EXPECT_EQ(anew.status, ListStatus::created);
  EXPECT_EQ(anew.number, 1);
  EXPECT_EQ(anew.expires_at_ms, ends_ms + 1'000);
}

TEST_F(OperationListTest, ASumThatOverflowsChangesNothing) {
  given({put("k", std::to_string(INT64_MAX), 1)});
  EXPECT_EQ(run({operation(OpKind::add, "k")}).results[0].status, ListStatus::not_a_number);
  EXPECT_EQ(stored("k").value().version, version(1, 1));
}

TEST_F(OperationListTest, AnAnswerWithoutRoomChangesNothing) {
  given({put("large", std::string(51, 'x'), 1)});
  const auto answer = run({operation(OpKind::add, "k"), operation(OpKind::get, "large")}, "once");
  EXPECT_EQ(answer.kind, ListEnd::needs_room);
  EXPECT_EQ(answer.value_bytes, 51U);
  EXPECT_EQ(stored("k"), std::nullopt);
}

TEST_F(OperationListTest, AReceiptAnswersARepetitionHoweverBusyTheKeyIs) {
  const std::vector request{operation(OpKind::add, "k"), operation(OpKind::get, "k")};
  const auto first = run(request, "once");
  for (int i = 0; i < 600; ++i) run({operation(OpKind::add, "k")});
  const auto again = run(request, "once");
  EXPECT_EQ(again.kind, ListEnd::repeated);
  EXPECT_EQ(again.results[0].number, 1);
  EXPECT_EQ(again.results[0].version, first.results[0].version);
  EXPECT_EQ(again.results[1].value.bytes, "1");
  EXPECT_EQ(stored_bytes("k"), "601");
}

TEST_F(OperationListTest, AfterTheReceiptTheHistoryRecognisesARepetition) {
  const auto first = run({operation(OpKind::add, "k")}, "once");
  executor_.pass(limits::receipt_life);
  const auto again = run({operation(OpKind::add, "k")}, "once");
  EXPECT_EQ(again.kind, ListEnd::repeated);
  EXPECT_EQ(again.results[0].version, first.results[0].version);
  EXPECT_EQ(stored_bytes("k"), "1");
}

TEST_F(OperationListTest, ARefusedRequestIsNotRemembered) {
  EXPECT_EQ(run({operation(OpKind::touch, "k")}, "once").kind, ListEnd::failed);
  given({put("k", "v", 1)});
  EXPECT_EQ(run({operation(OpKind::touch, "k")}, "once").kind, ListEnd::done);
}

TEST_F(OperationListTest, APostponedTransactionRunsInALaterBatch) {
  given({put("a", std::string(150, 'x'), 1), put("b", std::string(150, 'x'), 1)});
  executor_.run_ready();
  const auto touch = [this](std::string name) -> Task<void> {  // NOLINT(*-capturing-lambda-coroutines): it is joined
    std::vector<StoreOperation> one(1, operation(OpKind::touch, name, 60));
    const auto list = list_of(std::move(one), ListMode::atomic, "");
    const Result<Transactor::Done> done = co_await transactor_.write(list, in_time());
    EXPECT_EQ(done.value(), Transactor::Done::yes);
  };
  TaskScope both(executor_);
  both.spawn(touch("a"));
  both.spawn(touch("b"));
  ASSERT_TRUE(executor_.run_until([&] { return both.running() == 0; }));
  EXPECT_EQ(metric_value("armazem_batcher_batches_total"), 2);
  EXPECT_TRUE(stored("a").value().expires_at_ms && stored("b").value().expires_at_ms);
}

}  // namespace
}  // namespace armazem::test
