// Cuts the power before the syncs of all files and of the directory. So the cuts meet every step of a checkpoint, a stop, a
// start and the migration. The writes are edits of pages and of large strings, and lists let RocksDB get ahead.
//
// ARMAZEM_SEEDS=N tries more seeds.
#include <gtest/gtest.h>
#include <rocksdb/db.h>

#include <atomic>
#include <cstdlib>
#include <format>
#include <mutex>
#include <random>

#include "adapters/rocksdb/log/batch.h"
#include "adapters/rocksdb/opened_into.h"
#include "adapters/rocksdb/record_codec.h"
#include "contract/rocksdb_fixture.h"
#include "ports/archive_source.h"
#include "support/paged_lists.h"
#include "support/unreliable_file_system.h"

namespace armazem::test {
namespace {

constexpr int listed_numbers = 3'000;
constexpr std::size_t large_text_bytes = 6'000;
constexpr std::size_t long_text_bytes = 17'000;  // It is edited in place.
constexpr int old_keys = 20;

// The steps repeat their letters, so the text sometimes returns to an earlier state.
void edit_text(std::string& text, int step) {
  text.resize(large_text_bytes, '.');
  text[static_cast<std::size_t>(step % 3) * 2'000] = static_cast<char>('a' + step % 2);
}

// Returns the offsets and texts that a step writes into the long text. It grows, and its old parts return, too.
std::vector<std::pair<std::size_t, std::string>> parts_of_step(int step) {
  const auto number = static_cast<std::size_t>(step);
  return {{long_text_bytes + 3 * number, "end"}, {number % 5 * 3'000, std::to_string(step % 2)}, {9'000 + number, "m"}};
}

void overwrite_long_text(TransactionView& view, std::size_t key, int step) {
  if (!view.get(key).live) view.put(key, text_value(""), {}, TransactionView::Write::edit);
  for (const auto& [offset, part] : parts_of_step(step)) view.overwrite(key, offset, part);
}

std::string long_text_after(int steps) {
  std::string text(long_text_bytes + 3 * static_cast<std::size_t>(steps), '\0');
  for (int step = 0; step < steps; ++step) {
    for (const auto& [offset, part] : parts_of_step(step)) text.replace(offset, part.size(), part);
  }
  return text;
}

// One batch counts the step, moves a number, edits both texts, and writes a key that fills the table.
Batch batch_of_step(int step) {
  const Script edit =
      script({"text", "filler " + std::to_string(step % 40), "long text"}, [step](TransactionView& view) {
        std::string text(view.get(0).bytes);
        edit_text(text, step);
        view.put(0, text_value(text), {}, TransactionView::Write::edit);
        view.put(1, text_value(std::string(3'000, 'f')), {}, TransactionView::Write::replacement);
        overwrite_long_text(view, 2, step);
        view.commit();
        return "";
      });
  return {{}, {move_number("from", "to"), edit, increment("steps")}};
}

// NOLINTNEXTLINE(bugprone-random-generator-seed): Each round seeds the generator.
class CutsAtSyncs : public RocksdbTest, public testing::WithParamInterface<std::chrono::milliseconds> {
 protected:
  struct Cut {
    std::string path;
    int durable_steps;
  };

  RocksdbOptions small_options(const std::string& path, std::shared_ptr<UnreliableFileSystem> files) {
    RocksdbOptions options = options_at(path);
    options.write_buffer_bytes = std::size_t{128} << 10;
    options.change_log_bytes_max = std::size_t{128} << 10;
    options.sync_interval = GetParam();
    options.test_file_system = std::move(files);
    return options;
  }
  std::unique_ptr<RocksdbStore> open_quietly(const std::string& path) {
    return open(small_options(path, std::make_shared<UnreliableFileSystem>(path)));
  }
  // Each sync makes a cut with this chance, and the first one after `must_cut_` is set.
  std::unique_ptr<RocksdbStore> open_with_cuts(const std::string& path, unsigned one_in) {
    const auto files = std::make_shared<UnreliableFileSystem>(path);
    files->before_each_sync([this, one_in, &files = *files] {
      const std::lock_guard lock(mutex_);
      if (!must_cut_.exchange(false) && random_() % one_in != 0) return;
      cuts_.push_back({dir_.sub("cut " + std::to_string(++cut_count_)), durable_steps_});
      files.copy_as_after_power_loss(cuts_.back().path, random_);
    });
    return open(small_options(path, files));
  }

  // Returns the number of steps, if the store is exactly as they leave it.
  int expect_whole_steps(RocksdbStore& store) {
    const int steps = static_cast<int>(parse_counter(bytes(store, "steps")).value_or(0));
    const std::vector<Script> sums = {sum_of_lists({"from"}), sum_of_lists({"to"})};
    for (const Script& sum : sums) EXPECT_EQ(executor_.run(store.read(*sum, 1 << 24, soon())).value(), Ending::done);
    const int moved_sum = steps * (steps - 1) / 2;
    EXPECT_EQ(sums[0]->answer,
              std::format("{} {}", listed_numbers - steps, listed_numbers * (listed_numbers - 1) / 2 - moved_sum));
    EXPECT_EQ(sums[1]->answer, std::format("{} {}", steps, moved_sum));
    std::string text;
    for (int step = 0; step < steps; ++step) edit_text(text, step);
    EXPECT_TRUE(steps == 0 || bytes(store, "text") == text) << "the text is not that of step " << steps;
    EXPECT_TRUE(steps == 0 || bytes(store, "long text") == long_text_after(steps)) << "after step " << steps;
    EXPECT_EQ(expect_unbroken_changes(store), 1 + 6 * static_cast<std::uint64_t>(steps));
    return steps;
  }
  // Returns the position of the last one.
  std::uint64_t expect_unbroken_changes(RocksdbStore& store) {
    const ChangeLogState state = executor_.run(store.change_log_state(soon())).value();
    for (LogPoint at = state.oldest; at.position < state.newest.position;) {
      const ChangePage page = executor_.run(store.read_changes({at}, soon())).value();
      // Old files may go meanwhile.
      EXPECT_TRUE(!page.lost || page.next.position <= executor_.run(store.change_log_state(soon())).value().oldest);
      at = page.next;
    }
    return state.newest.position;
  }

  void run_steps(const std::string& path, int count) {
    const auto store = open_with_cuts(path, 12);
    for (int step = expect_whole_steps(*store); count-- > 0; ++step) {
      ASSERT_TRUE(executor_.run(store->write(batch_of_step(step), {}, soon())));
      if (step % 3 == 0) executor_.run(store->hold_moment(soon())).value();
      // The archive gets only what is synced.
      const bool is_archived = step % 20 == 0 && store->archive_source().read({}).has_value();
      if (is_archived || GetParam().count() == 0) durable_steps_ = step + 1;
    }
    must_cut_ = true;  // The stop syncs. Chance alone leaves about one life in a thousand without a cut.
  }

  static std::uint64_t seed_count(std::uint64_t usual) {
    const char* const given = std::getenv("ARMAZEM_SEEDS");
    return given != nullptr ? std::strtoull(given, nullptr, 10) : usual;
  }

  std::mutex mutex_;
  std::mt19937_64 random_;
  std::vector<Cut> cuts_;
  int cut_count_ = 0;
  std::atomic<int> durable_steps_{0};
  std::atomic<bool> must_cut_{false};
};

TEST_P(CutsAtSyncs, LeaveWholeBatchesAndAllThatWereDurable) {
  for (std::uint64_t seed = 1; seed <= seed_count(4) && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    random_.seed(seed);
    durable_steps_ = 0;
    std::string path = dir_.sub("seed " + std::to_string(seed));
    ASSERT_TRUE(executor_.run(open_quietly(path)->write({{}, {push_numbers("from", listed_numbers)}}, {}, soon())));
    // Each life after the first begins with the files of a cut, so its start has a log to replay.
    for (int life = 0; life < 3; ++life) {
      run_steps(path, 60);
      ASSERT_FALSE(cuts_.empty());
      const Cut next = cuts_[random_() % cuts_.size()];
      for (const Cut& cut : std::exchange(cuts_, {})) {
        if (cut.path == next.path) continue;
        EXPECT_GE(expect_whole_steps(*open_quietly(cut.path)), cut.durable_steps) << cut.path;
        std::filesystem::remove_all(cut.path);
      }
      path = next.path;
      durable_steps_ = next.durable_steps;
    }
  }
  RecordProperty("cuts", cut_count_);
}

// As a killed program of format 6 leaves it: half of the keys and their changes are only in RocksDB's log.
void write_format_6(const std::string& path) {
  rocksdb::DBOptions options;
  options.create_if_missing = options.create_missing_column_families = options.avoid_flush_during_shutdown = true;
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  for (const char* name : {"default", "records", "purge", "changes", "tombstones", "meta"}) {
    families.emplace_back(name, rocksdb::ColumnFamilyOptions());
  }
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  rocksdb::DB* opened = nullptr;
  ASSERT_TRUE(rocksdb::DB::Open(options, path, families, &handles, rocks::OpenedInto(opened)).ok());
  const std::unique_ptr<rocksdb::DB> database(opened);
  ASSERT_TRUE(database->Put({}, handles[rocks::meta_at], "format", "6").ok());
  ASSERT_TRUE(database->Put({}, handles[rocks::meta_at], "change_log", "0123456789abcdef").ok());
  for (std::uint64_t number = 1; number <= old_keys; ++number) {
    const std::string name = std::to_string(number);
    std::optional<Record> record;
    std::ignore = apply(record, put(name, name, number), {});
    rocks::LogBatch change;
    change.add_change(name, record.value(), name);
    rocksdb::WriteBatch batch;
    ASSERT_TRUE(batch.Put(handles[rocks::records_at], name, rocks::encode_head(record.value()) + name).ok());
    const std::string entry = "\1\1" + std::string(change.changes());
    ASSERT_TRUE(batch.Put(handles[rocks::old_changes_at], rocks::numbered_key(number), entry).ok());
    ASSERT_TRUE(database->Write({}, &batch).ok());
    ASSERT_TRUE(number != old_keys / 2 || database->Flush({}, handles).ok());
  }
  for (auto* const handle : handles) ASSERT_TRUE(database->DestroyColumnFamilyHandle(handle).ok());
}

TEST_P(CutsAtSyncs, LeaveAnOlderFormatWholeDuringItsMigration) {
  for (std::uint64_t seed = 1; seed <= seed_count(2) && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    random_.seed(seed);
    const std::string path = dir_.sub("seed " + std::to_string(seed));
    write_format_6(path);
    open_with_cuts(path, 1);
    cuts_.push_back({path, 0});
    for (const Cut& cut : std::exchange(cuts_, {})) {
      SCOPED_TRACE(cut.path);
      const auto store = open_quietly(cut.path);
      EXPECT_EQ(executor_.run(store->change_log_state(soon())).value().id, "0123456789abcdef");
      const std::vector<Change> changes = executor_.run(store->read_changes({}, soon())).value().changes;
      ASSERT_EQ(changes.size(), std::size_t{old_keys});
      for (const Change& change : changes) EXPECT_EQ(bytes(*store, change.key.text()), std::to_string(change.position));
    }
  }
  RecordProperty("cuts", cut_count_);
}

INSTANTIATE_TEST_SUITE_P(SyncIntervals, CutsAtSyncs,
                         testing::Values(std::chrono::milliseconds(0), std::chrono::milliseconds(1'000)));

}  // namespace
}  // namespace armazem::test
