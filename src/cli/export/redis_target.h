// Writes keys into a Redis, so that each appears whole or not at all (docs/design/replacing-redis.md).
//
// A key is built as a draft under a temporary name. It is renamed only when Redis has accepted all its commands. Many
// keys share each round trip.
//
// Thread rule: one thread at a time. Calls block.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/export/blocking_redis.h"
#include "cli/export/redis_commands.h"

namespace armazem::cli {

struct TargetKey {
  int database = 0;
  std::string name;
  std::optional<std::uint64_t> expires_at_ms = std::nullopt;
  std::string refusal = {};            // It says why the key is not copied.
  std::uint64_t pending_left_out = 0;  // Redis cannot be given a pending id whose entry was deleted.
  bool has_expired = false;
};

class RedisTarget {
 public:
  using Report = std::function<void(const TargetKey& key)>;

  // `report` gets each key when its outcome is known.
  RedisTarget(const ClientSession& session, RedisAddress address, Report report);

  void begin_key(TargetKey key, Shape shape);
  void add_part(std::string_view bytes, bool is_last);
  // Sends what is left, and removes the draft of a key that lacks its last part.
  void finish();
  // After a failure, only `finish` may be called.
  [[nodiscard]] const std::optional<Failure>& failure() const noexcept { return redis_.failure(); }

 private:
  struct Draft {
    TargetKey key;
    std::string name;
    bool is_whole = false;
  };
  struct Asked {
    Draft* draft;
    std::string_view command;
  };

  std::uint64_t examine();
  void select(int database);
  void ask(Draft& draft, const RedisCommands::Words& command);
  void exchange();
  void take_answer(const Asked& asked, const RedisAnswer& answer);
  void publish();
  void flush();

  BlockingRedis redis_;
  const Report report_;
  const bool overwrites_;
  const std::string draft_prefix_;
  const std::uint64_t evicted_before_;
  std::uint64_t draft_count_ = 0;
  std::size_t draft_bytes_ = 0;
  int database_ = 0;
  std::string database_refusal_;
  std::string fatal_error_;                  // Redis would give it for all further keys.
  std::deque<Draft> drafts_;                 // Only the last one can lack parts.
  std::unique_ptr<RedisCommands> commands_;  // They belong to the last draft.
  std::vector<Asked> asked_;
};

}  // namespace armazem::cli
