// struct.unpack: any format and data give values or an error. It reads as many bytes as struct.size says, and
// struct.pack makes as many of the values. The first line of the input is the format, and the rest is the data.
#include <cstddef>
#include <cstdint>

#include "core/assert.h"
#include "fuzz/lua_harness.h"

using namespace armazem::resp;

namespace {

constexpr const char* check = R"(
  local pack, unpack_all, size_of, input = ...
  local format, data = input:match('^([^\n]*)\n?(.*)$')
  local has_size, size = pcall(size_of, format)
  pcall(unpack_all, format, data, #format - 8)
  local results = {pcall(unpack_all, format, data)}
  if not results[1] then return end
  local position = results[#results]
  assert(position >= 1 and position <= #data + 1)
  if not has_size or #results > 1000 then return end
  assert(position == size + 1)
  assert(#pack(format, unpack(results, 2, #results - 1)) == size)
)";

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  ARMAZEM_ASSERT(passes(check, {struct_pack, struct_unpack, struct_size}, input));
  return 0;
}
