// A Bloom filter in which each key has its bits in one word, so a question costs one cache miss.
//
// Thread rule: any thread.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace armazem::rocks {

class KeyFilter {
 public:
  explicit KeyFilter(std::size_t bytes) : words_(std::max<std::size_t>(bytes / sizeof(std::uint64_t), 1)) {}

  void add(std::uint64_t hash) noexcept {
    if (may_have(hash)) return;
    words_[word_of(hash)].fetch_or(bits_of(hash), std::memory_order_relaxed);
    keys_.fetch_add(1, std::memory_order_relaxed);
  }
  [[nodiscard]] bool may_have(std::uint64_t hash) const noexcept {
    return (~words_[word_of(hash)].load(std::memory_order_relaxed) & bits_of(hash)) == 0;
  }
  void prefetch(std::uint64_t hash) const noexcept { __builtin_prefetch(&words_[word_of(hash)]); }
  // With one byte for each key, it takes 4 % of the absent keys for present.
  [[nodiscard]] bool is_full() const noexcept { return keys_.load(std::memory_order_relaxed) > bytes(); }
  [[nodiscard]] std::size_t bytes() const noexcept { return words_.size() * sizeof(std::uint64_t); }

 private:
  [[nodiscard]] std::size_t word_of(std::uint64_t hash) const noexcept { return (hash >> 32U) * words_.size() >> 32U; }
  static std::uint64_t bits_of(std::uint64_t hash) noexcept {
    const auto bit = [hash](unsigned shift) { return std::uint64_t{1} << (hash >> shift & 63U); };
    return bit(0) | bit(6) | bit(12) | bit(18);
  }

  std::vector<std::atomic<std::uint64_t>> words_;
  std::atomic<std::size_t> keys_{0};
};

}  // namespace armazem::rocks
