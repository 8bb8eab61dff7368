#include "adapters/rocksdb/limit/recent_uses.h"

#include <algorithm>
#include <bit>
#include <limits>
#include <utility>

namespace armazem::rocks {
namespace {

// A cell has 16 bits of the key's hash, the frequency, and the lowest 40 bits of the time, which last for 34 years.
constexpr unsigned use_time_bits = 40;
constexpr unsigned use_tag_shift = 48;
constexpr std::uint64_t use_time_mask = (std::uint64_t{1} << use_time_bits) - 1;
constexpr std::uint64_t frequency_decay_ms = 60'000;
constexpr std::uint64_t frequency_log_factor = 10;

std::uint64_t cell_of(std::uint64_t hash, const RecentUses::Use& use) noexcept {
  return hash >> use_tag_shift << use_tag_shift | std::uint64_t{use.frequency} << use_time_bits |
         (use.at_ms & use_time_mask);
}

bool is_cell_of(std::uint64_t cell, std::uint64_t hash) noexcept {
  return cell != 0 && cell >> use_tag_shift == hash >> use_tag_shift;
}

// A time in the future counts as now.
RecentUses::Use use_in(std::uint64_t cell, std::uint64_t now_ms) noexcept {
  std::uint64_t age_ms = (now_ms - cell) & use_time_mask;
  if (age_ms > use_time_mask / 2) age_ms = 0;
  const std::uint64_t frequency = static_cast<std::uint8_t>(cell >> use_time_bits);
  return {now_ms - std::min(now_ms, age_ms),
          static_cast<std::uint8_t>(frequency - std::min(frequency, age_ms / frequency_decay_ms))};
}

// It is a step of SplitMix64.
std::uint64_t next_use_draw() noexcept {
  static constinit thread_local std::uint64_t state = 0;
  state += 0x9E3779B97F4A7C15;
  return ((state ^ (state >> 30U)) * 0xBF58476D1CE4E5B9) >> 32U;
}

std::uint8_t raised_frequency(std::uint8_t frequency) noexcept {
  const bool rises = frequency < std::numeric_limits<std::uint8_t>::max() &&
                     next_use_draw() % (frequency * frequency_log_factor + 1) == 0;
  return rises ? static_cast<std::uint8_t>(frequency + 1) : frequency;
}

}  // namespace

void RecentUses::use_bytes(std::size_t bytes, bool keeps_frequent) {
  keeps_frequent_ = keeps_frequent;
  const std::size_t buckets = std::bit_floor(bytes / sizeof(Bucket));
  if (buckets == 0) {
    table_ = nullptr;
    return;
  }
  std::unique_ptr<Table>& table = tables_[static_cast<std::size_t>(std::countr_zero(buckets))];
  if (!table) table = std::make_unique<Table>(buckets);
  table_ = table.get();
}

void RecentUses::note(std::string_view key, std::uint64_t now_ms) noexcept {
  Table* const table = table_.load(std::memory_order_acquire);
  if (table == nullptr) return;
  const std::uint64_t hash = hash_(key);
  const bool keeps_frequent = keeps_frequent_.load(std::memory_order_relaxed);
  Bucket& bucket = (*table)[hash & (table->size() - 1)];
  std::atomic<std::uint64_t>* weakest = nullptr;
  std::pair<std::uint8_t, std::uint64_t> least;
  for (std::atomic<std::uint64_t>& place : bucket.cells) {
    const std::uint64_t cell = place.load(std::memory_order_relaxed);
    const Use use = cell != 0 ? use_in(cell, now_ms) : Use();
    if (is_cell_of(cell, hash)) {
      return place.store(cell_of(hash, {now_ms, raised_frequency(use.frequency)}), std::memory_order_relaxed);
    }
    const std::pair worth(keeps_frequent ? use.frequency : std::uint8_t{0}, use.at_ms);
    if (weakest != nullptr && worth >= least) continue;
    weakest = &place;
    least = worth;
  }
  weakest->store(cell_of(hash, {now_ms, 1}), std::memory_order_relaxed);
}

std::optional<RecentUses::Use> RecentUses::find(std::string_view key, std::uint64_t now_ms) const noexcept {
  const Table* const table = table_.load(std::memory_order_acquire);
  if (table == nullptr) return std::nullopt;
  const std::uint64_t hash = hash_(key);
  for (const std::atomic<std::uint64_t>& place : (*table)[hash & (table->size() - 1)].cells) {
    const std::uint64_t cell = place.load(std::memory_order_relaxed);
    if (is_cell_of(cell, hash)) return use_in(cell, now_ms);
  }
  return std::nullopt;
}

}  // namespace armazem::rocks
