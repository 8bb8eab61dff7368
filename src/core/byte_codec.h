// Parts of every binary format here: LEB128 varints (shortest form only), big-endian numbers and a strict reader.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/mutation.h"

namespace armazem {

inline void put_varint(std::string& out, std::uint64_t value) {
  for (; value >= 0x80; value >>= 7) out.push_back(static_cast<char>(value | 0x80));
  out.push_back(static_cast<char>(value));
}

// Its length as a varint, then the text.
inline void put_text(std::string& out, std::string_view text) {
  put_varint(out, text.size());
  out.append(text);
}

// Big-endian, so that the bytes are in the order of the numbers.
template <class Unsigned>
void put_big_endian(std::string& out, Unsigned value) {
  for (int shift = 8 * sizeof value - 8; shift >= 0; shift -= 8) {
    out.push_back(static_cast<char>(value >> shift & 0xFF));
  }
}
inline void put_u64(std::string& out, std::uint64_t value) { put_big_endian(out, value); }
// Of the first 8 bytes, or of all if there are fewer.
[[nodiscard]] inline std::uint64_t get_u64(std::string_view bytes) noexcept {
  std::uint64_t value = 0;
  for (const char c : bytes.substr(0, 8)) value = value << 8 | static_cast<unsigned char>(c);
  return value;
}

[[nodiscard]] inline std::string_view bytes_of(const Version& version) noexcept {
  return {reinterpret_cast<const char*>(version.bytes().data()), version.bytes().size()};
}

// The flags of every format begin alike: bit 0 removed | bit 1 has expiry | bits 2..3 value form.
inline constexpr unsigned removed_flag = 1;
inline constexpr unsigned expiry_flag = 2;
[[nodiscard]] constexpr unsigned flags_of(ValueForm form, bool has_expiry) noexcept {
  return static_cast<unsigned>(form) << 2 | (has_expiry ? expiry_flag : 0);
}
// nullopt: there is no such form.
[[nodiscard]] constexpr std::optional<ValueForm> form_in(unsigned flags) noexcept {
  const unsigned form = flags >> 2 & 3;
  return form <= static_cast<unsigned>(ValueForm::json) ? std::optional(static_cast<ValueForm>(form)) : std::nullopt;
}

// The same for what a store has written, which may be a head.
[[nodiscard]] constexpr ValueForm stored_form_in(unsigned flags) noexcept {
  return static_cast<ValueForm>(flags >> 2 & 3);
}

// Reads from the front and remembers whether anything was wrong, so that callers check once per part. What it returns
// points into the bytes that are read, and is empty after an error.
class ByteReader {
 public:
  explicit ByteReader(std::string_view bytes) noexcept : rest_(bytes) {}

  [[nodiscard]] bool ok() const noexcept { return ok_; }
  [[nodiscard]] std::string_view rest() const noexcept { return rest_; }

  std::string_view take(std::uint64_t size) noexcept {
    ok_ = ok_ && size <= rest_.size();
    if (!ok_) return {};
    const std::string_view taken(rest_.data(), size);  // NOLINT(bugprone-suspicious-stringview-data-usage)
    rest_.remove_prefix(size);
    return taken;
  }

  std::uint8_t byte() noexcept {
    const std::string_view one = take(1);
    return one.empty() ? std::uint8_t{0} : static_cast<std::uint8_t>(one.front());
  }

  std::uint64_t varint() noexcept {
    if (!ok_ || rest_.empty() || static_cast<std::uint8_t>(rest_.front()) >= 0x80) return long_varint();
    return static_cast<std::uint8_t>(take(1).front());
  }

  // As `put_text` writes it.
  std::string_view text(std::uint64_t size_max) noexcept {
    const std::uint64_t size = varint();
    ok_ = ok_ && size <= size_max;
    return take(size);
  }

 private:
  std::uint64_t long_varint() noexcept {
    std::uint64_t value = 0;
    for (int shift = 0; ok_; shift += 7) {
      const std::uint8_t next = byte();
      const bool overflows = shift == 63 && next > 1;
      const bool padded = shift > 0 && next == 0;
      ok_ = ok_ && !overflows && !padded;
      value |= std::uint64_t{next & 0x7FU} << shift;
      if (next < 0x80) break;
    }
    return ok_ ? value : 0;
  }

  std::string_view rest_;
  bool ok_ = true;
};

}  // namespace armazem
