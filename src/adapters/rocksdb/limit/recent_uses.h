// Remembers when and how often keys were used, in a table of fixed size, so that a read writes nothing to the disk.
//
// A key has a cell in one of eight places. If all are taken, it displaces the one that would be evicted first. So with more keys
// than cells, the table has those that matter most. Two threads may overwrite each other's note, which only loses a hint.
//
// Thread rule: any thread, but only one calls `use_bytes`.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "core/seeded_hash.h"

namespace armazem::rocks {

class RecentUses {
 public:
  struct Use {
    std::uint64_t at_ms = 0;
    // As in Redis, it grows with the logarithm of the uses, and falls by one in each minute without any.
    std::uint8_t frequency = 0;
  };

  // Until the first call, and with 0 bytes, nothing is noted. Each size has a table of its own.
  void use_bytes(std::size_t bytes, bool keeps_frequent);

  [[nodiscard]] bool is_on() const noexcept { return table_.load(std::memory_order_relaxed) != nullptr; }
  void note(std::string_view key, std::uint64_t now_ms) noexcept;
  [[nodiscard]] std::optional<Use> find(std::string_view key, std::uint64_t now_ms) const noexcept;

 private:
  struct alignas(64) Bucket {
    std::array<std::atomic<std::uint64_t>, 8> cells{};
  };
  using Table = std::vector<Bucket>;

  const SeededHash hash_;
  std::atomic<Table*> table_{nullptr};
  std::atomic<bool> keeps_frequent_{false};
  // A reader may still have an earlier table, so none is freed. Their sizes are powers of two, so all take less than twice
  // the largest.
  std::array<std::unique_ptr<Table>, 64> tables_;
};

}  // namespace armazem::rocks
