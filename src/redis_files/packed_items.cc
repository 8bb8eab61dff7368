#include "redis_files/packed_items.h"

#include <algorithm>
#include <utility>

#include "core/counter_text.h"
#include "core/text.h"
#include "redis_files/dump_format.h"

namespace armazem::redis_files {
namespace {

constexpr std::uint64_t uncounted_items = 0xFFFF;
constexpr char end_of_items = '\xFF';

// The size at the end of a listpack's item has seven bits in each byte.
std::size_t bytes_of_item_size(std::size_t size, ItemSizes form) noexcept {
  if (size < 128) return 1;
  if (form == ItemSizes::padded) ++size;
  std::size_t bytes = 2;
  while (size >> 7 * bytes != 0) ++bytes;
  return bytes;
}

}  // namespace

ItemSizes item_sizes_of_dump(std::string_view head) noexcept {
  constexpr unsigned first_redis_with_shortest = 8;
  ByteReader in(head);
  if (in.take(signature_bytes).starts_with("VALKEY")) return ItemSizes::shortest;
  const bool names_version =
      static_cast<DumpRecord>(in.byte()) == DumpRecord::property && in.take(in.byte()) == "redis-ver";
  const std::string_view version = in.take(in.byte());
  const unsigned major = parse_digits<unsigned>(version.substr(0, version.find('.'))).value_or(0);
  return names_version && major >= first_redis_with_shortest ? ItemSizes::shortest : ItemSizes::padded;
}

PackedItems::PackedItems(std::string_view bytes, Packing packing) noexcept : in_(bytes), packing_(packing) {
  if (packing == Packing::integers) {
    width_ = little_endian(in_.take(4));
    announced_ = little_endian(in_.take(4));
    is_well_formed_ = width_ == 2 || width_ == 4 || width_ == 8;
    return;
  }
  in_ = ByteReader(bytes.substr(0, bytes.size() - 1));
  is_well_formed_ = little_endian(in_.take(4)) == bytes.size() && bytes.ends_with(end_of_items);
  if (packing == Packing::ziplist) in_.take(4);
  if (const std::uint64_t count = little_endian(in_.take(2)); count != uncounted_items) announced_ = count;
}

bool PackedItems::has_ended_well() const noexcept { return ok() && !has_more() && announced_.value_or(read_) == read_; }

std::string_view PackedItems::next() {
  if (!ok()) return {};
  ++read_;
  if (packing_ == Packing::integers) return integer(width_);
  if (packing_ == Packing::ziplist) return ziplist_item();
  const std::size_t before = in_.rest().size();
  const std::string_view item = listpack_item();
  const ItemSizes form = in_.rest().starts_with('\0') ? ItemSizes::padded : ItemSizes::shortest;
  in_.take(bytes_of_item_size(before - in_.rest().size(), form));
  return item;
}

std::uint64_t PackedItems::next_number() {
  const std::optional<std::int64_t> number = parse_counter(next());
  if (!number) is_well_formed_ = false;
  return static_cast<std::uint64_t>(number.value_or(0));
}

std::string_view PackedItems::listpack_item() {
  const unsigned first = in_.byte();
  if (first < 0x80) return digits_of(first);
  if (first < 0xC0) return in_.take(first & 0x3FU);
  if (first < 0xE0) {
    const std::int64_t bits = (first & 0x1FU) << 8U | in_.byte();
    return digits_of(bits < 0x1000 ? bits : bits - 0x2000);
  }
  if (first < 0xF0) return in_.take((first & 0x0FU) << 8U | in_.byte());
  switch (first) {
    case 0xF0: return in_.take(little_endian(in_.take(4)));
    case 0xF1: return integer(2);
    case 0xF2: return integer(3);
    case 0xF3: return integer(4);
    case 0xF4: return integer(8);
    default: is_well_formed_ = false; return {};
  }
}

std::string_view PackedItems::ziplist_item() {
  if (in_.byte() == 0xFE) in_.take(4);
  const unsigned first = in_.byte();
  if (first < 0x40) return in_.take(first);
  if (first < 0x80) return in_.take((first & 0x3FU) << 8U | in_.byte());
  if (first > 0xF0 && first < 0xFE) return digits_of(first - 0xF1);
  switch (first) {
    case 0x80: return in_.take(get_u64(in_.take(4)));
    case 0xFE: return integer(1);
    case 0xC0: return integer(2);
    case 0xF0: return integer(3);
    case 0xD0: return integer(4);
    case 0xE0: return integer(8);
    default: is_well_formed_ = false; return {};
  }
}

std::string_view PackedItems::digits_of(std::int64_t number) { return digits_ = std::to_string(number); }

std::string_view PackedItems::integer(std::size_t bytes) { return digits_of(signed_little_endian(in_.take(bytes))); }

// ---- writing

void ListpackWriter::add_text(std::string_view text) {
  const std::size_t start = items_.size();
  if (text.size() < 0x40) {
    items_.push_back(static_cast<char>(0x80U | text.size()));
  } else if (text.size() < 0x1000) {
    put_big_endian(items_, static_cast<std::uint16_t>(0xE000U | text.size()));
  } else {
    items_.push_back('\xF0');
    put_little_endian(items_, text.size(), 4);
  }
  items_.append(text);
  end_item(start);
}

void ListpackWriter::add_number(std::uint64_t number) {
  const std::size_t start = items_.size();
  if (number >= 0x80) items_.push_back('\xF4');
  put_little_endian(items_, number, number >= 0x80 ? 8 : 1);
  end_item(start);
}

void ListpackWriter::end_item(std::size_t start) {
  const std::size_t size = items_.size() - start;
  const std::size_t bytes = bytes_of_item_size(size, sizes_);
  for (std::size_t i = 1; i <= bytes; ++i) {
    items_.push_back(static_cast<char>((size >> 7 * (bytes - i) & 0x7FU) | (i > 1 ? 0x80U : 0U)));
  }
  ++count_;
}

std::string ListpackWriter::finish() {
  constexpr std::size_t frame_bytes = 7;
  std::string listpack;
  put_little_endian(listpack, items_.size() + frame_bytes, 4);
  put_little_endian(listpack, std::min(std::exchange(count_, 0), uncounted_items), 2);
  listpack.append(std::exchange(items_, {})).push_back(end_of_items);
  return listpack;
}

}  // namespace armazem::redis_files
