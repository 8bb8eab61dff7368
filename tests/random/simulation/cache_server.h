// One shard of the cache cluster, and the cache adapter of one process in front of it: what the scripts of
// src/adapters/redis/entry.cc do on the server, and what RedisCache and ClusterClient do around them (fill tokens, layouts,
// times to live). The contract suite of the port holds the real ones to the same rules.
//
// A failover promotes a replica that has not seen the last changes. A process learns of it when a command fails, or by
// looking now and then; until then it may still reach the old primary.
#pragma once

#include <optional>
#include <vector>

#include "ports/cache.h"
#include "simulation/link.h"

namespace armazem::sim {

struct CacheOptions {
  std::uint64_t ttl_ms = 60'000;
  std::uint64_t token_ttl_ms = 2'000;
  unsigned evictions_percent = 0;  // This share of all commands finds its key evicted.
};

struct CacheEntry {
  std::uint64_t token = 0;  // If it is not 0, this is a fill token and no entry.
  std::uint64_t generation = 0;
  Record record = {};  // without history
  std::uint64_t stored_ms = 0;
};

struct CacheReply {
  bool has_changed = false;
  std::optional<CacheEntry> found = {};
};

// The memory of one Redis node.
class CacheNode {
 public:
  CacheNode(World& world, CacheOptions options) : world_(&world), options_(options) {}

  CacheReply get(const Key& key);
  CacheReply take_token(const Key& key, const CacheEntry& token);
  CacheReply fill(const Key& key, std::uint64_t token, const CacheEntry& entry, std::uint64_t ttl_ms);
  CacheReply replace(const Key& key, const CacheEntry& entry, std::uint64_t ttl_ms);
  CacheReply remove(const Key& key);

  // The state that a replica has which did not see the last `lost` changes.
  [[nodiscard]] CacheNode replica_without(std::size_t lost) const;
  void clear();

 private:
  struct Slot {
    Key key;
    std::optional<CacheEntry> entry = {};
    Microseconds ends = 0;
  };
  [[nodiscard]] Slot& slot(const Key& key);
  CacheReply set(Slot& slot, std::optional<CacheEntry> entry, std::uint64_t ttl_ms);

  World* world_;
  CacheOptions options_;
  std::vector<Slot> slots_;
  std::vector<Slot> undo_;  // what stood there before, oldest change first
};

class CacheServer {
 public:
  CacheServer(World& world, CacheOptions chosen)
      : options(chosen), primary(world, chosen), old(world, chosen), world_(world) {}

  void fail_over(std::size_t lost, Microseconds old_served_for);
  // The node starts again, empty, and is still the primary.
  void restart();

  const CacheOptions options;
  std::uint64_t layout = 1;
  CacheNode primary;
  CacheNode old;  // the primary of before
  Microseconds old_until = 0;  // it is still there for those who do not know better
  Microseconds down_until = 0;  // connections are refused
  Microseconds paused_until = 0;  // Commands wait, and then run although their callers have given up.

 private:
  World& world_;
};

class SimCache final : public Cache {
 public:
  SimCache(CacheServer& server, World& world, Process& process)
      : link{world},
        server_(server),
        world_(world),
        process_(process),
        layout_(server.layout),
        random_(world.random.next()) {}

  [[nodiscard]] std::uint64_t layout() const override;
  Task<Result<CacheLookup>> get(CacheGeneration generation, const Key& key, OnMiss on_miss, Deadline deadline) override;
  Task<Result<bool>> fill(CacheGeneration generation, const Key& key, const std::optional<Record>& record,
                          FillToken token, Deadline deadline) override;
  Task<Result<void>> write(CacheGeneration generation, std::span<const CacheWrite> writes, Deadline deadline) override;
  [[nodiscard]] TierHealth health() const override { return {is_healthy_, "simulated"}; }

  Link link;

 private:
  using Answer = Result<CacheReply>;
  // Runs `execute(node)` at the generation's node.
  template <class Execute>
  Task<Answer> call(CacheGeneration generation, Execute execute, Deadline deadline);
  [[nodiscard]] CacheNode* node_of(std::uint64_t layout);
  void look_for_primary() const;

  // Returns nullopt for what does not belong to the generation.
  [[nodiscard]] std::optional<CacheLookup> usable(CacheGeneration generation, const CacheReply& reply) const;
  Task<void> write_one(CacheGeneration generation, const CacheWrite& write, Deadline deadline, Result<void>& all);
  [[nodiscard]] std::int64_t ttl_ms(const CacheEntry& entry);

  CacheServer& server_;
  World& world_;
  Process& process_;
  // This is what the process knows of the nodes.
  mutable std::uint64_t layout_;
  mutable bool is_healthy_ = true;
  mutable Microseconds looked_at_ = 0;
  Random random_;
};

}  // namespace armazem::sim
