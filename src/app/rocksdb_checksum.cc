// Lets RocksDB use the processor's instruction for the checksums of its log (docs/design/program.md).
//
// Debian builds RocksDB for every x86-64 processor, so it computes CRC-32C from tables. The dynamic linker prefers a
// function of the program to that of a library. A RocksDB that does not call this one keeps its own, with the same results.
#include <cstddef>
#include <cstdint>

#include "adapters/common/crc32c.h"

#if defined(__x86_64__)
namespace rocksdb::crc32c {

// NOLINTNEXTLINE(readability-identifier-naming,misc-use-internal-linkage): It is RocksDB's name.
[[gnu::weak, gnu::used]] std::uint32_t Extend(std::uint32_t checksum, const char* bytes, std::size_t size) {
  return armazem::extend_crc32c(checksum, {bytes, size});
}

}  // namespace rocksdb::crc32c
#endif
