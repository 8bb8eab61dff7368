// A dump or an append-only file: it is refused, or each of its parts is a valid value.
#include <cstdint>
#include <string_view>
#include <tuple>

#include "core/assert.h"
#include "drop_in/newer_commands.h"
#include "redis_files/command_log.h"
#include "redis_files/dump_reader.h"

using namespace armazem;
using namespace armazem::redis_files;

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  constexpr std::size_t value_bytes_max = 4096;
  FileInput in = FileInput::of_bytes({reinterpret_cast<const char*>(data), size});
  Losses losses;
  if (has_dump_signature(in.peek(signature_bytes))) {
    DumpReader reader(in, losses, value_bytes_max);
    for (auto next = reader.next(); next && *next != nullptr; next = reader.next()) {
      const DumpPart& part = **next;
      ARMAZEM_ASSERT(part.count == 0 || decode_collection(part.value().bytes, part.shape));
    }
  }
  while (!in.is_at_end())
    std::ignore = drop_in::in_known_commands(read_logged_command(in, value_bytes_max), 0, 0, losses);
  ARMAZEM_ASSERT(in.offset() <= size);
  return 0;
}
