// The contract of ChangeLog for transactions and expiries.
#include "contract/change_log_contract.h"
#include "support/scripted_transaction.h"

namespace armazem::test {
namespace {

// "name=value", "name deleted" or "name expired".
std::vector<std::string> events_of(const std::vector<Change>& changes) {
  std::vector<std::string> events;
  events.reserve(changes.size());
  for (const Change& change : changes) {
    const std::string end = change.expired_at_ms ? " expired" : " deleted";
    events.push_back(change.key.text() + (change.value ? "=" + change.value->bytes.value() : end));
  }
  return events;
}

TEST_P(ChangeLogContract, ATransactionLeavesOneChangeForEachKeyThatItChanged) {
  apply_one(put("gone", "v", 1));
  const Script all = script({"twice", "gone", "absent", "read", "replaced below"}, [](TransactionView& view) {
    add_at(view, 0, 1);
    add_at(view, 0, 1);
    view.remove(1);
    view.remove(2);
    add_at(view, 4, 1);
    view.commit();
    return "";
  });
  all->keys[4].key = Key::internal("note");
  value_of(executor_.run(store().write({{}, {all, increment("twice")}}, {}, soon())));
  EXPECT_EQ(events_of(read_all()), (std::vector<std::string>{"gone=v", "twice=2", "gone deleted", "twice=3"}));
}

TEST_P(ChangeLogContract, AnExpiryLeavesOneChangeWithTheVersionOfItsValue) {
  time_.set_wall_ms(epoch_ms + 100);
  apply({expiring(put("deleted", "v", 1), 10), expiring(put("swept", "v", 2), 10)});
  const LogPoint written = state().newest;
  apply_one(remove("deleted", 20));
  for (int step = 0; step < 2; ++step) value_of(executor_.run(store().expire({}, soon())));
  apply_one(remove("swept", 30));
  under_test_->reopen();
  const std::vector<Change> changes = read_all({written});
  ASSERT_EQ(events_of(changes), (std::vector<std::string>{"deleted expired", "swept expired"}));
  EXPECT_EQ(changes[0].version, version(1, 1));
  EXPECT_EQ(changes[1].version, version(2, 2));
  EXPECT_EQ(changes[1].expired_at_ms, epoch_ms + 10);
}

}  // namespace
}  // namespace armazem::test
