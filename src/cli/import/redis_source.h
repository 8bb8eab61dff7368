// The strings, hashes and sets of a running Redis or Valkey, as entries. It sends only commands that read.
//
// For each page of SCAN it asks for the types, then for the sizes, then for the values in groups of a few MiB. So
// neither side holds much at a time, and a value that is much too large is not even sent.
//
// Thread rule: the session's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "cli/import/entry_source.h"
#include "cli/import/redis_connection.h"
#include "cli/import/redis_survey.h"
#include "core/collection.h"

namespace armazem::cli {

class RedisSource final : public EntrySource {
 public:
  RedisSource(ClientSession& session, RedisAddress address, std::size_t value_bytes_max);

  Task<std::optional<Failure>> open();
  // Reads further entries for `next`, perhaps none. False: the end.
  Task<OrFailure<bool>> read_more();
  // nullopt: none until `read_more`.
  NextEntry next() override;

  [[nodiscard]] const RedisSurvey& survey() const noexcept { return survey_; }
  // From 0 to 1.
  [[nodiscard]] double progress() const noexcept;

 private:
  struct Found {
    std::string name;
    Shape shape = Shape::string;
    std::uint64_t length = 0;  // bytes of a string, members of a collection
    std::uint64_t bytes = 0;   // estimated
  };

  Task<std::vector<std::string>> scan();
  Task<std::vector<Found>> find_types(std::vector<std::string> names);
  Task<void> find_sizes(std::vector<Found>& keys);
  Task<bool> may_fit(const Found& key);
  Task<void> read_values();
  void add_entry(const Found& key, RedisAnswer value, std::int64_t ttl_ms);
  void leave_out_large(const std::string& name);

  ClientSession& session_;
  RedisConnection redis_;
  const std::size_t value_bytes_max_;
  RedisSurvey survey_;
  std::size_t databases_begun_ = 0;
  std::string cursor_;  // empty: between two databases
  std::deque<Found> unread_;
  std::deque<ImportEntry> entries_;
  std::uint64_t scanned_ = 0;
  std::uint64_t made_ = 0;
};

}  // namespace armazem::cli
