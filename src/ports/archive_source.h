// What an archive reads from a store: its changes in order, and slices of all its data.
//
// Both are entries, whose keys and values only the store understands. A position counts the store's durable writes.
//
// Thread rule: one thread at a time, beside the store's own. Every call blocks, but never delays a write.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/byte_codec.h"
#include "core/result.h"

namespace armazem {

// docs/internals/formats.md describes its stored form.
struct ArchiveEntry {
  std::uint8_t family = 0;
  std::string_view key;
  std::optional<std::string_view> value;  // It is nullopt for a deletion.

  void append_to(std::string& out) const {
    out.push_back(static_cast<char>(2 * family + (value ? 1 : 0)));
    put_text(out, key);
    if (value) put_text(out, *value);
  }
  // The result counts only if the reader is `ok` afterwards.
  static ArchiveEntry read_from(ByteReader& in) noexcept {
    const std::uint8_t kind = in.byte();
    ArchiveEntry entry{static_cast<std::uint8_t>(kind / 2), in.take(in.varint()), std::nullopt};
    if (kind % 2 == 1) entry.value = in.take(in.varint());
    return entry;
  }
};

class ArchiveSource {
 public:
  static constexpr std::size_t place_bytes_max = 2048;  // It bounds `next_slice`.

  struct Request {
    std::optional<std::uint64_t> after;  // It asks for the changes after this position.
    std::optional<std::string> slice_from;  // It asks for a slice. The first one begins at the empty text.
    std::size_t change_bytes_max = 0;  // The last batch may exceed it.
    std::size_t slice_bytes_max = 0;  // The last entry may exceed it.
    std::optional<std::uint64_t> until =
        std::nullopt;  // The changes end at this earlier `position()`. Ask for no slice.
  };
  struct Portion {
    std::string entries;  // The last change of each key comes first, and then the slice.
    std::size_t change_bytes = 0;
    std::uint64_t position = 0;  // The changes end here, between two batches, and the slice shows this moment.
    std::uint64_t time_ms = 0;  // No write up to `position` happened later.
    bool is_current = true;  // It has all writes from before the call, or up to `until`. Otherwise it has no slice.
    std::optional<std::string> next_slice;  // It is nullopt after the last one.
  };

  // Two copies of a store give the same positions to different writes, but their starts have different names.
  struct Start {
    std::uint64_t name = 0;  // It is random. 0 stands for the time before the first start that was recorded.
    std::uint64_t position = 0;  // The writes up to here are of earlier starts.
  };

  virtual ~ArchiveSource() = default;

  // Returns the store's last starts that have written, in their order. The result is never empty.
  [[nodiscard]] virtual Result<std::vector<Start>> starts() = 0;
  // Returns nullopt if some of the changes are no longer there.
  virtual Result<std::optional<Portion>> read(const Request& request) = 0;
  // Returns the present position, or nullopt while the store is closed. Any thread may call it, and it never waits.
  [[nodiscard]] virtual std::optional<std::uint64_t> position() = 0;
  // Returns whether changes that were not released take extra space.
  [[nodiscard]] virtual bool holds_space() const = 0;
  // Frees what was kept for the changes up to this position, or with nullopt for all changes so far.
  virtual void release(std::optional<std::uint64_t> position) = 0;
  // Returns whether the store's disk has this much space besides its reserve.
  [[nodiscard]] virtual bool has_room(std::uint64_t bytes) const = 0;
  // Returns the number of the format that keys and values have.
  [[nodiscard]] virtual std::uint64_t format() const noexcept = 0;
};

}  // namespace armazem
