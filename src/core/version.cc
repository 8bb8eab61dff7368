#include "core/version.h"

#include <endian.h>

#include <algorithm>
#include <cstring>

#include "core/text.h"

namespace armazem {
namespace {

constexpr std::string_view hex_digits = "0123456789abcdef";

constexpr bool is_dash_position(std::size_t i) noexcept { return i == 8 || i == 13 || i == 18 || i == 23; }

void store_big_endian(std::uint64_t value, std::uint8_t* out) noexcept {
  value = htobe64(value);
  std::memcpy(out, &value, sizeof value);
}

std::uint64_t load_big_endian(const std::uint8_t* in) noexcept {
  std::uint64_t value = 0;
  std::memcpy(&value, in, sizeof value);
  return be64toh(value);
}

std::unexpected<Error> not_a_version() {
  return fail(ErrorCode::invalid_argument,
              "not a version: expected the text of a UUIDv7 such as 0193a1b2-c3d4-7001-8abc-0123456789ab");
}

}  // namespace

Version Version::make(Tick tick, OpId op) noexcept {
  constexpr std::uint64_t counter_mask = (std::uint64_t{1} << Tick::counter_bits) - 1;
  Version version;
  store_big_endian(tick.ms() << 16 | std::uint64_t{7} << 12 | (tick.bits() & counter_mask), version.bytes_.data());
  store_big_endian(std::uint64_t{1} << 63 | op.bits(), version.bytes_.data() + 8);
  return version;
}

Result<Version> Version::parse(std::string_view text) {
  if (text.size() != text_size) return not_a_version();
  Version version;
  std::size_t at = 0;
  for (std::uint8_t& byte : version.bytes_) {
    if (is_dash_position(at)) {
      if (text[at] != '-') return not_a_version();
      ++at;
    }
    const int high = hex_value(text[at++]);
    const int low = hex_value(text[at++]);
    if (high < 0 || low < 0) return not_a_version();
    byte = static_cast<std::uint8_t>(high << 4 | low);
  }
  const std::string_view bytes(reinterpret_cast<const char*>(version.bytes_.data()), version.bytes_.size());
  if (!is_well_formed(bytes)) return not_a_version();
  return version;
}

Result<Version> Version::from_bytes(std::string_view bytes) {
  Version version;
  if (bytes.size() != version.bytes_.size() || !is_well_formed(bytes)) return not_a_version();
  std::ranges::copy(bytes, version.bytes_.begin());
  return version;
}

Tick Version::tick() const noexcept {
  const std::uint64_t half = load_big_endian(bytes_.data());
  return Tick((half >> 16) << Tick::counter_bits | (half & 0xFFF));
}

OpId Version::op() const noexcept { return OpId(load_big_endian(bytes_.data() + 8)); }

void Version::write_text(char* out) const noexcept {
  char* at = out;
  // Each GET has an ETag. Unrolled, the places of the dashes are constants.
#pragma GCC unroll 16
  for (const std::uint8_t byte : bytes_) {
    if (is_dash_position(static_cast<std::size_t>(at - out))) *at++ = '-';
    *at++ = hex_digits[byte >> 4];
    *at++ = hex_digits[byte & 0xF];
  }
}

std::string Version::text() const {
  std::string text(text_size, '\0');
  write_text(text.data());
  return text;
}

}  // namespace armazem
