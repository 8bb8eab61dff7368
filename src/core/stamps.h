// The op ids of versions that a store gives inside its write step: to what a transaction writes, and to a queued write
// that arrives after an edit. They come from a reserved range, so a version says by itself how it was made, and no
// stored format needs a field for it (docs/design/writes.md).
//
//   bits 61..38  the range
//   bit  37      the whole value was replaced; otherwise this is an edit, which no queued write has to yield to
//   bit  36      anonymous: no client can ask for this write by an op id
//   bits 35..0   the low bits of the request's op id; if it is anonymous, those of the tick
#pragma once

#include <cstdint>
#include <optional>

#include "core/version.h"

namespace armazem::stamps {

inline constexpr std::uint64_t name_mask = (std::uint64_t{1} << 36) - 1;
inline constexpr std::uint64_t anonymous_bit = std::uint64_t{1} << 36;
inline constexpr std::uint64_t replaces_bit = std::uint64_t{1} << 37;
inline constexpr int range_shift = 38;
inline constexpr std::uint64_t range = 0x5A'3E'D1;

[[nodiscard]] constexpr bool by_store(OpId op) noexcept { return op.bits() >> range_shift == range; }
[[nodiscard]] constexpr bool is_edit(OpId op) noexcept { return by_store(op) && (op.bits() & replaces_bit) == 0; }
[[nodiscard]] constexpr bool is_anonymous(OpId op) noexcept { return by_store(op) && (op.bits() & anonymous_bit) != 0; }

// For a write of `request` at `tick`; nullopt: anonymous.
[[nodiscard]] constexpr OpId op_for(std::optional<OpId> request, bool replaces, Tick tick = {}) noexcept {
  const std::uint64_t name = request ? request->bits() & name_mask : anonymous_bit | (tick.bits() & name_mask);
  return OpId(range << range_shift | (replaces ? replaces_bit : 0) | name);
}

// Whether a store gave `op` to a write of `request`.
[[nodiscard]] constexpr bool stands_for(OpId op, OpId request) noexcept {
  return (op.bits() & ~replaces_bit) == op_for(request, false).bits();
}

// An op id for a request, which must lie outside of the range.
[[nodiscard]] constexpr OpId of_request(std::uint64_t bits) noexcept {
  return OpId(by_store(OpId(bits)) ? bits ^ std::uint64_t{1} << range_shift : bits);
}

}  // namespace armazem::stamps
