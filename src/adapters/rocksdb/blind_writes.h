// Decides when a write may replace a record without reading it. With much data, that read costs more than the write.
//
// The old record gives a plain SET four things (docs/adr/0027):
// - Its history, which recognises a repeated request with an Idempotency-Key. A filter has one bit for many keys, and
//   the bit is set if one of them has a history that is not anonymous. Such keys are always read.
// - The pages to drop, if it is the head of a collection. Heads set that bit, too.
// - The entry of its expiry, which would stay in the index until it is due. An expiry that is not near sets that bit.
// - A lower bound for the new version. The highest version of the whole store is one, too.
//
// None of this is stored. When a blind write is first wanted, a thread reads all records once, and the writer reports each
// record that it writes. Until that survey has ended, every write reads. So does every write while the highest version
// is ahead of the clock, because blind writes would spread that version to all keys.
//
// Thread rule: the writer's executor.
#pragma once

#include <atomic>
#include <bitset>
#include <cstdint>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "adapters/rocksdb/database.h"
#include "core/record.h"
#include "core/seeded_hash.h"

namespace armazem::rocks {

class BlindWrites {
 public:
  // `database` must outlive this.
  explicit BlindWrites(Database& database) noexcept : database_(database) {}

  // To be called before the record is written, because a write that fails may still take effect.
  void note(std::string_view key, const Record& record);
  // The bound for Slot::unread_up_to; nullopt: the record must be read. `now_ms` is the store's clock.
  [[nodiscard]] std::optional<Tick> allow(std::string_view key, std::uint64_t now_ms);

 private:
  static constexpr std::size_t word_bits = 64;
  struct Summary {
    std::vector<std::bitset<word_bits>> must_be_read;  // It is empty until the first such key.
    Tick highest;
  };
  enum class Survey : std::uint8_t { not_begun, running, ended, merged };

  [[nodiscard]] std::size_t bit_of(std::string_view key) const noexcept;
  void add(Summary& summary, std::string_view key, const Record& record) const;
  void survey(const std::stop_token& stop);
  // Returns the key at which to go on, an empty one at the end, or nullopt if a record cannot be read.
  [[nodiscard]] std::optional<std::string> survey_from(FamilyIndex family, const std::string& first);
  void merge_survey();

  Database& database_;
  const SeededHash hash_;
  Summary known_;
  Summary surveyed_;  // It belongs to the survey's thread until that has ended.
  std::atomic<Survey> state_{Survey::not_begun};  // After a failure it stays `running`.
  std::jthread thread_;
};

}  // namespace armazem::rocks
