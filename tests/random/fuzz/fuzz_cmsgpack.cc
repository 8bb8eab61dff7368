// cmsgpack.unpack: any bytes give values or an error. unpack_one finds the same values one by one, and what
// cmsgpack.pack makes of a value unpacks again.
#include <cstddef>
#include <cstdint>

#include "core/assert.h"
#include "fuzz/lua_harness.h"

using namespace armazem::resp;

namespace {

// The first call may fail. Any other error is a finding.
constexpr const char* check = R"(
  local pack, unpack_all, unpack_one, input = ...
  local function count(ok, ...) return ok, select('#', ...) end
  local ok, values = count(pcall(unpack_all, input))
  if not ok then return end
  local offset = #input > 0 and 0 or -1
  for _ = 1, values do
    local value
    offset, value = unpack_one(input, offset)
    local unpacked, after, again = pcall(unpack_one, pack(value))
    if unpacked then
      assert(after == -1 and type(again) == type(value))
      assert(type(value) == 'table' or again == value or value ~= value)
    else
      assert(after == 'table index is nil', after) -- A table that is nested too deeply becomes nil, also as a key.
    end
  end
  assert(offset == -1)
)";

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  ARMAZEM_ASSERT(passes(check, {cmsgpack_pack, cmsgpack_unpack, cmsgpack_unpack_one}, input));
  return 0;
}
