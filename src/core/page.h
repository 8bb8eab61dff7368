// One page of a collection's tree (docs/design/collections.md). Pages are searched and edited in their stored form:
//
//   byte   what
//   0      the level; a leaf has 0
//   1..4   the number of entries, at least 1
//   -      for each entry, where it ends, counted from the first entry; 4 bytes
//   -      the entries: the key's length as a varint, the key, and the value
//
// Numbers of a fixed size are little-endian. Keys ascend strictly, or are all empty in a tree that is ordered by
// position. In an inner page, the key is a lower bound of the child's keys, and that of the first child means nothing.
// The value is the child's page number and the number of entries below it, 8 bytes each. Uncounted trees store 0 there.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

namespace armazem {

static_assert(std::endian::native == std::endian::little, "the numbers of a page are copied as they are");

struct PageEntry {
  std::string_view key;
  std::string_view value;
};

// A child of an inner page.
struct PageChild {
  std::uint64_t number = 0;
  std::uint64_t count = 0;
};

// Its bytes must be well formed, or be a page without entries.
class PageView {
 public:
  static constexpr std::size_t header_bytes = 5;
  static constexpr std::size_t end_bytes = sizeof(std::uint32_t);

  explicit PageView(std::string_view bytes) noexcept
      : bytes_(bytes.data()), size_(number_at(1)), entries_(bytes_ + header_bytes + size_ * end_bytes) {}

  [[nodiscard]] unsigned level() const noexcept { return static_cast<unsigned char>(*bytes_); }
  [[nodiscard]] bool is_leaf() const noexcept { return level() == 0; }
  [[nodiscard]] std::size_t size() const noexcept { return size_; }

  [[nodiscard]] PageEntry entry(std::size_t i) const noexcept;
  [[nodiscard]] PageChild child(std::size_t i) const noexcept {
    PageChild found;
    std::memcpy(static_cast<void*>(&found), entries_ + offset(i + 1) - sizeof found, sizeof found);
    return found;
  }
  // Returns the number of entries in the leaves below it, or its own if it is a leaf.
  [[nodiscard]] std::uint64_t total() const noexcept;
  // Returns whether it can be a page of a tree with keys, or of one without. A single child needs no key in either.
  [[nodiscard]] bool fits_tree(bool has_keys) const noexcept {
    return entry(size_ - 1).key.empty() != has_keys || (size_ == 1 && !is_leaf());
  }

  // Returns the index of the first entry of a leaf that is not less than `key`.
  [[nodiscard]] std::size_t lower_bound(std::string_view key) const noexcept;
  // Returns the index of the child to which `key` belongs.
  [[nodiscard]] std::size_t child_for(std::string_view key) const noexcept;

  // Returns where entry `i` begins among the entries. `i` may be `size()`.
  [[nodiscard]] std::size_t offset(std::size_t i) const noexcept {
    return i == 0 ? 0 : number_at(header_bytes + (i - 1) * end_bytes);
  }
  // Returns the size of a page with only these entries.
  [[nodiscard]] std::size_t bytes_of(std::size_t first, std::size_t end) const noexcept {
    return header_bytes + (end - first) * end_bytes + offset(end) - offset(first);
  }
  // Returns a page with only these entries.
  [[nodiscard]] std::string part(std::size_t first, std::size_t end) const;

 private:
  [[nodiscard]] std::uint32_t number_at(std::size_t at) const noexcept {
    std::uint32_t number = 0;
    std::memcpy(&number, bytes_ + at, sizeof number);
    return number;
  }

  const char* bytes_;
  std::size_t size_;
  const char* entries_;
};

// Checks every rule above, so that no other function has to.
[[nodiscard]] bool is_well_formed_page(std::string_view bytes) noexcept;

// It is not well formed until it has an entry.
[[nodiscard]] std::string empty_page(unsigned level);
// Returns the bytes by which a page grows with this entry.
[[nodiscard]] std::size_t stored_bytes(PageEntry entry) noexcept;

// `entry` must not point into the page.
void insert_entry(std::string& page, std::size_t at, PageEntry entry);
void insert_child(std::string& page, std::size_t at, std::string_view key, PageChild child);
void set_child(std::string& page, std::size_t at, PageChild child) noexcept;
void erase_entries(std::string& page, std::size_t first, std::size_t count);

}  // namespace armazem
