// What a Redis server holds, found out before its keys are read.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/import/redis_connection.h"

namespace armazem::cli {

struct RedisSurvey {
  std::vector<int> databases;  // to read: those that are wanted and have keys
  int selected = 0;            // on the connection, now
  std::uint64_t keys = 0;      // in them
  std::vector<int> higher_databases;  // Their keys can only be named.
  std::uint64_t keys_in_higher_databases = 0;  // These cannot even be named, because SELECT is refused.
  bool is_cluster = false;
  bool hides_field_expiry = false;  // Fields of hashes can expire there, and INFO does not say whether any do.
  std::vector<std::string> losses;  // What a copy would lack.
};

// A failure is the connection's. It needs neither INFO nor, for database 0, SELECT, which a user may lack.
Task<RedisSurvey> survey_redis(RedisConnection& redis);

}  // namespace armazem::cli
