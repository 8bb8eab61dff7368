// Reads the operations of a WriteBatch, which has only puts and deletes.
#pragma once

#include <rocksdb/write_batch.h>

#include <cstdint>
#include <optional>
#include <string_view>

#include "core/assert.h"

namespace armazem::rocks {

// It points into its batch.
struct BatchOperation {
  std::uint32_t family_id = 0;
  std::string_view key;
  std::optional<std::string_view> value;  // A delete has none.
};

template <class Use>
void for_each_operation(const rocksdb::WriteBatch& batch, const Use& use) {
  struct Handler final : rocksdb::WriteBatch::Handler {
    explicit Handler(const Use& given) : call(given) {}
    rocksdb::Status PutCF(std::uint32_t id, const rocksdb::Slice& key, const rocksdb::Slice& value) override {
      call(BatchOperation{id, key.ToStringView(), value.ToStringView()});
      return rocksdb::Status::OK();
    }
    rocksdb::Status DeleteCF(std::uint32_t id, const rocksdb::Slice& key) override {
      call(BatchOperation{id, key.ToStringView(), std::nullopt});
      return rocksdb::Status::OK();
    }
    const Use& call;
  } handler(use);
  const rocksdb::Status status = batch.Iterate(&handler);
  ARMAZEM_ASSERT(status.ok());
}

}  // namespace armazem::rocks
