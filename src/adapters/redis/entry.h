// What the cache keeps in Redis under one key, and the scripts that compare and replace it atomically.
//
// Integers are big-endian. Version and generation come first, at fixed places: the scripts read only the first 25 bytes, so
// a large value costs nothing to compare.
//
//   fill token, 17 bytes                 entry
//   byte   what                          byte    what
//   0      'L'                           0       'E'
//   1..8   generation                    1..16   version; all zero: there is no record at all (a negative entry)
//   9..16  token                         17..24  generation
//                                        25..32  Unix ms when the record was read from, or written to, the store
//                                        33      flags: bit 0 tombstone | bit 1 has expiry | bits 2..3 value form
//                                        -       expiry in Unix ms, 8 bytes; only with bit 1
//                                        -       content type: one byte of length, and text; not in a tombstone
//                                        -       value: all the rest; empty in a tombstone
//
// Commands treat an entry or a token of another generation as absent.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/record.h"
#include "core/result.h"

namespace armazem::redis {

inline constexpr std::size_t token_bytes = 17;
inline constexpr std::size_t entry_header_bytes = 34;  // including the flags

[[nodiscard]] std::string encode_entry(const Record& record, std::uint64_t generation, std::uint64_t stored_ms);
[[nodiscard]] std::string encode_token(std::uint64_t token, std::uint64_t generation);

enum class EntryFormat : std::uint8_t { token, entry, unknown };
struct EntryHead {
  EntryFormat format = EntryFormat::unknown;
  std::uint64_t generation = 0;
};
// Reads the front only. A token of another length, or an entry without a whole header, is unknown.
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
  // token, its ms to live → 1 granted; 0 another reader holds one; or, as bulk, the entry that is there by now
  RedisScript take_token;
  // token, entry, its ms to live → 1 stored; 0 that token is not there
  RedisScript fill;
  // entry, its ms to live → 1 replaced; 2 a token, or an entry of another generation, removed; 0 what is there is not
  // older, or nothing is
  RedisScript replace;
};
[[nodiscard]] const RedisScripts& scripts();

}  // namespace armazem::redis
