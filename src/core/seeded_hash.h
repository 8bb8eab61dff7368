// A fast hash for tables in memory whose keys come from clients.
//
// The seeds are drawn at random, so a client cannot prepare keys that collide. Each step multiplies two words to 128
// bits and folds the halves, as wyhash does. The results differ between processes and must never be stored.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <random>
#include <string_view>

namespace armazem {

class SeededHash {
 public:
  SeededHash() {
    std::random_device random;
    for (std::uint64_t& seed : seeds_) seed = std::uint64_t{random()} << 32U | random();
  }

  [[nodiscard]] std::uint64_t operator()(std::string_view text) const noexcept {
    const char* at = text.data();
    std::size_t left = text.size();
    std::uint64_t state = seeds_[0];
    for (; left > 2 * word_bytes; at += 2 * word_bytes, left -= 2 * word_bytes) {
      state = fold(word_at(at) ^ seeds_[1], word_at(at + word_bytes) ^ state);
    }
    std::uint64_t first = 0;
    std::uint64_t last = 0;
    if (left >= word_bytes) {
      first = word_at(at);
      last = word_at(at + left - word_bytes);  // The two words may overlap.
    } else {
      for (const char c : std::string_view(at, left)) first = first << 8U | static_cast<unsigned char>(c);
    }
    return fold(fold(first ^ seeds_[1], last ^ state) ^ seeds_[2], text.size() ^ seeds_[3]);
  }

 private:
  static constexpr std::size_t word_bytes = sizeof(std::uint64_t);

  static std::uint64_t word_at(const char* bytes) noexcept {
    std::uint64_t word = 0;
    std::memcpy(&word, bytes, word_bytes);
    return word;
  }
  static std::uint64_t fold(std::uint64_t a, std::uint64_t b) noexcept {
    const auto product = static_cast<__uint128_t>(a) * b;
    return static_cast<std::uint64_t>(product) ^ static_cast<std::uint64_t>(product >> 64U);
  }

  std::array<std::uint64_t, 4> seeds_{};
};

// This is for the standard containers. All of them share one set of seeds, so making one costs nothing.
struct TextHash {
  [[nodiscard]] std::size_t operator()(std::string_view text) const {
    static const SeededHash hash;
    return hash(text);
  }
};

}  // namespace armazem
