#include "core/redis_names.h"

#include <gtest/gtest.h>

namespace armazem {
namespace {

bool looks_shortened(const std::string& name) {
  const Key key = key_of_redis_name(0, name, [](std::string_view) { return std::array<char, 32>{'\xAB'}; });
  return kept_part_of_long_name(key.text()).has_value();
}

TEST(RedisNames, OnlyAShortenedNameLooksLikeOne) {
  for (std::size_t ascii = 0; ascii < 4; ++ascii) {
    EXPECT_TRUE(looks_shortened(std::string(ascii, 'k') + std::string(2000, '\xFF')));
  }
  EXPECT_FALSE(looks_shortened(std::string(900, 'k') + '#' + std::string(64, 'a')));
  EXPECT_FALSE(looks_shortened(std::string(940, 'k') + '#' + std::string(64, 'z')));
}

}  // namespace
}  // namespace armazem
