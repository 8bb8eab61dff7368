#include "adapters/rocksdb/table/record_table.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <vector>

namespace armazem::rocks {
namespace {

using Value = std::optional<std::string>;

// The table over a map in place of RocksDB. It knows the value of each key after each batch.
class TableModel {
 public:
  explicit TableModel(unsigned seed) : random_(seed) {}

  void step() {
    switch (random_() % 8) {
      case 0: return spill_some();
      case 1:
      case 2: return write();
      case 3: return begin_read();
      default: return end_read();
    }
  }
  void expect_bounds() {
    while (table_.dirty_bytes() > 0) spill_some();
    EXPECT_EQ(table_.dirty_keys(), 0U);
    EXPECT_LE(table_.bytes(), table_.bytes_max());
    for (const auto& [key, values] : written_) EXPECT_EQ(stored_[key], values.rbegin()->second) << key;
    EXPECT_GT(answers_, 1'000);
  }

 private:
  struct Miss {
    std::string key;
    std::uint64_t position;
  };

  std::string any_key() { return std::to_string(random_() % (random_() % 4 == 0 ? 2'000 : 20)); }
  Value value_at(const std::string& key, std::uint64_t position) {
    const auto& values = written_.try_emplace(key, std::map<std::uint64_t, Value>{{0, std::nullopt}}).first->second;
    return std::prev(values.upper_bound(position))->second;
  }

  void write() {
    const std::string key = any_key();
    const std::size_t size = random_() % 50 == 0 ? 20'000 : random_() % 400;
    const Value value = random_() % 5 == 0 ? Value() : std::to_string(position_) + std::string(size, 'v');
    value_at(key, 0);
    written_[key][++position_] = value;
    const Operation operation =
        value ? Operation{OperationKind::record, key, *value} : Operation{OperationKind::removal, key};
    table_.apply({&operation, 1}, position_);
  }

  void spill_some() {
    if (table_.frozen(TablePart::keys).empty()) table_.freeze(TablePart::keys, position_);
    const std::span<TableEntry* const> frozen = table_.frozen(TablePart::keys);
    const std::size_t count = std::min<std::size_t>(frozen.size(), 1 + random_() % 4);
    for (const TableEntry* const entry : frozen.first(count)) {
      stored_[std::string(entry->key())] = entry->kind == OperationKind::record ? Value(entry->value()) : Value();
    }
    table_.release(TablePart::keys, count);
  }

  // A reader's moment may be a few batches old.
  void begin_read() {
    const Miss read{any_key(), position_ - std::min<std::uint64_t>(position_, random_() % 3)};
    const auto check = [&](const RecordTable::Held& held) {
      EXPECT_EQ(held.kind == OperationKind::record ? Value(held.value) : Value(), value_at(read.key, read.position));
      ++answers_;
    };
    if (table_.find(KeySpace::records, read.key, read.position, check) == RecordTable::Found::no)
      misses_.push_back(read);
  }

  // Writes and spills have come between the miss and the read of RocksDB.
  void end_read() {
    if (misses_.size() < 5) return begin_read();
    const Miss read = misses_.front();
    misses_.erase(misses_.begin());
    const Value stored = stored_[read.key];
    const auto offered = stored ? std::optional(Operation{OperationKind::record, read.key, *stored}) : std::nullopt;
    if (!table_.offer(read.key, offered, read.position)) return;
    EXPECT_EQ(stored, value_at(read.key, read.position));
    ++answers_;
  }

  std::mt19937 random_;
  RecordTable table_{{.bytes_max = std::size_t{64} << 10, .key_bytes = std::size_t{32} << 10, .page_bytes = 1}};
  std::uint64_t position_ = 0;
  std::map<std::string, std::map<std::uint64_t, Value>> written_;
  std::map<std::string, Value> stored_;
  std::vector<Miss> misses_;
  int answers_ = 0;
};

TEST(RecordTable, AReadHasTheValueOfItsMomentOrLearnsThatItWasOvertaken) {
  for (unsigned seed = 1; seed <= 20 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    TableModel model(seed);
    for (int step = 0; step < 20'000 && !HasFailure(); ++step) model.step();
    model.expect_bounds();
  }
}

TEST(RecordTable, ALargeValueStaysAsItIsWhileItIsRead) {
  RecordTable table({.bytes_max = std::size_t{1} << 20});
  const std::string first(100'000, '1');
  const std::string second(100'000, '2');
  const auto write = [&table](const std::string& value, std::uint64_t position) {
    const Operation operation{OperationKind::record, "key", value};
    table.apply({&operation, 1}, position);
  };
  write(first, 1);
  table.find(KeySpace::records, "key", 1, [&](const RecordTable::Held& held) {
    write(second, 2);
    EXPECT_EQ(held.value, first);
  });
  EXPECT_LT(table.bytes(), first.size() + second.size());
}

TEST(RecordTable, LargeValuesStayWithinAQuarterIfTheyAreUsedInParts) {
  RecordTable table({.bytes_max = std::size_t{1} << 20});
  const std::string value(100'000, 'v');
  const auto stays = [&](const std::string& key, bool is_used_in_parts) {
    EXPECT_TRUE(table.offer(key, Operation{OperationKind::record, key, value}, 0, is_used_in_parts));
    return table.bytes() > 0;
  };
  EXPECT_FALSE(stays("whole", false));
  for (int i = 0; i < 50; ++i) {
    EXPECT_TRUE(stays(std::to_string(i), true));
    EXPECT_LE(table.bytes(), table.bytes_max() / 4);
  }
}

TEST(RecordTable, ALentValueOutlivesLaterWritesAndTheOwnerOfTheTable) {
  auto table = std::make_shared<RecordTable>(RecordTable::Sizes{.bytes_max = std::size_t{1} << 20});
  const auto write = [&table](const std::string& value, std::uint64_t position) {
    const Operation operation{OperationKind::record, "key", value};
    table->apply({&operation, 1}, position);
  };
  write(std::string(100'000, '1'), 1);
  std::shared_ptr<const void> loan;
  std::string_view lent;
  table->find(KeySpace::records, "key", 1, [&](const RecordTable::Held& held) {
    loan = RecordTable::lend(table, held);
    lent = held.value;
  });
  write(std::string(100'000, '2'), 2);
  table.reset();
  EXPECT_EQ(lent, std::string(100'000, '1'));
}

}  // namespace
}  // namespace armazem::rocks
