// Random numbers that can be drawn again, in any order. This is SplitMix64 (Steele, Lea and Flood, OOPSLA 2014).
#pragma once

#include <cstdint>

namespace armazem {

[[nodiscard]] constexpr std::uint64_t nth_random_number(std::uint64_t seed, std::uint64_t n) noexcept {
  std::uint64_t bits = seed + n * 0x9E37'79B9'7F4A'7C15;
  bits = (bits ^ bits >> 30U) * 0xBF58'476D'1CE4'E5B9;
  bits = (bits ^ bits >> 27U) * 0x94D0'49BB'1331'11EB;
  return bits ^ bits >> 31U;
}

}  // namespace armazem
