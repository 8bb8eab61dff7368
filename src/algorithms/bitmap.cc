#include "algorithms/bitmap.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <functional>

namespace armazem::bitmap {
namespace {

constexpr unsigned word_bits = 64;
constexpr std::uint64_t all_ones = ~std::uint64_t{0};

bool bit_at(std::string_view bytes, std::uint64_t at) noexcept {
  return at / 8 < bytes.size() && (static_cast<unsigned char>(bytes[at / 8]) & (0x80U >> (at % 8))) != 0;
}

// Returns nullopt unless a whole word of the range begins at this bit.
std::optional<std::uint64_t> word_at(std::string_view bytes, std::uint64_t at, Range range) noexcept {
  if (at % 8 != 0 || range.end - at < word_bits) return std::nullopt;
  std::uint64_t word = 0;
  std::memcpy(&word, &bytes[at / 8], sizeof word);
  return word;
}

// Returns the number that the lowest bits of `word` are in this field.
std::int64_t wrapped(const Field& field, std::uint64_t word) noexcept {
  const unsigned unused = word_bits - field.bits;
  word <<= unused;
  return field.is_signed ? static_cast<std::int64_t>(word) >> unused : static_cast<std::int64_t>(word >> unused);
}

}  // namespace

std::uint64_t count_ones(std::string_view bytes, Range range) noexcept {
  std::uint64_t count = 0;
  for (std::uint64_t at = range.begin; at < range.end;) {
    const std::optional<std::uint64_t> word = word_at(bytes, at, range);
    count += static_cast<unsigned>(word ? std::popcount(*word) : static_cast<int>(bit_at(bytes, at)));
    at += word ? word_bits : 1;
  }
  return count;
}

std::optional<std::uint64_t> find(std::string_view bytes, Range range, bool value) noexcept {
  const std::uint64_t without_it = value ? 0 : all_ones;
  for (std::uint64_t at = range.begin; at < range.end;) {
    if (bit_at(bytes, at) == value) return at;
    at += word_at(bytes, at, range) == without_it ? word_bits : 1;
  }
  return std::nullopt;
}

void combine(std::string& result, std::string_view operand, Operation operation) noexcept {
  const auto apply = [&](auto function) {
    return std::transform(operand.begin(), operand.end(), result.begin(), result.begin(), function);
  };
  switch (operation) {
    case Operation::conjunction: std::fill(apply(std::bit_and<char>()), result.end(), '\0'); break;
    case Operation::disjunction: apply(std::bit_or<char>()); break;
    case Operation::exclusive_or: apply(std::bit_xor<char>()); break;
  }
}

void invert(std::string& bytes) noexcept { std::ranges::transform(bytes, bytes.begin(), std::bit_not<char>()); }

std::int64_t Field::read(std::string_view bytes) const noexcept {
  std::uint64_t word = 0;
  for (unsigned i = 0; i < bits; ++i) word = word << 1U | (bit_at(bytes, offset + i) ? 1U : 0U);
  return wrapped(*this, word);
}

void Field::write(std::string& bytes, std::int64_t value) const noexcept {
  auto rest = static_cast<std::uint64_t>(value);
  for (std::uint64_t at = offset + bits; at-- > offset; rest >>= 1U) {
    const unsigned mask = 0x80U >> (at % 8);
    const unsigned byte = static_cast<unsigned char>(bytes[at / 8]);
    bytes[at / 8] = static_cast<char>((rest & 1U) != 0 ? byte | mask : byte & ~mask);
  }
}

std::optional<std::int64_t> Field::sum(std::int64_t a, std::int64_t b, Overflow overflow) const noexcept {
  const auto max = static_cast<std::int64_t>((std::uint64_t{1} << (is_signed ? bits - 1 : bits)) - 1);
  const std::int64_t min = is_signed ? -max - 1 : 0;
  std::int64_t total = 0;
  const bool exceeds_word = __builtin_add_overflow(a, b, &total);
  if (!exceeds_word && total >= min && total <= max) return total;
  if (overflow == Overflow::fail) return std::nullopt;
  if (overflow == Overflow::wrap) return wrapped(*this, static_cast<std::uint64_t>(total));
  const bool is_above = exceeds_word ? b > 0 : total > max;
  return is_above ? max : min;
}

}  // namespace armazem::bitmap
