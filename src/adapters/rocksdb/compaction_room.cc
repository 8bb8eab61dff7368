#include "adapters/rocksdb/compaction_room.h"

#include <unistd.h>

#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "io/log.h"

namespace armazem::rocks {
namespace {

constexpr std::chrono::seconds pause_of_rocksdb{1};
constexpr std::chrono::seconds failure_remembered{30};

struct Compaction {
  std::vector<std::string> input;  // It is empty for CompactFiles, which RocksDB does not repeat.
  std::vector<std::string> output;
  bool is_hopeless = false;
};
// One thread begins a compaction, announces and creates each of its tables, and completes it.
thread_local Compaction this_compaction;

class YieldingTable final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  YieldingTable(std::unique_ptr<rocksdb::FSWritableFile> file, std::function<bool(std::uint64_t)> fits)
      : FSWritableFileOwnerWrapper(std::move(file)), fits_(std::move(fits)) {}

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
    if (fits_(data.size())) {
      rocksdb::IOStatus status = target()->Append(data, options, debug);
      if (!status.IsNoSpace()) return status;
    }
    rocksdb::IOStatus refusal = rocksdb::IOStatus::IOError("the disk has no room for this compaction");
    refusal.SetRetryable(true);
    return refusal;
  }
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           const rocksdb::DataVerificationInfo& /*unused*/, rocksdb::IODebugContext* debug) override {
    return Append(data, options, debug);
  }

 private:
  const std::function<bool(std::uint64_t)> fits_;
};

class YieldingCompactions final : public rocksdb::FileSystemWrapper {
 public:
  YieldingCompactions(const std::shared_ptr<rocksdb::FileSystem>& base, std::function<std::uint64_t()> flush_bytes)
      : FileSystemWrapper(base), flush_bytes_(std::move(flush_bytes)) {}
  [[nodiscard]] const char* Name() const override { return "YieldingCompactions"; }

  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewWritableFile(name, options, file, debug);
    if (!status.ok() || this_compaction.output.empty() || this_compaction.output.back() != name) return status;
    *file = std::make_unique<YieldingTable>(std::move(*file), [this, name](std::uint64_t bytes) {
      if (this_compaction.is_hopeless) return false;
      std::uint64_t free = 0;
      return !GetFreeSpace(name, {}, &free, nullptr).ok() || free >= flush_bytes_() + compaction_margin_bytes + bytes;
    });
    return status;
  }

 private:
  const std::function<std::uint64_t()> flush_bytes_;
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> with_yielding_compactions(const std::shared_ptr<rocksdb::FileSystem>& base,
                                                               std::function<std::uint64_t()> flush_bytes) {
  return std::make_shared<YieldingCompactions>(base, std::move(flush_bytes));
}

void CompactionWatch::OnCompactionBegin(rocksdb::DB* /*database*/, const rocksdb::CompactionJobInfo& job) {
  this_compaction.input = job.input_files;
}

void CompactionWatch::OnSubcompactionBegin(const rocksdb::SubcompactionJobInfo& /*job*/) {
  this_compaction.output.clear();
  const MutexLock lock(mutex_);
  if (MonotonicClock::now() >= forgets_at_) failed_inputs_.clear();
  this_compaction.is_hopeless = failed_inputs_.contains(this_compaction.input);
}

void CompactionWatch::OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& table) {
  if (table.reason == rocksdb::TableFileCreationReason::kCompaction) this_compaction.output.push_back(table.file_path);
}

// RocksDB uses no table of a failed compaction, but deletes them only after its pause.
void CompactionWatch::OnSubcompactionCompleted(const rocksdb::SubcompactionJobInfo& job) {
  const Compaction ended = std::exchange(this_compaction, {});
  if (!job.status.IsIOError()) return;
  for (const std::string& table : ended.output) std::ignore = ::truncate(table.c_str(), 0);
  if (ended.input.empty()) return;
  pause_end_ = MonotonicClock::now() + pause_of_rocksdb;
  const MutexLock lock(mutex_);
  if (failed_inputs_.empty()) {
    forgets_at_ = MonotonicClock::now() + failure_remembered;
    log::warn("a compaction has failed, so deleted data may keep its space", {{"error", job.status.ToString()}});
  }
  failed_inputs_.insert(ended.input);
}

}  // namespace armazem::rocks
