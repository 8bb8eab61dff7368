#include "adapters/rocksdb/log/edits.h"

#include <isa-l/crc64.h>

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <vector>

#include "core/assert.h"
#include "core/byte_codec.h"
#include "core/page.h"

namespace armazem::rocks {
namespace {

constexpr std::size_t base_checksum_bytes = sizeof(std::uint64_t);

std::uint64_t checksum_of(std::string_view bytes) noexcept {
  return crc64_ecma_refl(0, reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size());
}

void begin_edit(RecordParts base, bool is_page, std::string& edit) {
  const std::string_view whole(base.head.begin(), base.head.size() + base.value.size());
  const std::string_view checked = is_page ? whole : base.head;
  edit.clear();
  put_varint(edit, whole.size());
  put_varint(edit, checked.size());
  put_u64(edit, checksum_of(checked));
}

// Takes the name of the edit's base, and returns whether it is this one.
bool take_base(ByteReader& in, std::string_view base) noexcept {
  const std::uint64_t size = in.varint();
  const std::uint64_t checked_bytes = in.varint();
  const std::uint64_t checksum = get_u64(in.take(base_checksum_bytes));
  return size == base.size() && checksum == checksum_of(base.substr(0, checked_bytes));
}

struct EditPiece {
  static EditPiece take(ByteReader& in) noexcept { return {in.take(in.varint()), in.varint(), in.varint()}; }
  void append_to(std::string& edit) const {
    put_text(edit, text);
    put_varint(edit, offset);
    put_varint(edit, length);
  }

  std::string_view text;
  std::uint64_t offset = 0;
  std::uint64_t length = 0;
};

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
    EditPiece{text, offset, front}.append_to(edit);
    EditPiece{middle, offset + base.size() - back, back}.append_to(edit);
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
  if (!is_page) {
    const KeptEnds value(base.value, result.value);
    if (value.middle.size() > middle_bytes_max) return false;
    begin_edit(base, false, edit);
    value.append_pieces(result.head, first, edit);
    return true;
  }
  const PageParts before(base.value);
  const PageParts after(result.value);
  const KeptEnds ends(before.ends, after.ends);
  const KeptEnds entries(before.entries, after.entries);
  if (ends.middle.size() + entries.middle.size() > middle_bytes_max) return false;
  begin_edit(base, true, edit);
  EditPiece{result.head}.append_to(edit);
  ends.append_pieces(after.header, first, edit);
  entries.append_pieces({}, first, edit);
  return true;
}

bool make_edit_of_parts(RecordParts base, RecordParts result, std::span<const ValuePart> parts, std::string& edit) {
  ARMAZEM_ASSERT(result.value.size() >= base.value.size());
  std::vector<ValuePart> sorted(parts.begin(), parts.end());
  sorted.push_back({base.value.size(), result.value.size()});
  std::ranges::sort(sorted, {}, &ValuePart::begin);
  begin_edit(base, false, edit);
  std::string_view text = result.head;
  std::size_t done = 0;  // The pieces and `text` have this much of the value.
  for (const ValuePart part : sorted) {
    const std::size_t begin = std::max(part.begin, done);
    EditPiece{text, base.head.size() + std::min(done, base.value.size()), begin - done}.append_to(edit);
    done = std::max(part.end, begin);
    text = result.value.substr(begin, done - begin);
    if (edit.size() + text.size() > result.value.size() / 2) return false;
  }
  EditPiece{text}.append_to(edit);
  return true;
}

Edited apply_edit(std::string_view base, std::string_view edit, std::string& result) {
  ByteReader in(edit);
  if (!take_base(in, base)) return in.ok() ? Edited::other_base : Edited::damaged;
  result.clear();
  while (in.ok() && !in.rest().empty()) {
    const EditPiece piece = EditPiece::take(in);
    ByteReader old(base);
    old.take(piece.offset);
    result.append(piece.text).append(old.take(piece.length));
    if (!old.ok()) return Edited::damaged;
  }
  return in.ok() ? Edited::done : Edited::damaged;
}

bool apply_edit_in_place(std::span<char> memory, std::size_t base_bytes, std::string_view edit) noexcept {
  ByteReader in(edit);
  if (base_bytes > memory.size() || !take_base(in, {memory.data(), base_bytes})) return false;
  std::size_t at = 0;
  for (ByteReader checked = in; !checked.rest().empty();) {
    const EditPiece piece = EditPiece::take(checked);
    at += piece.text.size();
    if (!checked.ok() || (piece.length > 0 && piece.offset != at)) return false;
    at += piece.length;
  }
  if (at != memory.size()) return false;
  for (at = 0; !in.rest().empty();) {
    const EditPiece piece = EditPiece::take(in);
    at += piece.text.copy(memory.subspan(at).data(), piece.text.size()) + piece.length;
  }
  return true;
}

}  // namespace armazem::rocks
