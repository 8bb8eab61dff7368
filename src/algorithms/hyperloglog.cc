#include "algorithms/hyperloglog.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <functional>
#include <limits>
#include <numbers>
#include <span>
#include <utility>

namespace armazem {
namespace {

constexpr unsigned index_bits = 14;
constexpr unsigned pattern_bits = 64 - index_bits;
constexpr unsigned register_bits = 6;
constexpr unsigned register_max = (1U << register_bits) - 1;
static_assert(HyperLogLog::register_count == 1U << index_bits);

constexpr std::string_view magic = "HYLL";
constexpr std::size_t header_bytes = 16;
constexpr char dense_encoding = 0;
constexpr char sparse_encoding = 1;
// Four dense registers fill three bytes.
constexpr std::size_t group_registers = 4;
constexpr std::size_t group_bytes = 3;
constexpr std::size_t dense_bytes = header_bytes + HyperLogLog::register_count / group_registers * group_bytes;
constexpr std::size_t sparse_bytes_max = 3'000;  // This is the default of hll-sparse-max-bytes in Redis.

constexpr unsigned value_run_flag = 0x80;
constexpr unsigned long_zeros_flag = 0x40;
constexpr std::size_t short_zeros_max = 64;
constexpr std::size_t value_run_max = 4;
constexpr unsigned sparse_value_max = 32;

std::uint64_t little_endian(std::string_view bytes) noexcept {
  std::uint64_t word = 0;
  for (std::size_t i = 0; i < bytes.size(); ++i) word |= std::uint64_t{static_cast<unsigned char>(bytes[i])} << (8 * i);
  return word;
}

// This is Austin Appleby's MurmurHash64A, with the seed that Redis uses.
std::uint64_t element_hash(std::string_view bytes) noexcept {
  constexpr std::uint64_t seed = 0xadc83b19;
  constexpr std::uint64_t factor = 0xc6a4a7935bd1e995;
  const auto folded = [](std::uint64_t word) { return word ^ (word >> 47U); };
  std::uint64_t hash = seed ^ (bytes.size() * factor);
  for (; bytes.size() >= 8; bytes.remove_prefix(8)) {
    hash = (hash ^ (folded(little_endian(bytes.substr(0, 8)) * factor) * factor)) * factor;
  }
  if (!bytes.empty()) hash = (hash ^ little_endian(bytes)) * factor;
  return folded(folded(hash) * factor);
}

// An element raises one register to at least its rank.
struct RegisterRank {
  std::size_t index;
  std::uint8_t rank;
};

RegisterRank rank_of(std::string_view element) noexcept {
  const std::uint64_t hash = element_hash(element);
  const std::uint64_t pattern = hash >> index_bits | std::uint64_t{1} << pattern_bits;
  return {hash % HyperLogLog::register_count, static_cast<std::uint8_t>(std::countr_zero(pattern) + 1)};
}

unsigned group_at(std::string_view packed, std::size_t offset) noexcept {
  const auto byte = [&](std::size_t i) { return unsigned{static_cast<unsigned char>(packed[offset + i])}; };
  return byte(0) | byte(1) << 8U | byte(2) << 16U;
}

std::string header_of(char encoding) {
  std::string header(magic);
  header.push_back(encoding);
  header.resize(header_bytes);
  header.back() = '\x80';  // The cached count is invalid.
  return header;
}

// These two series and the estimate are algorithm 6 of Otmar Ertl, "New cardinality estimation algorithms for
// HyperLogLog sketches", 2017.
double sigma(double x) noexcept {
  if (x == 1) return std::numeric_limits<double>::infinity();
  double sum = x;
  double weight = 1;
  while (true) {
    x *= x;
    const double before = std::exchange(sum, sum + x * weight);
    if (sum == before) return sum;
    weight += weight;
  }
}

double tau(double x) noexcept {
  if (x == 0 || x == 1) return 0;
  double sum = 1 - x;
  double weight = 1;
  while (true) {
    x = std::sqrt(x);
    weight /= 2;
    const double before = std::exchange(sum, sum - (1 - x) * (1 - x) * weight);
    if (sum == before) return sum / 3;
  }
}

// It has the number of registers for each value.
using RankHistogram = std::array<unsigned, register_max + 1>;

std::int64_t estimate_of(const RankHistogram& histogram) noexcept {
  constexpr double all = HyperLogLog::register_count;
  double sum = all * tau((all - histogram[pattern_bits + 1]) / all);
  for (unsigned rank = pattern_bits; rank >= 1; --rank) sum = (sum + histogram[rank]) / 2;
  sum += all * sigma(histogram[0] / all);
  constexpr double numerator = all * all / (2 * std::numbers::ln2);
  // Only a value that was made by hand has such full registers.
  if (sum * 0x1p62 <= numerator) return std::numeric_limits<std::int64_t>::max();
  return std::llround(numerator / sum);
}

// Most registers of a small HyperLogLog are 0, so they are passed a word at a time.
constexpr unsigned word_registers = sizeof(std::uint64_t);

bool begins_with_zero_word(std::span<const std::uint8_t> registers) noexcept {
  if (registers.size() < word_registers) return false;
  std::uint64_t word = 0;
  std::memcpy(&word, registers.data(), sizeof word);
  return word == 0;
}

bool is_dense_value(std::string_view stored) noexcept {
  return stored.size() == dense_bytes && stored.starts_with(magic) && stored[magic.size()] == dense_encoding;
}

}  // namespace

HyperLogLog::Check HyperLogLog::merge(std::string_view stored) noexcept {
  if (stored.size() < header_bytes || !stored.starts_with(magic)) return Check::other_value;
  const char encoding = stored[magic.size()];
  if (encoding == sparse_encoding) return merge_sparse(stored.substr(header_bytes)) ? Check::valid : Check::malformed;
  if (!is_dense_value(stored)) return Check::other_value;
  merge_dense(stored.substr(header_bytes));
  return Check::valid;
}

void HyperLogLog::merge_dense(std::string_view packed) noexcept {
  is_dense_ = true;
  for (std::span<std::uint8_t> rest = registers_; !rest.empty(); rest = rest.subspan(group_registers)) {
    unsigned group = group_at(packed, 0);
    packed.remove_prefix(group_bytes);
    for (std::uint8_t& one : rest.first<group_registers>()) {
      one = std::max(one, static_cast<std::uint8_t>(group & register_max));
      group >>= register_bits;
    }
  }
}

// The runs must cover exactly all registers.
bool HyperLogLog::merge_sparse(std::string_view runs) noexcept {
  std::span<std::uint8_t> rest = registers_;
  for (std::size_t i = 0; i < runs.size(); ++i) {
    const unsigned code = static_cast<unsigned char>(runs[i]);
    const bool has_value = (code & value_run_flag) != 0;
    std::size_t further = code % (has_value ? value_run_max : short_zeros_max);
    if (!has_value && (code & long_zeros_flag) != 0) {
      if (++i == runs.size()) return false;
      further = further << 8U | static_cast<unsigned char>(runs[i]);
    }
    if (further >= rest.size()) return false;
    if (has_value) {
      const auto value = static_cast<std::uint8_t>((code - value_run_flag) / value_run_max + 1);
      for (std::uint8_t& one : rest.first(further + 1)) one = std::max(one, value);
    }
    rest = rest.subspan(further + 1);
  }
  return rest.empty();
}

bool HyperLogLog::add(std::string_view element) noexcept {
  const auto [index, rank] = rank_of(element);
  if (rank <= registers_[index]) return false;
  registers_[index] = rank;
  return true;
}

std::int64_t HyperLogLog::count() const noexcept {
  RankHistogram histogram{};
  for (std::span<const std::uint8_t> rest = registers_; !rest.empty(); rest = rest.subspan(word_registers)) {
    if (begins_with_zero_word(rest)) {
      histogram[0] += word_registers;
    } else {
      for (const std::uint8_t one : rest.first<word_registers>()) ++histogram[one];
    }
  }
  return estimate_of(histogram);
}

std::string HyperLogLog::encode() const {
  std::optional<std::string> sparse = is_dense_ ? std::nullopt : encode_sparse();
  return sparse ? std::move(*sparse) : encode_dense();
}

std::string HyperLogLog::encode_dense() const {
  std::string out = header_of(dense_encoding);
  out.reserve(dense_bytes);
  for (std::size_t first = 0; first < register_count; first += group_registers) {
    unsigned group = 0;
    for (unsigned i = 0; i < group_registers; ++i) group |= unsigned{registers_[first + i]} << (register_bits * i);
    for (unsigned i = 0; i < group_bytes; ++i) out.push_back(static_cast<char>(group >> (8 * i)));
  }
  return out;
}

std::optional<std::string> HyperLogLog::encode_sparse() const {
  std::string out = header_of(sparse_encoding);
  for (std::span<const std::uint8_t> rest = registers_; !rest.empty();) {
    const unsigned value = rest.front();
    if (value > sparse_value_max) return std::nullopt;
    const std::size_t length_max = value == 0 ? rest.size() : std::min(rest.size(), value_run_max);
    std::size_t length = 1;
    while (value == 0 && begins_with_zero_word(rest.subspan(length))) length += word_registers;
    while (length < length_max && rest[length] == value) ++length;
    if (value != 0) {
      out.push_back(static_cast<char>(value_run_flag + (value - 1) * value_run_max + length - 1));
    } else {
      if (length > short_zeros_max) out.push_back(static_cast<char>(long_zeros_flag | (length - 1) >> 8U));
      out.push_back(static_cast<char>(length - 1));
    }
    if (out.size() > sparse_bytes_max) return std::nullopt;
    rest = rest.subspan(length);
  }
  return out;
}

std::optional<DenseHyperLogLog> DenseHyperLogLog::of(std::string_view stored) noexcept {
  if (!is_dense_value(stored)) return std::nullopt;
  return DenseHyperLogLog(stored.substr(header_bytes));
}

bool DenseHyperLogLog::add(std::string_view element) {
  const auto [index, rank] = rank_of(element);
  const std::size_t offset = index / group_registers * group_bytes;
  const std::size_t shift = index % group_registers * register_bits;
  unsigned group = group_at(packed(), offset);
  if (rank <= (group >> shift & register_max)) return false;
  group = (group & ~(register_max << shift)) | unsigned{rank} << shift;
  if (changed_.empty()) changed_ = stored_;
  for (std::size_t i = 0; i < group_bytes; ++i) changed_[offset + i] = static_cast<char>(group >> (8 * i));
  return true;
}

// Neighbours are often equal. With one histogram for each place in a group, their increments do not wait for each other.
std::int64_t DenseHyperLogLog::count() const noexcept {
  std::array<RankHistogram, group_registers> places{};
  const std::string_view bytes = packed();
  for (std::size_t offset = 0; offset < bytes.size(); offset += group_bytes) {
    const unsigned group = group_at(bytes, offset);
    ++places[0][group & register_max];
    ++places[1][group >> register_bits & register_max];
    ++places[2][group >> (2 * register_bits) & register_max];
    ++places[3][group >> (3 * register_bits) & register_max];
  }
  RankHistogram histogram{};
  for (const RankHistogram& place : places) std::ranges::transform(histogram, place, histogram.begin(), std::plus());
  return estimate_of(histogram);
}

std::string DenseHyperLogLog::encode() const { return header_of(dense_encoding).append(packed()); }

}  // namespace armazem
