// The strings and collections of a running Redis or Valkey, as entries. It sends only commands that read.
//
// For each page of SCAN it asks for the types, then for the sizes, then for the values in groups of a few MiB. So
// neither side holds much at a time, and a value that is much too large is not even sent. A collection that is larger
// than a value may be is read in parts.
//
// Thread rule: the session's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/import/entry_source.h"
#include "cli/import/redis_connection.h"
#include "cli/import/redis_part_reader.h"
#include "cli/import/redis_survey.h"
#include "core/collection.h"

namespace armazem::cli {

struct LeftOutKey {
  std::string name;
  int database = 0;
  std::string reason;
};

class RedisSource final : public EntrySource {
 public:
  RedisSource(ClientSession& session, RedisAddress address, std::size_t value_bytes_max);

  Task<std::optional<Failure>> open();
  // Reads further entries for `next`, perhaps none. False: the end.
  Task<OrFailure<bool>> read_more();
  // nullopt: none until `read_more`.
  NextEntry next() override;

  // Returns those that `read_more` has met since the last call.
  [[nodiscard]] std::vector<LeftOutKey> take_left_out_keys() noexcept { return std::exchange(left_out_keys_, {}); }

  [[nodiscard]] const RedisSurvey& survey() const noexcept { return survey_; }
  // From 0 to 1.
  [[nodiscard]] double progress() const noexcept;

 private:
  Task<void> find_keys();
  Task<std::vector<std::string>> scan();
  Task<std::vector<RedisKey>> find_types(std::vector<std::string> names);
  Task<void> find_sizes(std::vector<RedisKey>& keys);
  Task<bool> may_fit(RedisKey& key);
  [[nodiscard]] std::uint64_t usage_max(std::uint64_t members) const noexcept;
  Task<void> read_values();
  Task<void> read_part();
  // Returns false if it leaves the key out.
  bool add_entry(const RedisKey& key, std::vector<std::string> strings, std::int64_t ttl_ms,
                 std::optional<ImportEntry::Part> part = {});
  void leave_out_key(const std::string& name, const std::string& reason);
  void leave_out_large(const std::string& name);

  ClientSession& session_;
  RedisConnection redis_;
  const std::size_t value_bytes_max_;
  RedisSurvey survey_;
  std::deque<int> databases_;  // They are not begun yet.
  std::string cursor_;  // empty: between two databases
  std::deque<RedisKey> unread_;
  std::deque<RedisKey> large_;  // These are read in parts.
  std::optional<RedisPartReader> reader_;
  std::vector<LeftOutKey> left_out_keys_;
  std::deque<ImportEntry> entries_;
  std::uint64_t scanned_ = 0;
  std::uint64_t made_ = 0;
};

}  // namespace armazem::cli
