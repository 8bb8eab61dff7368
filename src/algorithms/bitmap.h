// A string as a row of bits. Bit 0 is the highest bit of the first byte, and bits after the end read as 0.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace armazem::bitmap {

// These are the bits from `begin` up to, but without, `end`. They must lie within the string.
struct Range {
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
};

[[nodiscard]] std::uint64_t count_ones(std::string_view bytes, Range range) noexcept;
// Returns the position of the first bit with this value.
[[nodiscard]] std::optional<std::uint64_t> find(std::string_view bytes, Range range, bool value) noexcept;

enum class Operation : std::uint8_t { conjunction, disjunction, exclusive_or };
// `result` must be at least as long as `operand`.
void combine(std::string& result, std::string_view operand, Operation operation) noexcept;
void invert(std::string& bytes) noexcept;

enum class Overflow : std::uint8_t { wrap, saturate, fail };

// An integer at any position, with its highest bit first. It has 1 to 64 bits if it is signed, and 1 to 63 otherwise.
struct Field {
  std::uint64_t offset = 0;
  unsigned bits = 1;
  bool is_signed = false;

  // Returns the size of a string that holds the field.
  [[nodiscard]] std::size_t bytes_needed() const noexcept { return (offset + bits + 7) / 8; }
  [[nodiscard]] std::int64_t read(std::string_view bytes) const noexcept;
  // `bytes` must hold the field.
  void write(std::string& bytes, std::int64_t value) const noexcept;
  // Returns the sum as the field holds it, or nullopt if it does not fit and that is a failure.
  [[nodiscard]] std::optional<std::int64_t> sum(std::int64_t a, std::int64_t b, Overflow overflow) const noexcept;
};

}  // namespace armazem::bitmap
