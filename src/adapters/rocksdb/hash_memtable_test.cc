// The hash write buffer against RocksDB's skip list. ARMAZEM_TEST_SEED chooses other operations.
#include "adapters/rocksdb/hash_memtable.h"

#include <gtest/gtest.h>
#include <malloc.h>
#include <rocksdb/comparator.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/write_buffer_manager.h>

#include <array>
#include <atomic>
#include <cstdlib>
#include <deque>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "adapters/rocksdb/opened_into.h"
#include "core/text.h"

namespace armazem::rocks {
namespace {

class MemoryDatabase {
 public:
  explicit MemoryDatabase(bool hashes, std::size_t buffer_bytes = std::size_t{256} << 10) {
    options_.env = env_.get();
    options_.create_if_missing = true;
    options_.allow_concurrent_memtable_write = false;
    options_.write_buffer_size = buffer_bytes;
    options_.write_buffer_manager = std::make_shared<rocksdb::WriteBufferManager>(8 * buffer_bytes);
    if (hashes) options_.memtable_factory = hash_memtables();
    reopen();
  }
  // What is not flushed comes back from the log.
  void reopen() {
    db_.reset();
    rocksdb::DB* opened = nullptr;
    const rocksdb::Status status = rocksdb::DB::Open(options_, "/data", OpenedInto(opened));
    if (!status.ok()) throw std::runtime_error(status.ToString());
    db_.reset(opened);
  }
  rocksdb::DB* operator->() const { return db_.get(); }
  [[nodiscard]] std::size_t counted_bytes() const { return options_.write_buffer_manager->memory_usage(); }

  [[nodiscard]] std::string get(const std::string& key, const rocksdb::Snapshot* snapshot = nullptr) const {
    std::string value;
    const rocksdb::Status status = db_->Get(reading(snapshot), key, &value);
    return status.ok() ? value : status.ToString();
  }
  [[nodiscard]] std::unique_ptr<rocksdb::Iterator> iterator(const rocksdb::Snapshot* snapshot = nullptr) const {
    return std::unique_ptr<rocksdb::Iterator>(db_->NewIterator(reading(snapshot)));
  }

 private:
  static rocksdb::ReadOptions reading(const rocksdb::Snapshot* snapshot) {
    rocksdb::ReadOptions read;
    read.snapshot = snapshot;
    return read;
  }

  const std::unique_ptr<rocksdb::Env> env_{rocksdb::NewMemEnv(rocksdb::Env::Default())};
  rocksdb::Options options_;
  std::unique_ptr<rocksdb::DB> db_;
};

std::string entry_at(const rocksdb::Iterator& at) {
  return at.Valid() ? at.key().ToString() + "=" + at.value().ToString() : at.status().ToString();
}

// Does the same to a database of each kind.
class Twins {
 public:
  explicit Twins(std::uint64_t seed) : random_(seed) {}
  Twins(const Twins&) = delete;
  Twins& operator=(const Twins&) = delete;
  ~Twins() { release(0); }

  void step() {
    const std::uint64_t kind = random_() % 1000;
    if (kind < 550) return write();
    if (kind < 850) return compare_get();
    if (kind < 970) return compare_walk();
    if (kind < 996) return hold();
    if (kind < 999) {
      for (MemoryDatabase& db : dbs_) ASSERT_TRUE(db->Flush({}).ok());
      return;
    }
    release(0);
    for (MemoryDatabase& db : dbs_) db.reopen();
  }

 private:
  struct Held {
    std::array<const rocksdb::Snapshot*, 2> snapshots{};
    std::array<std::unique_ptr<rocksdb::Iterator>, 2> iterators{};
  };

  // Keys end before, at and after the eight bytes that are sorted at a time, and many begin with others.
  std::string any_key() {
    constexpr std::array<std::size_t, 8> prefix_sizes{0, 5, 6, 7, 8, 14, 15, 130};
    constexpr std::array<char, 4> letters{'\0', 'a', 'p', '\xFF'};
    std::string key(prefix_sizes.at(random_() % prefix_sizes.size()), 'p');
    for (std::uint64_t left = random_() % 5; left > 0; --left) key.push_back(letters.at(random_() % letters.size()));
    return key;
  }

  void write() {
    rocksdb::WriteBatch batch;
    for (std::uint64_t left = 1 + random_() % 12; left > 0; --left) {
      const bool deletes = random_() % 5 == 0;
      ASSERT_TRUE((deletes ? batch.Delete(any_key()) : batch.Put(any_key(), std::to_string(random_()))).ok());
    }
    for (MemoryDatabase& db : dbs_) ASSERT_TRUE(db->Write({}, &batch).ok());
  }

  Held* any_held() { return held_.empty() || random_() % 2 == 0 ? nullptr : &held_[random_() % held_.size()]; }

  void compare_get() {
    const Held now;
    const Held* const old = any_held();
    const Held& at = old != nullptr ? *old : now;
    const std::string key = any_key();
    ASSERT_EQ(dbs_[1].get(key, at.snapshots[1]), dbs_[0].get(key, at.snapshots[0]));
  }

