// What the writer knows about all keys without reading them (docs/design/writes.md). It saves two kinds of reads.
//
// Absent keys: each job looks for several. One filter has every key with a record or a tombstone, except pages.
//
// Blind writes: the old record gives a plain SET four things. A second filter has the keys for which one of the first
// three may matter.
// - Its history, which recognises a repeated request with an Idempotency-Key, unless it is anonymous.
// - The pages to drop, if it is the head of a collection.
// - Its expiry, which the write must announce if it has passed, and whose entry must leave the index.
// - A lower bound for the new version. The highest version of the whole store is one, too. While that is ahead of the
//   clock, every write reads, because blind writes would spread it to all keys.
//
// A filter that lacks a key loses data. So nothing is stored, and new filters are used only after a survey has read all
// records. A survey begins when all batches are durable, and from then on the writer adds each key before it writes it.
// Filters never forget, so full ones are replaced by a further survey.
//
// Thread rule: the writer's executor.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>

#include "adapters/rocksdb/commit/committer.h"
#include "adapters/rocksdb/write/key_filter.h"
#include "core/record.h"
#include "core/seeded_hash.h"

namespace armazem::rocks {

class StoredKeys {
 public:
  // `committer` must outlive this. During a survey, the filters take up to twice `bytes_max`.
  StoredKeys(Committer& committer, std::size_t bytes_max) noexcept : committer_(committer), bytes_max_(bytes_max) {}

  // Begins and ends surveys. The database must be open for writes, and the current batch must be empty.
  void look_after();
  // To be called before the record is written, because a write that fails may still take effect.
  void note(std::string_view key, const Record& record);
  // Brings what the other calls need for this key into the processor's cache.
  void prefetch(std::string_view key) const noexcept;
  // Returns false if it does not know.
  [[nodiscard]] bool is_absent(std::string_view key) const noexcept;
  // Call it when a key was read and not found. Enough of these are worth a survey.
  void note_needless_read() noexcept { ++needless_reads_; }
  // The bound for Slot::unread_up_to; nullopt: the record must be read. `now_ms` is the store's clock.
  [[nodiscard]] std::optional<Tick> allow_blind_write(std::string_view key, std::uint64_t now_ms) noexcept;

 private:
  struct Filters {
    explicit Filters(std::size_t bytes) : stored(bytes - bytes / 4), must_be_read(bytes / 4) {}
    void add(std::uint64_t hash, const Record& record) noexcept;

    KeyFilter stored;
    KeyFilter must_be_read;
  };

  [[nodiscard]] bool is_survey_due() const noexcept;
  void begin_survey();
  void end_survey();
  // These two run on the survey's thread. The first returns false if it has not read all records.
  [[nodiscard]] bool survey(Database& database, const std::stop_token& stop);
  // Returns the key at which to go on, an empty one at the end, or nullopt if a record cannot be read.
  [[nodiscard]] std::optional<std::string> survey_from(Database& database, FamilyIndex family,
                                                       const std::string& first);

  Committer& committer_;
  const std::size_t bytes_max_;
  const SeededHash hash_;
  std::unique_ptr<Filters> trusted_;
  Tick highest_;
  bool wants_blind_writes_ = false;
  std::uint64_t needless_reads_ = 0;  // since the last survey

  std::unique_ptr<Filters> next_;  // It is set during a survey.
  // It belongs to the survey's thread until that has ended.
  struct Surveyed {
    bool is_complete = false;
    std::uint64_t keys = 0;
    Tick highest;
    MonotonicTime rests_until;
  } surveyed_;
  std::atomic<bool> has_survey_ended_{false};
  Counter surveys_{"armazem_store_key_surveys_total", "Times that the filter of stored keys was built."};
  std::jthread thread_;
};

}  // namespace armazem::rocks
