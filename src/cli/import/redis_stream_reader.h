// Reads a stream of Redis in steps: its state, its entries, and then each group with its consumers and pending entries.
//
// WATCH does not notice what the consumers of a group do. So a group's position is read before its pending entries: an
// entry that is delivered in between will be delivered again, and is never skipped.
//
// Thread rule: the session's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cli/import/redis_connection.h"
#include "core/stream_members.h"

namespace armazem::cli {

class RedisStreamReader {
 public:
  RedisStreamReader(RedisConnection& redis, std::string key, std::uint64_t entries_at_once,
                    std::size_t answer_bytes_max);

  // The strings are the names and values of members (core/stream_members.h), in turn. There is an error if the key is no
  // stream any more, and it is too large if an entry or a name is.
  Task<RedisAnswer> next();
  [[nodiscard]] bool is_done() const noexcept { return step_ == Step::done; }

 private:
  enum class Step : std::uint8_t { state, entries, groups, consumers, pending, done };

  Task<void> read_state();
  Task<void> read_entries();
  Task<void> read_groups();
  Task<void> read_consumers();
  Task<void> read_pending();
  // Returns the outline of the next answer, or nothing if the reading cannot go on.
  Task<std::vector<std::string>> receive();
  void go_to_next_group();
  void add(const StreamMember& member);

  RedisConnection& redis_;
  const std::string key_;
  const std::size_t answer_bytes_max_;
  std::uint64_t entries_at_once_;

  Step step_ = Step::state;
  StreamId from_;  // The next entries or pending entries begin here.
  bool has_groups_ = false;
  std::deque<std::string> groups_;  // The first one is being read.
  std::set<std::string> consumers_;  // These are of that group.
  RedisAnswer part_;
  std::size_t part_bytes_ = 0;
};

}  // namespace armazem::cli
