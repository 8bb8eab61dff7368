#include "service/writer.h"

#include <functional>

#include "service/service_fixture.h"
#include "service/write_fixture.h"

namespace armazem::test {
namespace {

using Kind = WriteAnswer::Kind;

// Decides nothing itself: answers every mutation as the test says, and keeps what it was asked.
class ScriptedStore final : public Store {
 public:
  using Script = std::function<Outcome(const Mutation&)>;
  explicit ScriptedStore(Script script) : script_(std::move(script)) {}

  Task<Result<BatchResult>> write(Batch batch, ApplyGuard, Deadline) override {
    BatchResult result(batch);
    for (std::size_t i = 0; i < batch.mutations.size(); ++i) {
      result.outcomes[i] = script_(batch.mutations[i]);
      asked.push_back(std::move(batch.mutations[i]));
    }
    return Task<Result<BatchResult>>(std::move(result));
  }
  Task<Result<Snapshot>> get_many(std::span<const DeclaredKey>, std::size_t, Deadline) override {
    return Task<Result<Snapshot>>(fail(ErrorCode::internal, "not scripted"));
  }
  Task<Result<Ending>> read(Transaction&, std::size_t, Deadline) override {
    return Task<Result<Ending>>(fail(ErrorCode::internal, "not scripted"));
  }
  Task<Result<ExpireReport>> expire(ExpireRequest, Deadline) override {
    return Task<Result<ExpireReport>>(ExpireReport{});
  }
  Task<Result<std::optional<Record>>> get(const Key&, Deadline) override {
    return Task<Result<std::optional<Record>>>(std::nullopt);
  }
  Task<Result<ScanPage>> scan(ScanRequest, Deadline) override { return Task<Result<ScanPage>>(ScanPage{}); }
  Task<Result<PurgeReport>> purge(PurgeRequest, Deadline) override { return Task<Result<PurgeReport>>(PurgeReport{}); }
  Task<TierHealth> health(Deadline) override { return Task<TierHealth>(TierHealth{true, "scripted"}); }

  std::vector<Mutation> asked;  // one write at a time, so its thread and ours never meet

 private:
  const Script script_;
};

WriteRequest remove_request(const std::string& name) { return {Mutation::Kind::remove, key(name), {}, {}, 0, {}}; }
WriteRequest with(WriteRequest request, Condition::Kind kind, Version wanted = {}) {
  request.condition = {kind, wanted};
  return request;
}
WriteRequest with_op(WriteRequest request, std::uint64_t op) {
  request.op = OpId(op);
  return request;
}

class WriterTest : public ServiceTest {
 protected:
  WriterTest() { time_.set_wall_ms(epoch_ms + 1000); }

  Result<WriteAnswer> write_to(Store& store, WriteRequest request) {
    Applier applier(store, nullptr, time_);
    GroupCommit batcher(applier, batch_thread_, time_, {});
    Writer writer(batcher, nullptr, clock_, ops_, time_);
    return executor_.run(writer.write(std::move(request))).answer;
  }
  Result<WriteAnswer> write(WriteRequest request) { return write_to(store_, std::move(request)); }

