// Walks over the stored records in slices, between which the store's writes go on.
//
// Thread rule: the store's strand.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "adapters/rocksdb/commit/committer.h"
#include "core/key_range.h"

namespace armazem::rocks {

// All keys of clients are in this range, and no internal one is.
[[nodiscard]] inline KeyRange client_keys_from(std::string first) { return {std::move(first), "\xFF"}; }

// It returns false if the slice should end after this record.
using VisitRecord = std::function<bool(std::string_view key, const StoredRecord& stored)>;

// Visits the first records of the range, as all committed batches have left them. It skips a record that is not well
// formed. Returns the key at which to go on, or nullopt at the end of the range.
[[nodiscard]] Result<std::optional<std::string>> walk_slice(Committer& committer, const KeyRange& range,
                                                            const VisitRecord& visit);

}  // namespace armazem::rocks
