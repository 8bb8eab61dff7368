#include "core/text.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>

#include "core/word_scan.h"

namespace armazem {
namespace {

constexpr std::uint64_t high_bits = 0x8080808080808080ULL;

bool in(unsigned char byte, unsigned char low, unsigned char high) noexcept { return byte >= low && byte <= high; }

// Length of the well-formed sequence at `p`, 0 when there is none. Follows table 3-7 row by row.
std::size_t sequence_length(const unsigned char* p, std::size_t left) noexcept {
  const unsigned char lead = p[0];
  if (lead < 0x80) return 1;
  if (in(lead, 0xC2, 0xDF)) return left >= 2 && in(p[1], 0x80, 0xBF) ? 2 : 0;
  if (in(lead, 0xE0, 0xEF)) {
    const unsigned char low = lead == 0xE0 ? 0xA0 : 0x80;
    const unsigned char high = lead == 0xED ? 0x9F : 0xBF;
    return left >= 3 && in(p[1], low, high) && in(p[2], 0x80, 0xBF) ? 3 : 0;
  }
  if (in(lead, 0xF0, 0xF4)) {
    const unsigned char low = lead == 0xF0 ? 0x90 : 0x80;
    const unsigned char high = lead == 0xF4 ? 0x8F : 0xBF;
    return left >= 4 && in(p[1], low, high) && in(p[2], 0x80, 0xBF) && in(p[3], 0x80, 0xBF) ? 4 : 0;
  }
  return 0;
}

// 0: as it is; 'u': \u00XX; else the letter after the backslash.
constexpr std::array<char, 256> make_escapes() {
  std::array<char, 256> table{};
  for (std::size_t i = 0; i < 0x20; ++i) table[i] = 'u';
  table['\b'] = 'b';
  table['\t'] = 't';
  table['\n'] = 'n';
  table['\f'] = 'f';
  table['\r'] = 'r';
  table['"'] = '"';
  table['\\'] = '\\';
  table[0x7F] = 'u';
  return table;
}
constexpr std::array<char, 256> escapes = make_escapes();

constexpr std::string_view standard = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr std::string_view url = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

constexpr std::uint8_t no_digit = 0xFF;
using Digits = std::array<std::uint8_t, 256>;

constexpr Digits digits_of(std::string_view alphabet) {
  Digits digits{};
  digits.fill(no_digit);
  for (std::size_t i = 0; i < alphabet.size(); ++i) {
    digits[static_cast<std::uint8_t>(alphabet[i])] = static_cast<std::uint8_t>(i);
  }
  return digits;
}
constexpr Digits standard_digits = digits_of(standard);
constexpr Digits url_digits = digits_of(url);

std::uint32_t byte_at(std::string_view bytes, std::size_t at) noexcept { return static_cast<std::uint8_t>(bytes[at]); }

void append(std::string& out, std::string_view bytes, std::string_view alphabet) {
  const std::size_t whole = bytes.size() / 3 * 3;
  out.reserve(out.size() + (bytes.size() + 2) / 3 * 4);
  for (std::size_t i = 0; i < whole; i += 3) {
    const std::uint32_t group = byte_at(bytes, i) << 16 | byte_at(bytes, i + 1) << 8 | byte_at(bytes, i + 2);
    const std::array<char, 4> text = {alphabet[group >> 18], alphabet[group >> 12 & 63], alphabet[group >> 6 & 63],
                                      alphabet[group & 63]};
    out.append(text.data(), text.size());
  }
  const std::size_t rest = bytes.size() - whole;
  if (rest == 0) return;
  const std::uint32_t group = byte_at(bytes, whole) << 16 | (rest == 2 ? byte_at(bytes, whole + 1) << 8 : 0);
  out.push_back(alphabet[group >> 18]);
  out.push_back(alphabet[group >> 12 & 63]);
  if (rest == 2) out.push_back(alphabet[group >> 6 & 63]);
}

// Without padding. After whole groups of four, two or three characters are one or two bytes; one alone is wrong.
std::optional<std::string> decode(std::string_view text, const Digits& digits) {
  const std::size_t rest = text.size() % 4;
  if (rest == 1) return std::nullopt;
  const auto* const from = reinterpret_cast<const std::uint8_t*>(text.data());
  const auto digit = [&digits, from](std::size_t at) -> std::uint32_t { return digits[from[at]]; };
  std::string out(text.size() * 3 / 4, '\0');
  char* to = out.data();
  const auto put = [&to](std::uint32_t byte) { *to++ = static_cast<char>(byte & 0xFF); };
  std::uint32_t seen = 0;  // all digits together
  const std::size_t whole = text.size() - rest;
  for (std::size_t i = 0; i < whole; i += 4) {
    const std::uint32_t a = digit(i), b = digit(i + 1), c = digit(i + 2), d = digit(i + 3);
    seen |= a | b | c | d;
    const std::uint32_t group = a << 18 | b << 12 | c << 6 | d;
    put(group >> 16);
    put(group >> 8);
    put(group);
  }
  if (rest != 0) {
    const std::array<std::uint32_t, 3> last = {digit(whole), digit(whole + 1), rest == 3 ? digit(whole + 2) : 0};
    seen |= last[0] | last[1] | last[2];
    const std::uint32_t group = last[0] << 18 | last[1] << 12 | last[2] << 6;
    put(group >> 16);
    if (rest == 3) put(group >> 8);
    const std::uint32_t left_over = group & (rest == 3 ? 0xFF : 0xFFFF);
    if (left_over != 0) return std::nullopt;
  }
  if (seen >= 64) return std::nullopt;  // no_digit was among them
  return out;
}

}  // namespace

bool is_utf8(std::string_view text) noexcept {
  const auto* p = reinterpret_cast<const unsigned char*>(text.data());
  const auto* end = p + text.size();
  for (std::array<std::uint64_t, 4> block{}; end - p >= std::ptrdiff_t{sizeof block}; p += sizeof block) {
    std::memcpy(block.data(), p, sizeof block);
    if (((block[0] | block[1] | block[2] | block[3]) & high_bits) != 0) break;
  }
  while (p != end) {
    std::uint64_t word = 0;
    if (end - p >= 8 && (std::memcpy(&word, p, 8), (word & high_bits) == 0)) {
      p += 8;
      continue;
    }
    const std::size_t length = sequence_length(p, static_cast<std::size_t>(end - p));
    if (length == 0) return false;
    p += length;
  }
  return true;
}

std::string_view utf8_prefix(std::string_view text, std::size_t bytes_max) noexcept {
  if (text.size() <= bytes_max) return text;
  std::size_t end = bytes_max;
  while (end > bytes_max - 3 && (static_cast<unsigned char>(text[end]) & 0xC0) == 0x80) --end;
  return text.substr(0, end);
}

std::vector<std::string_view> split(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  for (std::size_t begin = 0; begin <= text.size();) {
    const std::size_t end = std::min(text.find(separator, begin), text.size());
    parts.push_back(text.substr(begin, end - begin));
    begin = end + 1;
  }
  return parts;
}

void append_json_string(std::string& out, std::string_view text) {
  constexpr std::string_view digits = "0123456789abcdef";
  out.push_back('"');
  std::size_t plain_from = 0;
  const auto next_escape = [&] { return find_control_or<'"', '\\'>(text, plain_from); };
  for (std::size_t i = next_escape(); i < text.size(); i = next_escape()) {
    const auto byte = static_cast<std::uint8_t>(text[i]);
    const char escape = escapes[byte];
    out.append(text, plain_from, i - plain_from);
    plain_from = i + 1;
    out.push_back('\\');
    out.push_back(escape);
    if (escape == 'u') {
      out.append("00");
      out.push_back(digits[byte >> 4]);
      out.push_back(digits[byte & 15]);
    }
  }
  out.append(text, plain_from, text.size() - plain_from);
  out.push_back('"');
}

std::string json_string(std::string_view text) {
  std::string out;
  append_json_string(out, text);
  return out;
}

void append_json_member(std::string& out, std::string_view name, std::string_view text) {
  out.append(",\"").append(name).append("\":");
  append_json_string(out, text);
}

// Boost.URL's decoder wants text that is already valid in its grammar; raw UTF-8 in a path, which browsers and curl
// send, is not. So this one is ours.
std::optional<std::string> percent_decode(std::string_view text) {
  if (text.find('%') == text.npos) return std::string(text);
  std::string out;
  out.reserve(text.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') [[likely]] {
      out.push_back(text[i]);
      continue;
    }
    if (text.size() - i < 3) return std::nullopt;
    const int high = hex_value(text[i + 1]);
    const int low = hex_value(text[i + 2]);
    if (high < 0 || low < 0) return std::nullopt;
    out.push_back(static_cast<char>(high << 4 | low));
    i += 2;
  }
  return out;
}

