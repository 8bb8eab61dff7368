#include "adapters/common/crc32c.h"

#include <array>
#include <cstddef>
#include <cstring>

#if defined(__x86_64__)
#include <nmmintrin.h>
#endif

namespace armazem {
namespace {

// crc_tables[k][b] is what byte b does to the remainder when k more bytes follow it.
constexpr auto crc_tables = [] {
  constexpr std::uint32_t polynomial = 0x82F6'3B78;  // It is reflected.
  std::array<std::array<std::uint32_t, 256>, 8> tables{};
  for (std::uint32_t b = 0; b < 256; ++b) {
    std::uint32_t remainder = b;
    for (auto& table : tables) {
      for (int bit = 0; bit < 8; ++bit) remainder = (remainder >> 1U) ^ ((remainder & 1U) != 0 ? polynomial : 0);
      table[b] = remainder;
    }
  }
  return tables;
}();

#if defined(__x86_64__)
[[gnu::target("sse4.2")]] std::uint32_t extend_by_instruction(std::uint32_t checksum, std::string_view more) noexcept {
  std::uint64_t wide = ~checksum;
  for (std::uint64_t word = 0; more.size() >= sizeof word; more.remove_prefix(sizeof word)) {
    std::memcpy(&word, more.data(), sizeof word);
    wide = _mm_crc32_u64(wide, word);
  }
  auto remainder = static_cast<std::uint32_t>(wide);
  for (const char byte : more) remainder = _mm_crc32_u8(remainder, static_cast<unsigned char>(byte));
  return ~remainder;
}
#endif

}  // namespace

std::uint32_t extend_crc32c_by_tables(std::uint32_t checksum, std::string_view more) noexcept {
  const auto& t = crc_tables;
  const auto byte = [&more](std::size_t i) -> std::uint32_t { return static_cast<unsigned char>(more[i]); };
  std::uint32_t crc = ~checksum;
  for (; more.size() >= t.size(); more.remove_prefix(t.size())) {
    crc ^= byte(0) | byte(1) << 8U | byte(2) << 16U | byte(3) << 24U;
    crc = t[7][crc & 0xFFU] ^ t[6][(crc >> 8U) & 0xFFU] ^ t[5][(crc >> 16U) & 0xFFU] ^ t[4][crc >> 24U] ^
          t[3][byte(4)] ^ t[2][byte(5)] ^ t[1][byte(6)] ^ t[0][byte(7)];
  }
  for (std::size_t i = 0; i < more.size(); ++i) crc = (crc >> 8U) ^ t[0][(crc ^ byte(i)) & 0xFFU];
  return ~crc;
}

std::uint32_t extend_crc32c(std::uint32_t checksum, std::string_view more) noexcept {
#if defined(__x86_64__)
  if (__builtin_cpu_supports("sse4.2")) return extend_by_instruction(checksum, more);
#endif
  return extend_crc32c_by_tables(checksum, more);
}

std::uint32_t crc32c(std::initializer_list<std::string_view> parts) noexcept {
  std::uint32_t checksum = 0;
  for (const std::string_view part : parts) checksum = extend_crc32c(checksum, part);
  return checksum;
}

}  // namespace armazem