  HybridClock clock_{time_};
  CountedOpIds ops_;
};

TEST_F(WriterTest, SaysWhatBecameOfEachWrite) {
  EXPECT_EQ(write(put_request("k", "1")).value().kind, Kind::created);
  EXPECT_EQ(write(put_request("k", "2")).value().kind, Kind::replaced);
  EXPECT_EQ(stored_bytes("k"), "2");
  EXPECT_EQ(write(remove_request("k")).value().kind, Kind::deleted);
  EXPECT_EQ(write(remove_request("k")).value().kind, Kind::nothing_to_delete);
  EXPECT_EQ(write(remove_request("never")).value().kind, Kind::nothing_to_delete);
  EXPECT_EQ(write(put_request("k", "3")).value().kind, Kind::created);
}

TEST_F(WriterTest, TheAnswerNamesTheVersionThatIsStored) {
  const WriteAnswer first = write(put_request("k", "1")).value();
  EXPECT_EQ(first.version, stored("k")->version);
  EXPECT_EQ(first.version.op(), OpId(1));
  EXPECT_EQ(first.version.ms(), epoch_ms + 1000);
  const WriteAnswer second = write(put_request("k", "2")).value();
  EXPECT_GT(second.version, first.version) << "within the same millisecond";
  EXPECT_EQ(second.version, stored("k")->version);
  EXPECT_FALSE(second.replayed);
}

TEST_F(WriterTest, TheWholeValueIsStored) {
  ASSERT_TRUE(write(put_request("k", "bytes")).has_value());
  EXPECT_EQ(stored("k")->value, (Value{"bytes", "text/plain", ValueForm::text}));
}

TEST_F(WriterTest, AValueThatHasExpiredReplacesNothing) {
  ASSERT_TRUE(write(put_request("k", "newer")).has_value());
  WriteRequest late = put_request("k", "v");
  late.expires_at_ms = epoch_ms;
  EXPECT_EQ(write(late).error().code, ErrorCode::invalid_argument);
  EXPECT_EQ(stored_bytes("k"), "newer");
}

TEST_F(WriterTest, TimeToLiveCountsFromTheWallClock) {
  WriteRequest request = put_request("k", "v");
  request.ttl_seconds = 60;
  ASSERT_TRUE(write(request).has_value());
  EXPECT_EQ(stored("k")->expires_at_ms, epoch_ms + 61'000);
  ASSERT_TRUE(write(put_request("k", "for ever")).has_value());
  EXPECT_EQ(stored("k")->expires_at_ms, std::nullopt);
}

TEST_F(WriterTest, AFailedConditionNamesTheLiveVersion) {
  const Version current = write(put_request("k", "v")).value().version;
  const WriteAnswer failed = write(with(put_request("k", "w"), Condition::Kind::if_absent)).value();
  EXPECT_EQ(failed.kind, Kind::condition_failed);
  EXPECT_EQ(failed.version, current);
  const WriteAnswer nothing = write(with(remove_request("never"), Condition::Kind::if_present)).value();
  EXPECT_EQ(nothing.kind, Kind::condition_failed);
  EXPECT_TRUE(nothing.version.is_nil());
  EXPECT_EQ(stored_bytes("k"), "v");
}

// Stamping again
// -------------------------------------------------------------------------------------------------------

TEST_F(WriterTest, AWriteBelowTheCurrentVersionIsStampedAgainJustAboveIt) {
  given({put("k", "from a fast clock", 5'000'000)});
  const WriteAnswer answer = write(put_request("k", "mine")).value();
  EXPECT_EQ(answer.kind, Kind::replaced);
  EXPECT_EQ(answer.version, HybridClock::stamp_above(version(5'000'000, 5'000'000), OpId(1)));
  EXPECT_EQ(store_.calls(), 1U) << "by the store itself";
  EXPECT_EQ(stored_bytes("k"), "mine");
}

TEST_F(WriterTest, AKeyThatIsFarAheadDoesNotMoveTheClock) {
  given({put("far", "v", 5'000'000)});
  ASSERT_TRUE(write(put_request("far", "mine")).has_value());
  EXPECT_EQ(write(put_request("other", "v")).value().version.ms(), epoch_ms + 1000);
}

TEST_F(WriterTest, ConditionsAreDecidedAboveAFarNewerRecord) {
  given({put("k", "v", 5'000'000)});
  const Version newest = version(5'000'000, 5'000'000);
  EXPECT_EQ(write(with(put_request("k", "w"), Condition::Kind::if_absent)).value().version, newest);
  EXPECT_EQ(write(with(put_request("k", "w"), Condition::Kind::if_version, version(1, 1))).value().kind,
            Kind::condition_failed);
  EXPECT_EQ(write(with(put_request("k", "w"), Condition::Kind::if_version, newest)).value().kind, Kind::replaced);
  EXPECT_EQ(write(with(remove_request("k"), Condition::Kind::if_present)).value().kind, Kind::deleted);
}

// However often others come first: each time a stamp above what the store has shown, and always the same op id.
TEST_F(WriterTest, AnOvertakenWriteIsNeverRefused) {
  std::vector<Version> currents;
  ScriptedStore overtaking([&](const Mutation& mutation) {
    if (currents.size() == 20) return Outcome{Verdict::applied, {}, mutation.version, mutation.version, false};
    currents.push_back(version(10'000'000 + 1000 * currents.size(), 77));
    return Outcome{Verdict::superseded, {}, {}, currents.back(), false};
  });
  EXPECT_TRUE(write_to(overtaking, put_request("k", "v")).has_value());
  ASSERT_EQ(overtaking.asked.size(), 21U);
  for (std::size_t i = 1; i < overtaking.asked.size(); ++i) {
    EXPECT_EQ(overtaking.asked[i].version, HybridClock::stamp_above(currents[i - 1], OpId(1))) << i;
    EXPECT_EQ(overtaking.asked[i].value.bytes, "v");
    EXPECT_TRUE(overtaking.asked[i].may_restamp);
  }
  EXPECT_EQ(ops_.drawn, 1U);
}

TEST_F(WriterTest, ALockIsHeldForItsTimeAlthoughAClockWasAhead) {
  given({remove("lock", 5'000'000)});
  WriteRequest request = with(put_request("lock", "mine"), Condition::Kind::if_absent);
  request.ttl_seconds = 1;
  EXPECT_EQ(write(request).value().kind, Kind::created);
  time_.set_wall_ms(epoch_ms + 1999);
  EXPECT_EQ(write(request).value().kind, Kind::condition_failed);
  time_.set_wall_ms(epoch_ms + 2000);
  EXPECT_EQ(write(request).value().kind, Kind::created);
}

TEST_F(WriterTest, AWriteThatIsTooOldIsNotSentAgain) {
  ScriptedStore store([](const Mutation&) { return Outcome{Verdict::too_old, {}, {}, version(9'000'000, 9), false}; });
  const auto answer = write_to(store, put_request("k", "v"));
  ASSERT_FALSE(answer.has_value());
  EXPECT_EQ(answer.error().code, ErrorCode::outcome_unknown);
  EXPECT_FALSE(answer.error().retryable());
  EXPECT_EQ(store.asked.size(), 1U);
}

TEST_F(WriterTest, AFreshOperationNeedsNoHistoryToProveThatItWasNotApplied) {
  std::vector<Mutation> many;
  for (std::uint64_t i = 0; i <= limits::history_entries_min; ++i)
    many.push_back(put("k", "v", 5'000'000 + i * 20'000));
  given(std::move(many));
  EXPECT_EQ(write(put_request("k", "mine")).value().kind, Kind::replaced);
  EXPECT_EQ(store_.calls(), 2U);
  EXPECT_EQ(stored_bytes("k"), "mine");
}

// The client libraries send an Idempotency-Key with every write. A key whose versions come from a clock that was ahead
// must not refuse them until that time has come.
TEST_F(WriterTest, AKeyThatWasOftenWrittenByAFastClockTakesKnownOperationsToo) {
  std::vector<Mutation> many;
  for (std::uint64_t i = 0; i <= limits::history_entries_min; ++i)
    many.push_back(put("k", "v", 5'000'000 + i * 20'000));
  given(std::move(many));
  for (std::uint64_t op = 500; op < 503; ++op) {
    const auto answer = write(with_op(put_request("k", std::to_string(op)), op));
    EXPECT_TRUE(answer.has_value()) << answer.error().message;
  }
  EXPECT_EQ(stored_bytes("k"), "502");
}

// The same operation again
// ---------------------------------------------------------------------------------------------

TEST_F(WriterTest, ARepeatedOperationIsAnsweredAsTheFirstTime) {
  const WriteAnswer first = write(with_op(put_request("k", "mine"), 500)).value();
  ASSERT_TRUE(write(put_request("k", "of another")).has_value());
  const WriteAnswer again = write(with_op(put_request("k", "mine"), 500)).value();
  EXPECT_TRUE(again.replayed);
  EXPECT_EQ(again.kind, first.kind);
  EXPECT_EQ(again.version, first.version);
  EXPECT_EQ(stored_bytes("k"), "of another");
  EXPECT_EQ(ops_.drawn, 1U) << "an operation with a name needs no random one";
}

TEST_F(WriterTest, ALostAnswerIsFoundAgainByItsOpId) {
  store_.lose_answers(1);
  EXPECT_EQ(write(with_op(put_request("k", "v"), 500)).error().code, ErrorCode::outcome_unknown);
  const WriteAnswer again = write(with_op(put_request("k", "v"), 500)).value();
  EXPECT_TRUE(again.replayed);
  EXPECT_EQ(again.kind, Kind::created);
  EXPECT_EQ(again.version, stored("k")->version);
}

TEST_F(WriterTest, ErrorsPassAndAreNotTriedAgain) {
  store_.fail_next(1, {ErrorCode::storage_full, "no room"});
  const auto answer = write(put_request("k", "v"));
  ASSERT_FALSE(answer.has_value());
  EXPECT_EQ(answer.error().code, ErrorCode::storage_full);
  EXPECT_EQ(answer.error().message, "no room");
  EXPECT_EQ(store_.calls(), 1U);
}

}  // namespace
}  // namespace armazem::test