std::string percent_encode_path(std::string_view text) {
  constexpr std::string_view digits = "0123456789ABCDEF";
  constexpr std::string_view kept = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~/";
  std::string out;
  out.reserve(text.size());
  for (const char c : text) {
    if (kept.find(c) != kept.npos) {
      out.push_back(c);
      continue;
    }
    const auto byte = static_cast<std::uint8_t>(c);
    out.push_back('%');
    out.push_back(digits[byte >> 4]);
    out.push_back(digits[byte & 15]);
  }
  return out;
}

void append_base64(std::string& out, std::string_view bytes) {
  append(out, bytes, standard);
  out.append((3 - bytes.size() % 3) % 3, '=');
}

void append_base64url(std::string& out, std::string_view bytes) { append(out, bytes, url); }

std::optional<std::string> decode_base64(std::string_view text) {
  if (text.size() % 4 != 0) return std::nullopt;
  for (int i = 0; i < 2 && text.ends_with('='); ++i) text.remove_suffix(1);
  return decode(text, standard_digits);
}

std::optional<std::string> decode_base64url(std::string_view text) { return decode(text, url_digits); }

void append_hex(std::string& out, std::string_view bytes) {
  constexpr std::string_view digits = "0123456789abcdef";
  for (const char c : bytes) {
    const auto byte = static_cast<std::uint8_t>(c);
    out.push_back(digits[byte >> 4]);
    out.push_back(digits[byte & 15]);
  }
}

}  // namespace armazem
