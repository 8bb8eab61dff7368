// A redis.conf, or arguments with one in each line: whatever comes before a password, it is in force or the start stops.
#include <cstdint>
#include <string>
#include <vector>

#include "core/assert.h"
#include "core/text.h"
#include "drop_in/redis_options.h"

using namespace armazem;
using namespace armazem::drop_in;

namespace {

void expect_password(const Result<Directives>& directives) {
  const Result<RedisOptions> options = directives ? options_of(*directives) : fail(directives.error());
  ARMAZEM_ASSERT(!options || options->password == "last");
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  expect_password(parse_config(text + "\nrequirepass last", "redis.conf"));
  const std::vector<std::string_view> lines = split(text, '\n');
  std::vector<std::string> arguments(lines.begin(), lines.end());
  arguments.insert(arguments.end(), {"--requirepass", "last"});
  expect_password(parse_arguments(arguments));
  return 0;
}
