// Hashes, sets and streams: any bytes are refused, or are the one encoding of their members. Edits keep the first two
// valid.
#include <array>
#include <cstddef>
#include <cstdint>

#include "core/assert.h"
#include "core/collection.h"
#include "core/text.h"
#include "http/handlers/collection_json.h"

using namespace armazem;

namespace {

void check(std::string_view bytes, Shape shape) {
  std::optional<Collection> members = decode_collection(bytes, shape);
  const std::optional<std::string> json = http::json_of_collection(bytes, shape);
  ARMAZEM_ASSERT(json ? members && is_utf8(*json) : !members);
  if (!members) return;
  ARMAZEM_ASSERT(encode_collection(*members, shape).bytes == bytes);
  for (const CollectionMember& member : *members) ARMAZEM_ASSERT(find_member(*members, member.name) == &member);
  if (shape == Shape::stream) return;

  const std::string_view name = bytes.substr(bytes.size() / 2, 2);
  const bool is_new = find_member(*members, name) == nullptr;
  ARMAZEM_ASSERT(merge_members(*members, {{name}, {name}}) == (is_new ? 1U : 0U));
  ARMAZEM_ASSERT(decode_collection(encode_collection(*members, shape).bytes, shape).has_value());
  ARMAZEM_ASSERT(erase_members(*members, std::array{name, name}) == 1);
  ARMAZEM_ASSERT(!is_new || encode_collection(*members, shape).bytes == bytes);
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  check(bytes, Shape::hash);
  check(bytes, Shape::set);
  check(bytes, Shape::stream);
  return 0;
}
