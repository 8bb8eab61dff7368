// A compaction never takes the room that the logs and the next flush need, and one that does not fit leaves no trace.
//
// The size of its output is unknown in advance, so it has to try. If RocksDB itself met the full disk, it could stop all
// writes. It would also demand room for the whole input of every later compaction, although that may be deleted data.
// So the compaction fails earlier, with an error that makes RocksDB try again a second later. With the same input, the tries
// of the next half minute fail before they write anything.
//
// Thread rule: any thread.
#pragma once

#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "core/mutex.h"
#include "core/time.h"

namespace armazem::rocks {

inline constexpr std::uint64_t compaction_margin_bytes = std::uint64_t{2} << 20;

// A compaction leaves `flush_bytes` and the margin free. The database must have a CompactionWatch among its listeners.
[[nodiscard]] std::shared_ptr<rocksdb::FileSystem> with_yielding_compactions(
    const std::shared_ptr<rocksdb::FileSystem>& base, std::function<std::uint64_t()> flush_bytes);

class CompactionWatch final : public rocksdb::EventListener {
 public:
  // Returns true during RocksDB's pause after a compaction that did not fit. It counts that one as running meanwhile.
  [[nodiscard]] bool has_given_up() const noexcept { return MonotonicClock::now() < pause_end_.load(); }

  void OnCompactionBegin(rocksdb::DB* database, const rocksdb::CompactionJobInfo& job) override;
  void OnSubcompactionBegin(const rocksdb::SubcompactionJobInfo& job) override;
  void OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& table) override;
  void OnSubcompactionCompleted(const rocksdb::SubcompactionJobInfo& job) override;

 private:
  std::atomic<MonotonicTime> pause_end_{MonotonicTime::min()};
  Mutex mutex_;
  std::set<std::vector<std::string>> failed_inputs_ GUARDED_BY(mutex_);
  MonotonicTime forgets_at_ GUARDED_BY(mutex_);
};

}  // namespace armazem::rocks
