#include "algorithms/bitmap.h"

#include <algorithm>
#include <cstring>
#include <functional>
#include <span>

namespace armazem::bitmap {
namespace {

constexpr unsigned word_bits = 64;
constexpr std::uint64_t all_ones = ~std::uint64_t{0};

bool bit_at(std::string_view bytes, std::uint64_t at) noexcept {
  return at / 8 < bytes.size() && (static_cast<unsigned char>(bytes[at / 8]) & (0x80U >> (at % 8))) != 0;
}

std::uint64_t first_word(const char* bytes) noexcept {
  std::uint64_t word = 0;
  std::memcpy(&word, bytes, sizeof word);
  return word;
}

// Returns nullopt unless a whole word of the range begins at this bit.
std::optional<std::uint64_t> word_at(std::string_view bytes, std::uint64_t at, Range range) noexcept {
  if (at % 8 != 0 || range.end - at < word_bits) return std::nullopt;
  return first_word(&bytes[at / 8]);
}

// Returns the number that the lowest bits of `word` are in this field.
std::int64_t wrapped(const Field& field, std::uint64_t word) noexcept {
  const unsigned unused = word_bits - field.bits;
  word <<= unused;
  return field.is_signed ? static_cast<std::int64_t>(word) >> unused : static_cast<std::int64_t>(word >> unused);
}

[[gnu::always_inline]] inline std::uint64_t ones_in_words(const char* bytes, std::uint64_t words) noexcept {
  std::uint64_t count = 0;
  for (std::uint64_t i = 0; i < words; ++i) {
    count += static_cast<unsigned>(__builtin_popcountll(first_word(bytes + i * sizeof count)));
  }
  return count;
}

// The program is built for every x86-64 processor, and the first ones lack this instruction.
#if defined(__x86_64__)
[[gnu::target("popcnt")]] std::uint64_t ones_by_instruction(const char* bytes, std::uint64_t words) noexcept {
  return ones_in_words(bytes, words);
}
#endif

std::uint64_t count_in_words(const char* bytes, std::uint64_t words) noexcept {
#if defined(__x86_64__)
  if (__builtin_cpu_supports("popcnt")) return ones_by_instruction(bytes, words);
#endif
  return ones_in_words(bytes, words);
}

// Replaces the beginning of `result` by what `function` makes of it and the operand, a word at a time.
void transform_bytes(std::string& result, std::string_view operand, const auto& function) noexcept {
  char* const out = result.data();
  std::size_t at = 0;
  for (; at + sizeof(std::uint64_t) <= operand.size(); at += sizeof(std::uint64_t)) {
    const std::uint64_t word = function(first_word(out + at), first_word(&operand[at]));
    std::memcpy(out + at, &word, sizeof word);
  }
  for (; at < operand.size(); ++at) out[at] = static_cast<char>(function(out[at], operand[at]));
}

}  // namespace

std::uint64_t count_ones(std::string_view bytes, Range range) noexcept {
  std::uint64_t count = 0;
  for (std::uint64_t at = range.begin; at < range.end;) {
    const std::uint64_t words = at % 8 == 0 ? (range.end - at) / word_bits : 0;
    count += words > 0 ? count_in_words(&bytes[at / 8], words) : static_cast<unsigned>(bit_at(bytes, at));
    at += words > 0 ? words * word_bits : 1;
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
  switch (operation) {
    case Operation::conjunction:
      transform_bytes(result, operand, std::bit_and());
      std::ranges::fill(std::span(result).subspan(operand.size()), '\0');
      break;
    case Operation::disjunction: transform_bytes(result, operand, std::bit_or()); break;
    case Operation::exclusive_or: transform_bytes(result, operand, std::bit_xor()); break;
  }
}

void invert(std::string& bytes) noexcept {
  transform_bytes(bytes, bytes, [](auto word, auto /*same*/) { return ~word; });
}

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
