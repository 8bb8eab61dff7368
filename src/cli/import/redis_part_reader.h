// Reads a collection of Redis that is too large for one answer, in parts.
//
// Redis has no snapshots for clients, and a list that is popped meanwhile would lose elements between two parts. So the
// reader watches the key, and begins again if it has changed. If the user may not run WATCH, it compares the lengths.
//
// Thread rule: the session's loop. Nobody else may use the connection until the last part.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cli/import/redis_connection.h"
#include "cli/import/redis_stream_reader.h"
#include "core/collection.h"

namespace armazem::cli {

struct RedisKey {
  std::string name;
  Shape shape = Shape::string;
  std::uint64_t length = 0;  // It counts the bytes of a string, or the members of a collection.
  std::uint64_t bytes = 0;  // This is an estimate.
};

// Returns STRLEN, HLEN or the like.
[[nodiscard]] std::string_view length_command(Shape shape) noexcept;

struct RedisPart {
  enum class Kind : std::uint8_t {
    more,  // Further parts follow. One with the number 0 begins the collection again.
    last,  // All parts since number 0 are of one moment.
    last_changed,  // The key has changed during each attempt.
    too_large,  // One member is far too large.
    changed_type,
  };
  Kind kind = Kind::more;
  std::uint64_t number = 0;
  std::vector<std::string> strings = {};  // It may be empty.
  std::int64_t ttl_ms = -1;  // The last part has the answer to PTTL.
};

class RedisPartReader {
 public:
  RedisPartReader(RedisConnection& redis, RedisKey key, std::size_t value_bytes_max);

  // The result means nothing after a failure of the connection.
  Task<RedisPart> next();
  [[nodiscard]] const RedisKey& key() const noexcept { return key_; }
  [[nodiscard]] bool has_begun_again() const noexcept { return attempts_ > 1; }

 private:
  Task<void> begin();
  Task<RedisAnswer> read_members();
  // Returns whether the key has changed since `begin`.
  Task<bool> end(RedisPart& last);

  RedisConnection& redis_;
  RedisKey key_;
  const std::size_t answer_bytes_max_;
  std::uint64_t members_at_once_;
  int attempts_ = 0;
  std::uint64_t parts_ = 0;  // They are counted from the beginning of this attempt.
  std::uint64_t elements_ = 0;  // So are those of a list.
  std::string cursor_;  // It is empty after the last member.
  bool is_watched_ = false;
  std::optional<RedisStreamReader> stream_;
};

}  // namespace armazem::cli
