#include "collections/name_hash.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <ranges>

namespace armazem {
namespace {

constexpr std::size_t sip_word_bytes = sizeof(std::uint64_t);
constexpr std::size_t added_bytes = 2;

// A short text is filled up with zeros.
std::uint64_t first_word_of(std::string_view bytes) noexcept {
  std::uint64_t word = 0;
  if (bytes.size() >= sip_word_bytes) {
    std::memcpy(&word, bytes.data(), sip_word_bytes);
    return word;
  }
  for (const char byte : bytes | std::views::reverse) word = word << 8U | static_cast<unsigned char>(byte);
  return word;
}

class SipState {
 public:
  // The constants spell "somepseudorandomlygeneratedbytes".
  explicit SipState(std::array<std::uint64_t, 2> key) noexcept
      : a_(key[0] ^ 0x736F'6D65'7073'6575),
        b_(key[1] ^ 0x646F'7261'6E64'6F6D),
        c_(key[0] ^ 0x6C79'6765'6E65'7261),
        d_(key[1] ^ 0x7465'6462'7974'6573) {}

  void absorb(std::uint64_t word) noexcept {
    d_ ^= word;
    mix(2);
    a_ ^= word;
  }
  std::uint64_t finish() noexcept {
    c_ ^= 0xFF;
    mix(4);
    return a_ ^ b_ ^ c_ ^ d_;
  }

 private:
  void mix(int rounds) noexcept {
    for (; rounds > 0; --rounds) {
      a_ += b_;
      c_ += d_;
      b_ = std::rotl(b_, 13) ^ a_;
      d_ = std::rotl(d_, 16) ^ c_;
      a_ = std::rotl(a_, 32) + d_;
      c_ += b_;
      b_ = std::rotl(b_, 17) ^ c_;
      d_ = std::rotl(d_, 21) ^ a_;
      c_ = std::rotl(c_, 32);
    }
  }

  std::uint64_t a_;
  std::uint64_t b_;
  std::uint64_t c_;
  std::uint64_t d_;
};

}  // namespace

std::uint64_t sip_hash(const CollectionId& key, std::string_view bytes) noexcept {
  SipState state(std::bit_cast<std::array<std::uint64_t, 2>>(key));
  const std::uint64_t length = bytes.size();
  for (; bytes.size() >= sip_word_bytes; bytes.remove_prefix(sip_word_bytes)) state.absorb(first_word_of(bytes));
  state.absorb(first_word_of(bytes) | length << 56U);
  return state.finish();
}

std::string key_of_name(const CollectionId& id, Shape shape, std::string_view name) {
  const std::size_t hashed_bytes = name.size() - (shape == Shape::sorted_set ? std::min(name.size(), added_bytes) : 0);
  std::uint64_t added = 0;
  for (const char byte : name.substr(hashed_bytes)) added = added << 8U | static_cast<unsigned char>(byte);
  const std::uint64_t hash = sip_hash(id, name.substr(0, hashed_bytes)) >> (64 - 8 * name_hash_bytes);
  std::string key = key_of_name_hash((hash + added) % name_hash_end);
  key.append(name);
  return key;
}

std::string key_of_name_hash(std::uint64_t hash) {
  const auto bytes = std::bit_cast<std::array<char, sizeof hash>>(__builtin_bswap64(hash));
  return {bytes.end() - name_hash_bytes, bytes.end()};
}

}  // namespace armazem
