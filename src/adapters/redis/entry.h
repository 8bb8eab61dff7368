// What the cache keeps in Redis under one key, and the scripts that compare and replace it atomically.
//
// Integers are big-endian. Version and epoch come first, at fixed places: the scripts read only the first 25 bytes, so
// a large value costs nothing to compare.
//
//   lease, 17 bytes                      entry
//   byte   what                          byte    what
//   0      'L'                           0       'E'
//   1..8   epoch                         1..16   version; all zero: there is no record at all (a negative entry)
//   9..16  token                         17..24  epoch
//                                        25..32  Unix ms when the record was read from, or written to, the store
//                                        33      flags: bit 0 tombstone | bit 1 has expiry | bits 2..3 value form
//                                        -       expiry in Unix ms, 8 bytes; only with bit 1
//                                        -       content type: one byte of length, and text; not in a tombstone
//                                        -       value: all the rest; empty in a tombstone
//
// The epoch is the config epoch of the shard's primary as the writer knew it. An entry or lease of another epoch counts
// as absent (docs/adr/0009), with one exception: `put` with an older version does not replace an entry of a *later*
// epoch, because then it is the writer whose view of the cluster is old. The epochs of a single server (server_info.h)
// have no order, and need none: a writer learns the epoch on the connection that it writes to.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/record.h"
#include "core/result.h"

namespace armazem::redis {

inline constexpr std::size_t lease_bytes = 17;
inline constexpr std::size_t entry_header_bytes = 34;  // including the flags

// Both leave the epoch at zero.
[[nodiscard]] std::string encode_entry(const Record& record, std::uint64_t stored_ms);
[[nodiscard]] std::string encode_lease(std::uint64_t token);
void set_epoch(std::string& encoded, std::uint64_t epoch) noexcept;

enum class EntryFormat : std::uint8_t { lease, entry, unknown };
struct EntryHead {
  EntryFormat format = EntryFormat::unknown;
  std::uint64_t epoch = 0;
};
// Reads the front only. A lease of another length, or an entry without a whole header, is unknown.
[[nodiscard]] EntryHead read_head(std::string_view encoded) noexcept;

struct CachedEntry {
  Record record;
  std::uint64_t stored_ms = 0;
};
// data_damaged when the bytes are not exactly an entry.
[[nodiscard]] Result<CachedEntry> decode_entry(std::string_view encoded);

struct RedisScript {
  std::string text;
  std::string sha;  // SHA-1 in hex, which is the script's name for EVALSHA
};

// KEYS[1] is the key in each of them.
struct RedisScripts {
  // lease, its ms to live → 1 granted; 0 another reader holds one; or, as bulk, the entry that is there by now
  RedisScript lease;
  // lease, entry, its ms to live → 1 stored; 0 that lease is not there
  RedisScript fill;
  // entry, its ms to live → 1 stored; 0 what is there is not older
  RedisScript put;
  // entry, its ms to live → 1 replaced; 2 a lease, or an entry of another epoch, removed; 0 what is there is not older,
  // or nothing is. Without a time to live, an older entry is removed, too.
  RedisScript replace;
};
[[nodiscard]] const RedisScripts& scripts();

}  // namespace armazem::redis
