#include "simulation/cache_server.h"

#include <algorithm>

#include "async/scope.h"
#include "simulation/planted.h"

namespace armazem::sim {
namespace {

constexpr std::size_t undo_max = 32;
constexpr Microseconds refresh_period = 100'000;  // how often a process looks who is primary without being told
constexpr int token_random_bits = 22;

// Lua has no integers; who compares versions as its numbers compares this.
double as_lua_number(const Version& version) {
  std::uint64_t half = 0;
  for (int i = 0; i < 8; ++i) half = half << 8 | version.bytes()[static_cast<std::size_t>(i)];
  return static_cast<double>(half);
}

bool newer(const Version& a, const Version& b) {
  if (planted(Bug::versions_as_doubles)) return as_lua_number(a) > as_lua_number(b);
  return a > b;
}

CacheEntry entry_of(CacheGeneration generation, const std::optional<Record>& record, std::uint64_t stored_ms) {
  CacheEntry entry{.generation = generation.number, .stored_ms = stored_ms};
  entry.record.tombstone = true;
  if (record) entry.record = *record;
  entry.record.history = {};
  return entry;
}

}  // namespace

// ---- the scripts

CacheNode::Slot& CacheNode::slot(const Key& key) {
  const auto found = std::ranges::find(slots_, key, &Slot::key);
  Slot& slot = found != slots_.end() ? *found : slots_.emplace_back(Slot{key});
  if (slot.ends <= world_->now() || world_->random.chance(options_.evictions_percent)) slot.entry.reset();
  return slot;
}

CacheReply CacheNode::set(Slot& slot, std::optional<CacheEntry> entry, std::uint64_t ttl_ms) {
  undo_.push_back(slot);
  if (undo_.size() > undo_max) undo_.erase(undo_.begin());
  slot.entry = std::move(entry);
  slot.ends = world_->now() + ttl_ms * 1000;
  if (world_->tracing()) {
    world_->trace("cache: " + slot.key.text() + " is now " +
                  (!slot.entry              ? "nothing"
                   : slot.entry->token != 0 ? "being loaded"
                                            : slot.entry->record.version.text()));
  }
  return {.has_changed = true};
}

CacheReply CacheNode::get(const Key& key) { return {.found = slot(key).entry}; }

CacheReply CacheNode::take_token(const Key& key, const CacheEntry& token) {
  Slot& now = slot(key);
  if (now.entry && now.entry->generation == token.generation) return {.found = now.entry};
  return set(now, token, options_.token_ttl_ms);
}

CacheReply CacheNode::fill(const Key& key, std::uint64_t token, const CacheEntry& entry, std::uint64_t ttl_ms) {
  Slot& now = slot(key);
  const bool is_held = now.entry && now.entry->token == token && now.entry->generation == entry.generation;
  return is_held ? set(now, entry, ttl_ms) : CacheReply();
}

CacheReply CacheNode::replace(const Key& key, const CacheEntry& entry, std::uint64_t ttl_ms) {
  Slot& now = slot(key);
  if (!now.entry) return planted(Bug::update_creates_entry) ? set(now, entry, ttl_ms) : CacheReply();
  if (now.entry->token != 0) return planted(Bug::update_keeps_fill_token) ? CacheReply() : set(now, std::nullopt, 0);
  const bool is_own = now.entry->generation == entry.generation || planted(Bug::update_replaces_other_generation);
  if (!is_own) return set(now, std::nullopt, 0);
  return newer(entry.record.version, now.entry->record.version) ? set(now, entry, ttl_ms) : CacheReply();
}

CacheReply CacheNode::remove(const Key& key) { return set(slot(key), std::nullopt, 0); }

CacheNode CacheNode::replica_without(std::size_t lost) const {
  CacheNode replica = *this;
  for (; lost > 0 && !replica.undo_.empty(); --lost) {
    replica.slot(replica.undo_.back().key) = replica.undo_.back();
    replica.undo_.pop_back();
  }
  replica.undo_.clear();
  return replica;
}

void CacheNode::clear() {
  slots_.clear();
  undo_.clear();
}

// ---- the shard

void CacheServer::fail_over(std::size_t lost, Microseconds old_served_for) {
  CacheNode replica = primary.replica_without(lost);
  old = std::move(primary);
  old_until = world_.now() + old_served_for;
  primary = std::move(replica);
  ++layout;
}

void CacheServer::restart() { primary.clear(); }

// ---- the adapter

void SimCache::look_for_primary() const {
  looked_at_ = world_.now();
  world_.after(world_.random.spread(200, 30'000), nullptr, [this] {
    is_healthy_ = !link.is_cut() && world_.now() >= std::max(server_.down_until, server_.paused_until);
    if (is_healthy_) layout_ = server_.layout;
  });
}

std::uint64_t SimCache::layout() const {
  if (world_.now() > looked_at_ + refresh_period) look_for_primary();
  return is_healthy_ ? layout_ : 0;
}

CacheNode* SimCache::node_of(std::uint64_t layout) {
  if (world_.now() < server_.down_until) return nullptr;
  if (layout == server_.layout || planted(Bug::follow_cache_failover)) return &server_.primary;
  if (layout + 1 != server_.layout || world_.now() >= server_.old_until) return nullptr;
  world_.count(Seen::cache_old_primary);
  return &server_.old;
}

template <class Execute>
Task<SimCache::Answer> SimCache::call(CacheGeneration generation, Execute execute, Deadline deadline) {
  if (generation.layout != layout_ && !planted(Bug::follow_cache_failover)) {
    co_return fail(ErrorCode::unavailable, "the nodes are not those of the generation");
  }
  auto& rpc = *new Rpc<Answer>(world_, process_);
  world_.schedule(World::since_begin(deadline.time()), nullptr,
                  [&rpc] { rpc.finish(fail(ErrorCode::deadline_exceeded, "the cache did not answer in time")); });
  const bool lose_answer = Link::spend(link.lose_answers);
  const auto arrive = [this, &rpc, generation, execute, lose_answer] {
    CacheNode* const node = node_of(generation.layout);
    const Answer answer = node != nullptr ? Answer(execute(*node)) : fail(ErrorCode::unavailable, "the node is gone");
    if (!lose_answer) world_.after(link.delay(), nullptr, [&rpc, answer] { rpc.finish(answer); });
  };
  if (!link.is_cut()) world_.schedule(std::max(world_.now(), server_.paused_until) + link.delay(), nullptr, arrive);
  Answer answer = co_await rpc;
  if (!answer) look_for_primary();
  co_return answer;
}

std::optional<CacheLookup> SimCache::usable(CacheGeneration generation, const CacheReply& reply) const {
  if (!reply.found) return std::nullopt;
  const CacheEntry& entry = *reply.found;
  if (entry.generation != generation.number) {
    world_.count(Seen::other_generation);
    return std::nullopt;
  }
  if (entry.token != 0) {
    world_.count(Seen::token_refused);
    return CacheLookup();
  }
  const std::uint64_t now_ms = process_.wall_ms();
  return CacheLookup{entry.record, now_ms - std::min(now_ms, entry.stored_ms), std::nullopt};
}

Task<Result<CacheLookup>> SimCache::get(CacheGeneration generation, const Key& key, OnMiss on_miss, Deadline deadline) {
  Answer answer = co_await call(generation, [key](CacheNode& node) { return node.get(key); }, deadline);
  if (!answer) co_return fail(std::move(answer.error()));
  if (auto lookup = usable(generation, *answer)) co_return std::move(*lookup);
  if (on_miss == OnMiss::change_nothing) co_return CacheLookup();

  const std::uint64_t bits = random_.below(std::uint64_t{1} << token_random_bits);
  const CacheEntry token{process_.wall_ms() << token_random_bits | bits, generation.number};
  answer = co_await call(generation, [key, token](CacheNode& node) { return node.take_token(key, token); }, deadline);
  if (!answer) co_return fail(std::move(answer.error()));
  if (auto lookup = usable(generation, *answer)) co_return std::move(*lookup);
  world_.count(Seen::token_granted);
  co_return CacheLookup{std::nullopt, 0, FillToken{token.token}};
}

Task<Result<bool>> SimCache::fill(CacheGeneration generation, const Key& key, const std::optional<Record>& record,
                                  FillToken token, Deadline deadline) {
  const std::uint64_t now_ms = process_.wall_ms();
  const std::uint64_t oldest = now_ms - std::min(now_ms, server_.options.token_ttl_ms);
  const CacheEntry entry = entry_of(generation, record, std::clamp(token.bits >> token_random_bits, oldest, now_ms));
  const std::int64_t ttl = ttl_ms(entry);
  if (ttl <= 0) co_return false;
  const auto execute = [key, token, entry, ttl](CacheNode& node) {
    return node.fill(key, token.bits, entry, static_cast<std::uint64_t>(ttl));
  };
  Answer answer = co_await call(generation, execute, deadline);
  if (!answer) co_return fail(std::move(answer.error()));
  world_.count(answer->has_changed ? Seen::filled : Seen::token_lost);
  co_return answer->has_changed;
}

Task<void> SimCache::write_one(CacheGeneration generation, const CacheWrite& write, Deadline deadline,
                               Result<void>& all) {
  const auto age_ms = static_cast<std::uint64_t>(write.age(process_.now()).count());
  const std::uint64_t now_ms = process_.wall_ms();
  const CacheEntry entry = entry_of(generation, write.record, now_ms - std::min(now_ms, age_ms));
  const std::int64_t ttl = write.record ? ttl_ms(entry) : 0;
  const auto execute = [key = write.key, entry, ttl](CacheNode& node) {
    return ttl > 0 ? node.replace(key, entry, static_cast<std::uint64_t>(ttl)) : node.remove(key);
  };
  const Answer answer = co_await call(generation, execute, deadline);
  if (!answer) all = fail(answer.error());
  if (answer && answer->has_changed) world_.count(Seen::cache_updated);
}

// One pipeline: a command follows the other without waiting for its answer, and the answers are waited for together.
Task<Result<void>> SimCache::write(CacheGeneration generation, std::span<const CacheWrite> writes, Deadline deadline) {
  Result<void> all;
  TaskScope scope(process_);
  for (const CacheWrite& write : writes) scope.spawn(write_one(generation, write, deadline, all));
  co_await scope.join();
  co_return all;
}

// As RedisCache: 90 % of the time to live, give or take a tenth of it.
std::int64_t SimCache::ttl_ms(const CacheEntry& entry) {
  const auto now_ms = static_cast<std::int64_t>(process_.wall_ms());
  const auto full = static_cast<std::int64_t>(server_.options.ttl_ms);
  const auto jitter = static_cast<std::int64_t>(random_.below(server_.options.ttl_ms / 5 + 1));
  const std::int64_t ttl = full - jitter - (now_ms - static_cast<std::int64_t>(entry.stored_ms));
  if (!entry.record.expires_at_ms) return ttl;
  return std::min(ttl, static_cast<std::int64_t>(*entry.record.expires_at_ms) - now_ms);
}

}  // namespace armazem::sim
