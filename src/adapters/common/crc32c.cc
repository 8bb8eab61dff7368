#include "adapters/common/crc32c.h"

#include <isa-l/crc.h>

#include <algorithm>
#include <cstddef>
#include <limits>

namespace armazem {

std::uint32_t extend_crc32c(std::uint32_t checksum, std::string_view more) noexcept {
  while (!more.empty()) {
    const std::size_t size = std::min<std::size_t>(more.size(), std::numeric_limits<int>::max());
    // ISA-L only reads the bytes, although its parameter is not const.
    auto* const bytes = reinterpret_cast<unsigned char*>(const_cast<char*>(more.data()));
    checksum = ~crc32_iscsi(bytes, static_cast<int>(size), ~checksum);
    more.remove_prefix(size);
  }
  return checksum;
}

std::uint32_t crc32c(std::initializer_list<std::string_view> parts) noexcept {
  std::uint32_t checksum = 0;
  for (const std::string_view part : parts) checksum = extend_crc32c(checksum, part);
  return checksum;
}

}  // namespace armazem
