#include "adapters/rocksdb/compaction_room.h"

#include <unistd.h>

#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace armazem::rocks {
namespace {

// One thread begins a compaction, announces and creates each of its tables, and completes it.
thread_local std::vector<std::string> output_tables;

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
    if (!status.ok() || output_tables.empty() || output_tables.back() != name) return status;
    *file = std::make_unique<YieldingTable>(std::move(*file), [this, name](std::uint64_t bytes) {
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

void CompactionWatch::OnSubcompactionBegin(const rocksdb::SubcompactionJobInfo& /*job*/) {
  output_tables.clear();
  has_given_up_ = false;
}

void CompactionWatch::OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& table) {
  if (table.reason == rocksdb::TableFileCreationReason::kCompaction) output_tables.push_back(table.file_path);
}

// RocksDB uses no table of a failed compaction, but deletes them only after its pause.
void CompactionWatch::OnSubcompactionCompleted(const rocksdb::SubcompactionJobInfo& job) {
  const std::vector<std::string> tables = std::exchange(output_tables, {});
  if (!job.status.IsIOError()) return;
  for (const std::string& table : tables) std::ignore = ::truncate(table.c_str(), 0);
  has_given_up_ = true;
}

}  // namespace armazem::rocks
