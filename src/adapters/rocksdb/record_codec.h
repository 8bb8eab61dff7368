// What lies in the column families `records`, `tombstones` and `purge`.
//
// `records`: key → record:
//
//   byte   what
//   0      format, 0x01; 0x02 if it has a lead; 0x03 and 0x04 are the same with the number of a removal
//   1      flags: bit 0 tombstone | bit 1 has expiry | bits 2..3 value form | bits 4..7 length of the history:
//            1 to 8   that many entries; with 8, older ones were dropped
//            9        the length follows as a varint, 9 to 512; older ones were dropped
//            10       the length follows as a varint, 8 to 512; none was ever dropped
//   -      expiry in Unix milliseconds, varint; only with bit 1
//   -      lead: by how many milliseconds its entry in `purge` lies before the expiry, varint, not 0; 0x02 and 0x04
//   -      the number of the last removal before its write (range_removals.h), varint, not 0; 0x03 and 0x04
//   -      content type: a code (see record_codec.cc), or 0, varint length and text; not in a tombstone
//   -      length of the history, varint; only where the flags say so
//   -      history, oldest first, 17 bytes each: 16 of version, 1 of effect; the last is the record's own version
//   -      value: all the rest; empty in a tombstone
//
// Varints are LEB128, shortest form only. The value comes last, so that it goes into a write without another copy.
// A record has no checksum of its own: each of RocksDB's blocks and each frame of the log has one. What is
// checked here is the form, every byte of it, so that wrong bytes become data_damaged and never a wrong record.
//
// `tombstones`: the same, for the tombstones of keys that are not internal. One counts only while `records` lacks its key.
// Those of anonymous deletes have no entry in `purge` (tombstone_filter.h).
//
// `purge`: one empty entry per record that will have to go, written with it, so that a step costs what is due and not
// what is stored. Its key is the record's place (core/sweep.h), 8 bytes big-endian, then the record's key.
// A write keeps an entry that is not yet due and not after the new expiry, and notes the lead in the record. When the
// sweep meets that entry, it moves it to the expiry and leaves the record as it is. Entries that no record needs any
// more are dropped when they are due.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/byte_codec.h"
#include "core/record.h"
#include "core/result.h"

namespace armazem::rocks {

// The stored form without the value; `record.value.bytes` belongs right after it.
[[nodiscard]] std::string encode_head(const Record& record, std::uint64_t lead_ms = 0, std::uint64_t removal = 0);
void append_head(std::string& out, const Record& record, std::uint64_t lead_ms, std::uint64_t removal = 0);

struct StoredRecord {
  Record record;  // all but value.bytes, which stays empty unless the form is `paged`
  std::string_view value;  // points into the bytes that were decoded
  std::uint64_t lead_ms = 0;
  std::uint64_t removal = 0;  // It was written after the removal with this number.
};

// Leaves the value where it is: apply and the filter of a scan do not need it.
[[nodiscard]] Result<StoredRecord> decode_head(std::string_view stored);

// The whole record, value copied once.
[[nodiscard]] Result<Record> decode(std::string_view stored);

// Also part of the change log's entries. The text follows the code `spelled_out`.
inline constexpr std::uint8_t spelled_out = 0;
[[nodiscard]] std::uint8_t code_of_content_type(std::string_view type) noexcept;
// False: not the form of one.
[[nodiscard]] bool read_content_type(ByteReader& in, std::string& type);

// 8 bytes big-endian, then the text: keys that are in the order of their numbers.
[[nodiscard]] std::string numbered_key(std::uint64_t number, std::string_view text = {});

}  // namespace armazem::rocks
