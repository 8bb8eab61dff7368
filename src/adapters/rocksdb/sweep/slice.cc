#include "adapters/rocksdb/sweep/slice.h"

#include <cstddef>
#include <cstdint>
#include <memory>

namespace armazem::rocks {
namespace {

// Writes wait for a slice, which takes a few milliseconds with these limits.
constexpr std::size_t slice_records_max = 4'096;
constexpr std::size_t slice_bytes_max = std::size_t{4} << 20;
constexpr std::uint64_t passed_deletions_max = 50'000;

}  // namespace

Result<std::optional<std::string>> walk_slice(Committer& committer, const KeyRange& range, const VisitRecord& visit) {
  const rocksdb::Slice end(range.end);
  rocksdb::ReadOptions read;
  read.fill_cache = false;
  read.iterate_upper_bound = &end;
  read.max_skippable_internal_keys = passed_deletions_max;
  const FixedMoment moment = committer.fix(TablePart::keys);
  const std::unique_ptr<rocksdb::Iterator> at = moment.iterate(records_at, read);
  at->Seek(range.first);
  std::size_t records = 0;
  std::size_t bytes = 0;
  for (bool goes_on = true; goes_on && at->Valid(); at->Next()) {
    if (const Result<StoredRecord> stored = decode_head(at->value().ToStringView())) {
      goes_on = visit(at->key().ToStringView(), *stored);
    }
    bytes += at->value().size();
    goes_on = goes_on && ++records < slice_records_max && bytes < slice_bytes_max;
  }
  std::optional<std::string> rest;
  if (at->Valid()) rest = at->key().ToString();
  // After too many deleted keys, the iterator names the last one that it has passed.
  const rocksdb::Status status =
      at->status().IsIncomplete() ? at->GetProperty("rocksdb.iterator.internal-key", &rest.emplace()) : at->status();
  if (!status.ok()) return fail(to_error(status, "reading records"));
  return rest;
}

}  // namespace armazem::rocks
