// The three forms in which Redis packs many short texts and integers into one string.
//
//   listpack   its size (4 bytes), its count (2), the items, 0xFF. An item ends with its own size
//   ziplist    its size (4), the place of the last item (4), its count (2), the items, 0xFF. An item begins with the size
//              of the one before
//   integers   their width (4), their count (4), the integers
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/byte_codec.h"

namespace armazem::redis_files {

enum class Packing : std::uint8_t { none, listpack, ziplist, integers };

// Servers disagree on how an item of 16,383 or 2,097,151 bytes ends, and each refuses a dump with the other form.
enum class ItemSizes : std::uint8_t { padded, shortest };
// Returns the form of the server that has written the dump with this beginning.
[[nodiscard]] ItemSizes item_sizes_of_dump(std::string_view head) noexcept;

class PackedItems {
 public:
  // The bytes must outlive the object.
  PackedItems(std::string_view bytes, Packing packing) noexcept;

  [[nodiscard]] bool ok() const noexcept { return is_well_formed_ && in_.ok(); }
  [[nodiscard]] bool has_more() const noexcept { return ok() && !in_.rest().empty(); }
  // Returns whether exactly the announced items were read, without an error.
  [[nodiscard]] bool has_ended_well() const noexcept;

  // An integer comes as its digits. The text is valid until the next call.
  std::string_view next();
  // A negative integer wraps around.
  std::uint64_t next_number();

 private:
  std::string_view listpack_item();
  std::string_view ziplist_item();
  std::string_view digits_of(std::int64_t number);
  std::string_view integer(std::size_t bytes);

  ByteReader in_;
  Packing packing_;
  std::size_t width_ = 0;
  std::optional<std::uint64_t> announced_;
  std::uint64_t read_ = 0;
  bool is_well_formed_ = true;
  std::string digits_;
};

class ListpackWriter {
 public:
  explicit ListpackWriter(ItemSizes sizes) noexcept : sizes_(sizes) {}

  void add_text(std::string_view text);
  void add_number(std::uint64_t number);
  // Returns the listpack, and begins a new one.
  [[nodiscard]] std::string finish();

 private:
  void end_item(std::size_t start);

  ItemSizes sizes_;
  std::string items_;
  std::uint64_t count_ = 0;
};

}  // namespace armazem::redis_files
