#include "adapters/rocksdb/log/edits.h"

#include <isa-l/crc64.h>

#include <algorithm>
#include <cstddef>
#include <cstring>

#include "core/byte_codec.h"
#include "core/page.h"

namespace armazem::rocks {
namespace {

constexpr std::size_t base_checksum_bytes = sizeof(std::uint64_t);

std::uint64_t checksum_of_base(std::string_view base) noexcept {
  return crc64_ecma_refl(0, reinterpret_cast<const unsigned char*>(base.data()), base.size());
}

// Returns how many of `most` bytes agree. `agree(done, count)` compares the next ones. Large steps come first, because
// memcmp is many times faster than a loop.
template <class Agree>
std::size_t count_agreeing(std::size_t most, const Agree& agree) noexcept {
  std::size_t done = 0;
  while (most - done >= 256 && agree(done, 256)) done += 256;
  while (most - done >= 16 && agree(done, 16)) done += 16;
  return done;
}

// One part of a record, and what it has kept of the same part of its base.
struct KeptEnds {
  KeptEnds(std::string_view before, std::string_view after) noexcept : base(before) {
    const std::size_t most = std::min(before.size(), after.size());
    front = count_agreeing(most, [&](std::size_t done, std::size_t count) {
      return std::memcmp(&before[done], &after[done], count) == 0;
    });
    back = count_agreeing(most - front, [&](std::size_t done, std::size_t count) {
      return std::memcmp(&before[before.size() - done - count], &after[after.size() - done - count], count) == 0;
    });
    middle = after.substr(front, after.size() - front - back);
  }

  // `text` comes before the part, and `first` is where the whole base begins.
  void append_pieces(std::string_view text, const char* first, std::string& edit) const {
    const auto offset = static_cast<std::size_t>(base.data() - first);
    put_text(edit, text);
    put_varint(edit, offset);
    put_varint(edit, front);
    put_text(edit, middle);
    put_varint(edit, offset + base.size() - back);
    put_varint(edit, back);
  }

  std::string_view base;
  std::size_t front = 0;
  std::size_t back = 0;
  std::string_view middle;
};

// An entry that comes or goes moves the later ones, and changes where they end. So the two are compared apart.
struct PageParts {
  explicit PageParts(std::string_view page) noexcept
      : header(page.substr(0, PageView::header_bytes)),
        ends(page.substr(header.size(), PageView(page).size() * PageView::end_bytes)),
        entries(page.substr(header.size() + ends.size())) {}

  std::string_view header;
  std::string_view ends;
  std::string_view entries;
};

}  // namespace

bool make_edit(RecordParts base, RecordParts result, bool is_page, std::string& edit) {
  const char* const first = base.head.data();
  const std::size_t middle_bytes_max = result.value.size() / 2;
  const auto begin = [&] {
    edit.clear();
    put_u64(edit, checksum_of_base({first, base.head.size() + base.value.size()}));
  };
  if (!is_page) {
    const KeptEnds value(base.value, result.value);
    if (value.middle.size() > middle_bytes_max) return false;
    begin();
    value.append_pieces(result.head, first, edit);
    return true;
  }
  const PageParts before(base.value);
  const PageParts after(result.value);
  const KeptEnds ends(before.ends, after.ends);
  const KeptEnds entries(before.entries, after.entries);
  if (ends.middle.size() + entries.middle.size() > middle_bytes_max) return false;
  begin();
  put_text(edit, result.head);
  edit.append(2, '\0');  // No part of the base follows the head.
  ends.append_pieces(after.header, first, edit);
  entries.append_pieces({}, first, edit);
  return true;
}

Edited apply_edit(std::string_view base, std::string_view edit, std::string& result) {
  ByteReader in(edit);
  const std::uint64_t checksum = get_u64(in.take(base_checksum_bytes));
  if (in.ok() && checksum != checksum_of_base(base)) return Edited::other_base;
  result.clear();
  while (in.ok() && !in.rest().empty()) {
    result.append(in.take(in.varint()));
    ByteReader old(base);
    old.take(in.varint());
    result.append(old.take(in.varint()));
    if (!old.ok()) return Edited::damaged;
  }
  return in.ok() ? Edited::done : Edited::damaged;
}

}  // namespace armazem::rocks
