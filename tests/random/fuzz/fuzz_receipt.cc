// Stored bytes: they are refused, or their results become a receipt that is no longer and stays the same.
#include <cstddef>
#include <cstdint>

#include "core/assert.h"
#include "service/receipt.h"

using namespace armazem;

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer's name
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto results = decode_receipt({reinterpret_cast<const char*>(data), size});
  if (!results) return 0;
  const std::string encoded = encode_receipt(*results);
  ARMAZEM_ASSERT(encoded.size() <= size);
  const auto again = decode_receipt(encoded);
  ARMAZEM_ASSERT(again && again->size() == results->size());
  // The second time, no value is left to forget.
  const std::string stable = encode_receipt(*again);
  ARMAZEM_ASSERT(encode_receipt(decode_receipt(stable).value()) == stable);
  return 0;
}
