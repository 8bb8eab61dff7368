// The dirty entries in the order of their keys, laid over RocksDB's iterators.
//
// It is for a database that takes no writes, and so cannot be given these entries: one that is open for reading, or has
// failed. Its table no longer changes.
//
// Thread rule: any thread.
#pragma once

#include <rocksdb/iterator.h>
#include <rocksdb/slice.h>

#include <array>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "adapters/rocksdb/table/record_table.h"

namespace armazem::rocks {

class Overlay {
 public:
  struct Item {
    std::string_view key;
    std::optional<std::string_view> value;  // Without one, the key is deleted.
  };

  // `table` must outlive it.
  explicit Overlay(RecordTable& table);

  // The result only moves forward, and must not outlive this. `end` is the upper bound of `stored`, or null.
  [[nodiscard]] std::unique_ptr<rocksdb::Iterator> over(std::unique_ptr<rocksdb::Iterator> stored, FamilyIndex family,
                                                        const rocksdb::Slice* end) const;

 private:
  std::array<std::vector<Item>, family_count> items_;
};

}  // namespace armazem::rocks
