#include "adapters/rocksdb/collections_check.h"

#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "adapters/common/tree_findings.h"
#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/held_files.h"
#include "adapters/rocksdb/record_codec.h"
#include "core/sweep.h"

namespace armazem::rocks {
namespace {

// Feeds a TreeCheck from a database that is open for reading only, and so does not change.
class StoredTrees {
 public:
  StoredTrees(const Engine& engine, const TimeSource& time, Deadline deadline)
      : moment_(engine.write_back->fix(all_parts)), time_(time), deadline_(deadline) {}

  // Returns nullopt if the time runs out.
  Result<std::optional<TreeReport>> check() {
    std::string after_pages(page_key_prefix);
    ++after_pages.back();
    scan(records_at, "", page_key_prefix, &StoredTrees::take_record);
    scan(records_at, after_pages, "", &StoredTrees::take_record);
    scan(purge_at, numbered_key(place_in(Lane::release, 0)), "", &StoredTrees::take_place);
    scan(records_at, page_key_prefix, after_pages, &StoredTrees::take_page);
    if (!status_.ok()) return fail(to_error(status_, "reading all records"));
    return is_late_ ? std::nullopt : std::optional(check_.finish());
  }

 private:
  using Take = void (StoredTrees::*)(std::string_view key, std::string_view stored);

  // An empty `end` is no bound.
  void scan(FamilyIndex family, std::string_view first, std::string_view end, Take take) {
    if (is_late_ || !status_.ok()) return;
    const rocksdb::Slice bound(end);
    rocksdb::ReadOptions read;
    read.fill_cache = false;
    if (!end.empty()) read.iterate_upper_bound = &bound;
    const std::unique_ptr<rocksdb::Iterator> at = moment_.iterate(family, read);
    for (at->Seek(first); at->Valid() && !is_late_; at->Next()) {
      std::invoke(take, this, at->key().ToStringView(), at->value().ToStringView());
      is_late_ = deadline_.expired(time_.now());
    }
    status_ = at->status();
  }

  void take_record(std::string_view key, std::string_view stored) {
    const Result<StoredRecord> found = decode_head(stored);
    if (found && found->record.value.form == ValueForm::paged) {
      check_.add_head(key, found->record.value.content_type, found->value);
    }
  }
  void take_place(std::string_view entry, std::string_view /*stored*/) {
    if (entry.size() > sizeof(std::uint64_t)) check_.add_place(entry.substr(sizeof(std::uint64_t)));
  }
  void take_page(std::string_view key, std::string_view stored) {
    const Result<StoredRecord> found = decode_head(stored);
    check_.add_page(key, found ? found->value : std::string_view());
  }

  const FixedMoment moment_;
  const TimeSource& time_;
  const Deadline deadline_;
  TreeCheck check_;
  rocksdb::Status status_;
  bool is_late_ = false;
};

Result<std::optional<TreeReport>> check_held_files(const RocksdbOptions& options, const TimeSource& time,
                                                   Deadline deadline) {
  const auto files = hold_files(options.path);
  if (!files) return fail(files.error());
  Engine engine(options, *files);
  const Result<bool> unfinished = open_and_check(options.path, engine, Replay::in_memory);
  if (!unfinished) return fail(unfinished.error());
  if (*unfinished) return std::optional(TreeReport());
  return StoredTrees(engine, time, deadline).check();
}

}  // namespace

void check_collections(const RocksdbOptions& options, const TimeSource& time, Deadline deadline, Findings& findings) {
  const Result<std::optional<TreeReport>> report = check_held_files(options, time, deadline);
  if (report) return add_tree_findings(*report, findings);
  if (report.error().code == ErrorCode::data_damaged) {
    return findings.problem(collections_check, report.error().message, "Restore a backup");
  }
  findings.note(collections_check, "not checked: " + report.error().message);
}

}  // namespace armazem::rocks
