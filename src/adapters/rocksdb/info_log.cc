#include "adapters/rocksdb/info_log.h"

#include <string>
#include <utility>

namespace armazem::rocks {
namespace {

class LossyFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  using FSWritableFileOwnerWrapper::FSWritableFileOwnerWrapper;

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
    target()->Append(data, options, debug).PermitUncheckedError();
    return rocksdb::IOStatus::OK();
  }
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           const rocksdb::DataVerificationInfo& /*unused*/, rocksdb::IODebugContext* debug) override {
    return Append(data, options, debug);
  }
};

class LossyFiles final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  [[nodiscard]] const char* Name() const override { return "LossyFiles"; }

  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewWritableFile(name, options, file, debug);
    if (status.ok()) *file = std::make_unique<LossyFile>(std::move(*file));
    return status;
  }
};

class LossyInfoLog final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  [[nodiscard]] const char* Name() const override { return "LossyInfoLog"; }

  // The base class's version makes RocksDB's usual logger, on a file from NewWritableFile.
  rocksdb::IOStatus NewLogger(const std::string& name, const rocksdb::IOOptions& options,
                              std::shared_ptr<rocksdb::Logger>* logger, rocksdb::IODebugContext* debug) override {
    return LossyFiles(target_).FileSystem::NewLogger(name, options, logger, debug);
  }
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> with_lossy_info_log(const std::shared_ptr<rocksdb::FileSystem>& base) {
  return std::make_shared<LossyInfoLog>(base);
}

}  // namespace armazem::rocks
