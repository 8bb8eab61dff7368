// Names of the Redis protocol: each has a key of its own in its database, is found again, and keeps its prefixes.
//
// The input: two databases in one byte, how often the names are repeated, the length of the first name, and both names.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>

#include "core/assert.h"
#include "core/limits.h"
#include "core/redis_names.h"

using namespace armazem;

namespace {

std::array<char, 32> digest_for_fuzzing(std::string_view name) {
  const std::size_t hash = std::hash<std::string_view>()(name);
  std::array<char, 32> digest{};
  std::memcpy(digest.data(), &hash, sizeof hash);
  return digest;
}

struct Mapped {
  Key key;
  std::string listed;  // as SCAN shows it
};

Mapped map_and_check(int database, const std::string& name) {
  const Key key = key_of_redis_name(database, name, digest_for_fuzzing);
  for (int other = 0; other < redis_databases; ++other) {
    const bool is_in = key.text().starts_with(redis_database_prefix(other)) && is_in_redis_database(other, key.text());
    ARMAZEM_ASSERT(is_in == (other == database));
  }
  const std::string listed = redis_name_of_key(database, key.text());
  ARMAZEM_ASSERT(key_of_redis_name(database, listed, digest_for_fuzzing) == key);
  constexpr std::size_t never_shortened = limits::key_bytes_max / 5;
  ARMAZEM_ASSERT(listed == name || name.size() > never_shortened);
  ARMAZEM_ASSERT(listed == name || kept_part_of_long_name(key.text()));
  for (const std::size_t length : {std::size_t{1}, name.size() / 3, name.size() / 2, name.size()}) {
    ARMAZEM_ASSERT(key.text().starts_with(key_prefix_of_redis_names(database, name.substr(0, length))));
  }
  return {key, listed};
}

std::string repeated(std::string_view text, std::size_t times) {
  std::string all;
  for (std::size_t i = 0; i <= times && all.size() < 2 * limits::key_bytes_max; ++i) all.append(text);
  return all;
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  constexpr std::size_t header = 3;
  if (size < header) return 0;
  const std::string_view text(reinterpret_cast<const char*>(data) + header, size - header);
  const std::size_t cut = std::min<std::size_t>(data[2], text.size());
  const int first_database = data[0] % redis_databases;
  const int second_database = data[size - 1] % redis_databases;
  const std::string first = repeated(text.substr(0, cut), data[1]);
  const std::string second = repeated(text.substr(cut), data[1]);
  const Mapped one = map_and_check(first_database, first);
  const Mapped other = map_and_check(second_database, second);
  // A long name and its short form are the only two for one key.
  const bool are_the_same = first == second || first == other.listed || second == one.listed;
  ARMAZEM_ASSERT((one.key == other.key) == (first_database == second_database && are_the_same));
  return 0;
}
