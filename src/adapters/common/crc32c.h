// CRC-32C (Castagnoli; RFC 3720, appendix B.4), the checksum of queued messages and of RocksDB's log.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string_view>

namespace armazem {

// Returns the checksum of a text that continues with `more`. That of the empty text is 0.
[[nodiscard]] std::uint32_t extend_crc32c(std::uint32_t checksum, std::string_view more) noexcept;

// Returns the checksum of the parts as if they were one text.
[[nodiscard]] std::uint32_t crc32c(std::initializer_list<std::string_view> parts) noexcept;

}  // namespace armazem
