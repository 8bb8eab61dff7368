// Reads records from the engine: by key, by range, and for a running transaction.
//
// Thread rule: any thread that has access to the engine (database.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string_view>

#include "adapters/rocksdb/commit/batch_clock.h"
#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/loop_time.h"
#include "adapters/rocksdb/range_removals.h"
#include "ports/store.h"

namespace armazem::rocks {

// How a lookup ended that did not fail.
enum class Lookup : std::uint8_t { done, needs_disk };

// `needs_disk`: not all of it is in memory, and the tier does not allow the disk. A record that a removed range hides
// is found as its tombstone.
[[nodiscard]] Result<Lookup> find_record(const Engine& engine, std::string_view key, rocksdb::ReadTier tier,
                                         std::optional<Record>& into, bool with_value = true,
                                         const rocksdb::Snapshot* snapshot = nullptr);

// See Store::show_values.
[[nodiscard]] bool show_live_values(const Engine& engine, std::span<const std::string_view> keys, ReadTime time,
                                    ValueSink& sink);

[[nodiscard]] Result<Lookup> find_removals(const Engine& engine, rocksdb::ReadTier tier,
                                           const rocksdb::Snapshot* snapshot, RangeRemovals& into);

// Sets `in_doubt` if it leaves out a record that the batch of the time `batch_ms` may renew.
[[nodiscard]] Result<ScanPage> scan_page(const Engine& engine, const ScanRequest& request, std::uint64_t batch_ms,
                                         bool& in_doubt, const rocksdb::Snapshot* snapshot = nullptr);

// It says "later" only if it has failed, or may not wait for the disk. It then loads nothing more.
class EngineSource : public RecordSource {
 public:
  struct Options {
    bool is_on_loop = false;  // It then loads only what is in memory, and only a little of it.
    const rocksdb::Snapshot* snapshot = nullptr;  // Without it, each record is read as it is at its turn.
    std::optional<ReadTime> time = {};  // The writer needs none.
  };
  // `engine` must outlive the source.
  EngineSource(const Engine& engine, Options options) noexcept : engine_(engine), options_(options) {}

  void load_record(Slot& slot) override;
  void load_page(PageSlot& page) override;
  std::optional<KeyListing> list_keys(const KeyQuery& query) override;
  [[nodiscard]] bool is_local() const noexcept override { return true; }

  [[nodiscard]] const std::optional<Error>& failure() const noexcept { return failure_; }
  // Returns whether it has shown a record as expired that the batch in progress may renew.
  [[nodiscard]] bool is_in_doubt() const noexcept { return in_doubt_; }

 protected:
  void fail_with(Error error) { failure_ = std::move(error); }

 private:
  [[nodiscard]] Slot::State load(std::string_view key, std::optional<Record>& record);

  const Engine& engine_;
  const Options options_;
  std::size_t loads_ = 0;
  LoopTime loop_time_;
  bool has_stopped_ = false;
  bool in_doubt_ = false;
  std::optional<Error> failure_;
};

}  // namespace armazem::rocks
