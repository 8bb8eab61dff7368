// A key: 1 to 1,024 bytes of UTF-8 without NUL. `parse` checks it, so a Key is always valid.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/result.h"

namespace armazem {

class Key {
 public:
  // Fails with invalid_argument and a message that says which rule was broken.
  static Result<Key> parse(std::string text);

  // ASCII without NUL is the usual key, and quick to check.
  [[nodiscard]] static bool is_plain(std::string_view text) noexcept;

  // A key of the server's own records. It begins with a byte that UTF-8 does not have, so no client can name it, and
  // lists, watches and the cache never see it.
  static Key internal(std::string_view name) { return Key(internal_mark + std::string(name)); }
  [[nodiscard]] static bool is_internal(std::string_view text) noexcept { return text.starts_with(internal_mark); }

  [[nodiscard]] const std::string& text() const noexcept { return text_; }
  // Bytewise, which for UTF-8 is code point order.
  friend std::strong_ordering operator<=>(const Key& a, const Key& b) noexcept {
    return a.text_.compare(b.text_) <=> 0;
  }
  friend bool operator==(const Key& a, const Key& b) noexcept = default;

 private:
  static constexpr char internal_mark = '\xFF';
  explicit Key(std::string text) : text_(std::move(text)) {}
  std::string text_;
};

// ---- which queue the writes of a key go through

// FNV-1a, 64 bits (Fowler, Noll, Vo). Every server must agree on it only for speed: `apply` is right for any routing,
// so the number of queues may change at any time.
[[nodiscard]] constexpr std::uint64_t key_hash(std::string_view key) noexcept {
  std::uint64_t hash = 14'695'981'039'346'656'037ULL;
  for (const char c : key) hash = (hash ^ static_cast<unsigned char>(c)) * 1'099'511'628'211ULL;
  return hash;
}

[[nodiscard]] constexpr std::size_t partition_of(std::string_view key, std::size_t partitions) noexcept {
  return partitions <= 1 ? 0 : static_cast<std::size_t>(key_hash(key) % partitions);
}

}  // namespace armazem
