// The form of RocksDB's logs. A log consists of blocks. A write is one fragment, or several if it crosses a block's end.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "adapters/common/crc32c.h"

namespace armazem::rocks {

inline constexpr std::size_t log_block_bytes = 32'768;

// A fragment: checksum (4 bytes), length of the data (2), type (1), data. Numbers are little-endian.
inline constexpr std::size_t fragment_length_at = 4;
inline constexpr std::size_t fragment_type_at = 6;
inline constexpr std::size_t fragment_head_bytes = 7;
inline constexpr char type_whole_write = 1;
inline constexpr char type_first_of_write = 2;
inline constexpr char type_middle_of_write = 3;
inline constexpr std::uint32_t checksum_mask = 0xa282'ead8;
inline constexpr int checksum_rotation = 15;

inline std::uint32_t little_endian(std::string_view bytes) noexcept {
  std::uint32_t number = 0;
  for (std::size_t i = bytes.size(); i > 0; --i) number = number << 8 | static_cast<unsigned char>(bytes[i - 1]);
  return number;
}

// The size includes the head, and `bytes` has at least that.
inline std::size_t claimed_size(std::string_view bytes) noexcept {
  return fragment_head_bytes + little_endian(bytes.substr(fragment_length_at, 2));
}

// Returns the size of the fragment with which `bytes` begins, or 0 if there is none.
inline std::size_t fragment_size(std::string_view bytes) noexcept {
  if (bytes.size() < fragment_head_bytes || bytes[fragment_type_at] == 0) return 0;
  const std::size_t size = claimed_size(bytes);
  if (size > bytes.size()) return 0;
  const std::uint32_t checksum = crc32c({bytes.substr(fragment_type_at, size - fragment_type_at)});
  const std::uint32_t stored = std::rotr(checksum, checksum_rotation) + checksum_mask;
  return stored == little_endian(bytes.substr(0, fragment_length_at)) ? size : 0;
}

inline std::size_t left_in_block(std::uint64_t offset) noexcept { return log_block_bytes - offset % log_block_bytes; }

}  // namespace armazem::rocks
