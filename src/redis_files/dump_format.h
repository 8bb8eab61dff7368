// The numbers of Redis's dump format (RDB), which its reader and its writer share.
//
// A dump is a signature of nine bytes, records, and a checksum. The first byte of a record is a DumpRecord or a
// DumpType. After a type come the key's name and its value.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace armazem::redis_files {

inline constexpr std::size_t signature_bytes = 9;
inline constexpr std::size_t stream_id_bytes = 16;

enum class DumpRecord : std::uint8_t {
  slot_sizes = 244,
  function = 245,
  module_data = 247,
  idle_time = 248,
  frequency = 249,
  property = 250,
  table_sizes = 251,
  expiry_ms = 252,
  expiry_seconds = 253,
  database = 254,
  end = 255,
};

// From 22 on, Redis and Valkey give the numbers different meanings.
enum class DumpType : std::uint8_t {
  string = 0,
  list = 1,
  set = 2,
  sorted_set_with_texts = 3,
  hash = 4,
  sorted_set = 5,
  module = 7,
  list_ziplist = 10,
  set_of_integers = 11,
  sorted_set_ziplist = 12,
  hash_ziplist = 13,
  list_of_ziplists = 14,
  stream = 15,
  hash_listpack = 16,
  sorted_set_listpack = 17,
  list_of_listpacks = 18,
  stream_with_counters = 19,
  set_listpack = 20,
  stream_with_activity = 21,
  expiring_hash_of_valkey = 22,
  expiring_hash = 24,
  expiring_hash_listpack = 25,
  stream_with_producers = 26,
  stream_with_released = 27,
};

// A number below 64 is one byte. Otherwise its first byte has one of these forms.
inline constexpr std::uint8_t number_of_14_bits = 0x40;
inline constexpr std::uint8_t number_of_32_bits = 0x80;
inline constexpr std::uint8_t number_of_64_bits = 0x81;

// These are the flags of an entry in the node of a stream.
inline constexpr std::uint64_t entry_is_deleted = 1;
inline constexpr std::uint64_t entry_has_node_fields = 2;

// Returns whether the bytes begin like "REDIS0011" or "VALKEY080".
[[nodiscard]] bool has_dump_signature(std::string_view head) noexcept;

// Continues a CRC-64 with the polynomial of Jones, which begins with 0.
[[nodiscard]] std::uint64_t extend_checksum(std::uint64_t checksum, std::string_view bytes) noexcept;

// These take up to eight bytes.
[[nodiscard]] std::uint64_t little_endian(std::string_view bytes) noexcept;
[[nodiscard]] std::int64_t signed_little_endian(std::string_view bytes) noexcept;
void put_little_endian(std::string& out, std::uint64_t number, std::size_t bytes);

}  // namespace armazem::redis_files
