// The first bytes of values in MessagePack (https://github.com/msgpack/msgpack/blob/master/spec.md). The cmsgpack of
// Redis has neither binary nor extension types. Numbers and lengths follow in big-endian order.
#pragma once

#include <cstddef>
#include <cstdint>

namespace armazem::resp::msgpack {

inline constexpr std::uint8_t nil = 0xC0;
inline constexpr std::uint8_t boolean_false = 0xC2;
inline constexpr std::uint8_t boolean_true = 0xC3;
inline constexpr std::uint8_t float_32 = 0xCA;
inline constexpr std::uint8_t float_64 = 0xCB;

// Integers in this range are their own first byte.
inline constexpr std::int64_t small_integer_min = -32;
inline constexpr std::int64_t small_integer_max = 127;

// Consecutive first bytes. Each is followed by a number that is twice as wide as that of the one before.
struct Widths {
  std::uint8_t first;
  std::uint8_t last;
  std::size_t first_width;  // in bytes

  [[nodiscard]] constexpr bool has(std::uint8_t tag) const noexcept { return tag >= first && tag <= last; }
  [[nodiscard]] constexpr std::size_t width(std::uint8_t tag) const noexcept { return first_width << (tag - first); }
};
inline constexpr Widths unsigned_integers{0xCC, 0xCF, 1};
inline constexpr Widths signed_integers{0xD0, 0xD3, 1};

// A type with a length. A length below `short_end` is added to `short_tag`.
struct Sized {
  std::uint8_t short_tag;
  std::uint8_t short_end;
  Widths longer;
};
inline constexpr Sized strings{0xA0, 32, {0xD9, 0xDB, 1}};
inline constexpr Sized arrays{0x90, 16, {0xDC, 0xDD, 2}};
inline constexpr Sized maps{0x80, 16, {0xDE, 0xDF, 2}};

}  // namespace armazem::resp::msgpack
