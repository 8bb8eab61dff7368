// Configuration files: read or refused with a reason, with or without a last line end.
#include <cstddef>
#include <cstdint>
#include <string>

#include "cli/config_file.h"
#include "core/assert.h"
#include "io/saved_text.h"

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto text = armazem::io::plain_text({reinterpret_cast<const char*>(data), size});
  if (!text) return 0;
  ARMAZEM_ASSERT(!text->contains('\r'));
  const auto values = armazem::cli::parse_config(*text);
  ARMAZEM_ASSERT(values || !values.error().message.empty());
  ARMAZEM_ASSERT(values.has_value() == armazem::cli::parse_config(*text + "\n").has_value());
  return 0;
}
