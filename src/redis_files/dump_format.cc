#include "redis_files/dump_format.h"

#include <endian.h>

#include <array>
#include <cstring>

#include "core/text.h"

namespace armazem::redis_files {
namespace {

// Table n has the effect of a byte that n others follow. Boost's CRC takes one byte at a time, and so would need longer
// than all the rest of the reader.
constexpr auto checksum_tables = [] {
  constexpr std::uint64_t reflected_polynomial = 0x95AC'9329'AC4B'C9B5;
  std::array<std::array<std::uint64_t, 256>, 8> tables{};
  for (std::size_t byte = 0; byte < 256; ++byte) {
    std::uint64_t sum = byte;
    for (auto& table : tables) {
      for (int bit = 0; bit < 8; ++bit) sum = sum >> 1U ^ (sum & 1U) * reflected_polynomial;
      table[byte] = sum;
    }
  }
  return tables;
}();

}  // namespace

bool has_dump_signature(std::string_view head) noexcept {
  const auto is_of = [head](std::string_view name) {
    return head.starts_with(name) && parse_digits<unsigned>(head.substr(name.size(), signature_bytes - name.size()));
  };
  return head.size() >= signature_bytes && (is_of("REDIS") || is_of("VALKEY"));
}

std::uint64_t extend_checksum(std::uint64_t checksum, std::string_view bytes) noexcept {
  for (; bytes.size() >= 8; bytes.remove_prefix(8)) {
    const std::uint64_t word = checksum ^ little_endian(bytes.substr(0, 8));
    checksum = 0;
#pragma GCC unroll 8
    for (std::size_t i = 0; i < 8; ++i) checksum ^= checksum_tables[7 - i][word >> 8 * i & 0xFFU];
  }
  for (const char byte : bytes) {
    checksum = checksum >> 8U ^ checksum_tables[0][(checksum ^ static_cast<std::uint8_t>(byte)) & 0xFFU];
  }
  return checksum;
}

std::uint64_t little_endian(std::string_view bytes) noexcept {
  std::uint64_t number = 0;
  if (!bytes.empty()) std::memcpy(&number, bytes.data(), bytes.size());
  return le64toh(number);
}

std::int64_t signed_little_endian(std::string_view bytes) noexcept {
  const std::size_t unused_bits = (64 - 8 * bytes.size()) % 64;
  return static_cast<std::int64_t>(little_endian(bytes) << unused_bits) >> unused_bits;
}

void put_little_endian(std::string& out, std::uint64_t number, std::size_t bytes) {
  for (std::size_t i = 0; i < bytes; ++i) out.push_back(static_cast<char>(number >> 8 * i));
}

}  // namespace armazem::redis_files