  void compare_walk() {
    Held fresh;
    Held* const old = any_held();
    const bool reuses = old != nullptr && random_() % 2 == 0;
    for (std::size_t i = 0; i < dbs_.size() && !reuses; ++i) {
      fresh.iterators.at(i) = dbs_.at(i).iterator(old != nullptr ? old->snapshots.at(i) : nullptr);
    }
    auto& iterators = reuses ? old->iterators : fresh.iterators;
    for (int step = 0; step < 40; ++step) {
      const std::uint64_t move = random_() % (step > 0 && iterators[0]->Valid() ? 40 : 4);
      const std::string key = any_key();
      for (const auto& at : iterators) move_by(*at, move, key);
      ASSERT_EQ(entry_at(*iterators[1]), entry_at(*iterators[0]));
    }
  }
  static void move_by(rocksdb::Iterator& at, std::uint64_t move, const std::string& key) {
    switch (move) {
      case 0: return at.Seek(key);
      case 1: return at.SeekForPrev(key);
      case 2: return at.SeekToFirst();
      case 3: return at.SeekToLast();
      default: return move < 14 ? at.Prev() : at.Next();
    }
  }

  void hold() {
    release(3);
    held_.push_back({{dbs_[0]->GetSnapshot(), dbs_[1]->GetSnapshot()}, {dbs_[0].iterator(), dbs_[1].iterator()}});
  }
  void release(std::size_t kept) {
    for (; held_.size() > kept; held_.pop_front()) {
      for (std::size_t i = 0; i < dbs_.size(); ++i) dbs_.at(i)->ReleaseSnapshot(held_.front().snapshots.at(i));
    }
  }

  std::mt19937_64 random_;
  std::array<MemoryDatabase, 2> dbs_{MemoryDatabase(false), MemoryDatabase(true)};
  std::deque<Held> held_;
};

TEST(HashMemtable, AgreesWithTheSkipList) {
  const char* const given = std::getenv("ARMAZEM_TEST_SEED");
  const std::uint64_t seed = parse_digits<std::uint64_t>(given != nullptr ? given : "").value_or(1);
  SCOPED_TRACE("ARMAZEM_TEST_SEED=" + std::to_string(seed));
  Twins twins(seed);
  for (int step = 0; step < 20'000 && !HasFailure(); ++step) twins.step();
}

// Among 300,000 keys, about ten pairs have the same hash of 32 bits.
TEST(HashMemtable, KeysWithTheSameHashStayApartAndTheIndexIsCounted) {
  constexpr int keys = 300'000;
  const MemoryDatabase db(true, std::size_t{64} << 20);
  rocksdb::WriteBatch batch;
  for (int i = 0; i < keys; ++i) ASSERT_TRUE(batch.Put(std::to_string(i), std::to_string(i)).ok());
  ASSERT_TRUE(db->Write({}, &batch).ok());
  for (int i = 0; i < keys; ++i) ASSERT_EQ(db.get(std::to_string(i)), std::to_string(i));
  // An entry has at most 22 bytes. The index adds a link of 16 bytes and two slots of 8.
  EXPECT_GT(db.counted_bytes(), std::size_t{keys} * (22 + 32));
}

// Each batch gives a growing number of keys the number of that batch, so a reader can tell what it must see.
TEST(HashMemtable, ReadersSeeWholeBatchesBesideAWriter) {
  constexpr int batches = 600;
  const MemoryDatabase db(true);
  const auto name_of = [](int number) { return "key " + std::to_string(10'000 + number); };
  std::atomic<int> written{0};
  const auto read = [&] {
    for (int at_least = 0; at_least < batches && !HasFailure(); at_least = written) {
      const auto at = db.iterator();
      at->SeekToFirst();
      if (!at->Valid() && at_least == 0) continue;
      const std::string number = at->value().ToString();
      int count = 0;
      for (; at->Valid(); at->Next()) ASSERT_EQ(entry_at(*at), name_of(count++) + "=" + number);
      ASSERT_EQ(std::to_string(count), number);
      ASSERT_GE(count, at_least);
      ASSERT_GE(parse_digits<unsigned>(db.get(name_of(count - 1))).value_or(0), count);
    }
  };
  const std::array<std::jthread, 2> readers{std::jthread(read), std::jthread(read)};
  for (int number = 1; number <= batches; ++number) {
    rocksdb::WriteBatch batch;
    for (int i = 0; i < number; ++i) EXPECT_TRUE(batch.Put(name_of(i), std::to_string(number)).ok());
    EXPECT_TRUE(db->Write({}, &batch).ok());
    written = number;
  }
}

TEST(HashMemtableOptions, AnotherOrderIsRefused) {
  const std::unique_ptr<rocksdb::Env> env(rocksdb::NewMemEnv(rocksdb::Env::Default()));
  rocksdb::Options options;
  options.env = env.get();
  options.create_if_missing = true;
  options.allow_concurrent_memtable_write = false;
  options.memtable_factory = hash_memtables();
  options.comparator = rocksdb::ReverseBytewiseComparator();
  rocksdb::DB* opened = nullptr;
  const rocksdb::Status status = rocksdb::DB::Open(options, "/data", OpenedInto(opened));
  const std::unique_ptr<rocksdb::DB> db(opened);
  EXPECT_NE(status.ToString().find("bytewise"), std::string::npos) << status.ToString();
}

// RocksDB takes them for a part of its arena, and only calls their destructors.
TEST(HashMemtableIterators, FreeTheirMemory) {
  constexpr std::size_t iterators = 20'000;
  const MemoryDatabase database(true);
  ASSERT_TRUE(database->Put({}, "key", "value").ok());
  const std::size_t before = mallinfo2().uordblks;
  for (std::size_t i = 0; i < iterators; ++i) database.iterator()->SeekToFirst();
  EXPECT_LT(mallinfo2().uordblks, before + iterators * sizeof(void*));
}

}  // namespace
}  // namespace armazem::rocks
