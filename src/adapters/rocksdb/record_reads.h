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
enum class Lookup : std::uint8_t { done, later };

// `later`: not all of it is in memory and the tier does not allow the disk, or the moment was overtaken. A record that a
// removed range hides is found as its tombstone. If `loan` is given, a large value may come there instead.
[[nodiscard]] Result<Lookup> find_record(const Engine& engine, std::string_view key, rocksdb::ReadTier tier,
                                         const Moment& moment, std::optional<Record>& into, bool with_value = true,
                                         Snapshot::Loan* loan = nullptr);

// Call it when a client has asked for the key by name.
inline void note_use(const Engine& engine, std::string_view key, const std::optional<Record>& record,
                     std::uint64_t now_ms) noexcept {
  if (engine.uses.is_on() && record && record->live_at(now_ms)) engine.uses.note(key, now_ms);
}

// These two return `read(moment)` for a moment that is not overtaken. They call it again if one is.
// On an event loop, it may return a read that has given up. The second try holds the writer up, which is why it succeeds.
template <class Read>
auto read_on_loop(const Engine& engine, const Read& read) {
  const Moment moment = engine.write_back->now();
  auto found = read(moment);
  if (!moment.is_overtaken) return found;
  if (const auto pause = engine.write_back->try_pause()) found = read(engine.write_back->now());
  return found;
}
// Fixing a moment makes RocksDB take all dirty entries, so it is the last resort.
template <class Read>
auto read_on_thread(const Engine& engine, const Read& read, int tries_without_fixing = 2) {
  for (int tried = 0; tried < tries_without_fixing; ++tried) {
    if (tried > 0) engine.write_back->let_batch_end();
    const Moment moment = engine.write_back->now();
    auto found = read(moment);
    if (moment.needs_fixing) break;
    if (!moment.is_overtaken) return found;
  }
  const FixedMoment fixed = engine.write_back->fix(record_parts);
  return read(fixed.moment());
}

// See Store::show_values.
[[nodiscard]] bool show_live_values(const Engine& engine, std::span<const std::string_view> keys, ReadTime time,
                                    ValueSink& sink);

[[nodiscard]] Result<Lookup> find_removals(const Engine& engine, rocksdb::ReadTier tier, const Moment& moment,
                                           RangeRemovals& into);

// Sets `in_doubt` if it leaves out a record that the batch of the time `batch_ms` may renew.
[[nodiscard]] Result<ScanPage> scan_page(const Engine& engine, const ScanRequest& request, std::uint64_t batch_ms,
                                         bool& in_doubt, const FixedMoment& moment);

// It says "later" only if it has failed, may not wait for the disk, or needs another moment. It then loads nothing more.
class EngineSource : public RecordSource {
 public:
  struct Options {
    bool is_on_loop = false;  // It then loads only what is in memory, and only a little of it.
    std::optional<ReadTime> time = {};  // The writer needs none.
    bool is_use = false;  // What it loads counts for the order of eviction.
  };
  // `engine` and `moment` must outlive the source.
  EngineSource(const Engine& engine, const Moment& moment, Options options) noexcept
      : engine_(engine), moment_(moment), options_(options) {}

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
  // `find(tier, value_bytes)` looks one record up.
  template <class Find>
  [[nodiscard]] Slot::State load(const Find& find);

  const Engine& engine_;
  const Moment& moment_;
  const Options options_;
  std::size_t loads_ = 0;
  LoopTime loop_time_;
  bool has_stopped_ = false;
  bool in_doubt_ = false;
  std::optional<Error> failure_;
};

}  // namespace armazem::rocks
