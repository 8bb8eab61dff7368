#include "adapters/redis/redis_cache.h"

#include <algorithm>
#include <utility>

#include "adapters/redis/cluster.h"
#include "adapters/redis/entry.h"
#include "async/scope.h"
#include "core/metrics.h"
#include "core/text.h"
#include "io/tls.h"

namespace armazem {
namespace {

using redis::ClusterClient;
using redis::KeyCommand;
using redis::RedisReply;

// ---- tokens and replies

// A fill token holds the time when it was granted in the upper 42 bits (Unix ms, enough for 139 years), and random
// bits below. So the age of what its reader fills in is known.
constexpr int token_random_bits = 22;

std::unexpected<Error> unexpected_reply(const RedisReply& reply) {
  const bool error = reply.type() == REDIS_REPLY_ERROR;
  return fail(ErrorCode::unavailable, "redis: " + std::string(error ? reply.text() : "an unexpected kind of reply"));
}

bool out_of_memory(const Result<RedisReply>& reply) {
  return reply && reply->type() == REDIS_REPLY_ERROR && reply->text().find("OOM command") != std::string_view::npos;
}

Result<long long> integer_of(const Result<RedisReply>& reply) {
  if (!reply) return fail(reply.error());
  if (reply->type() != REDIS_REPLY_INTEGER) return unexpected_reply(*reply);
  return reply->integer();
}

class RedisCache final : public Cache {
 public:
  RedisCache(RedisOptions options, std::shared_ptr<const io::TlsContext> tls, io::LoopGroup& loops,
             const TimeSource& time)
      : loops_(loops), time_(time), cluster_{std::move(options), std::move(tls)} {
    for (std::size_t i = 0; i < loops_.size(); ++i) {
      clients_.push_back(std::make_unique<ClusterClient>(loops_[i], cluster_, /*watches_cluster=*/i == 0));
    }
    for (const auto& client : clients_) running_.start(client->loop(), client->run());
  }
  ~RedisCache() override {
    for (const auto& client : clients_) client->close();
  }

  [[nodiscard]] TierHealth health() const override {
    const MutexLock lock(cluster_.mutex);
    return cluster_.health;
  }

  [[nodiscard]] std::uint64_t layout() const override { return cluster_.healthy_layout; }

  Task<Result<CacheLookup>> get(CacheGeneration generation, const Key& key, OnMiss on_miss,
                                Deadline deadline) override {
    ClusterClient* const client = client_here();
    if (client == nullptr) co_return co_await run_at(loops_[0], get(generation, key, on_miss, deadline));
    const KeyCommand command{.name = name_of(key)};
    Result<RedisReply> reply = co_await client->call(generation.layout, command, deadline);
    if (!reply) co_return fail(std::move(reply.error()));
    if (reply->type() == REDIS_REPLY_STRING) {
      if (auto lookup = usable(generation, reply->text())) co_return std::move(*lookup);
    } else if (reply->type() == REDIS_REPLY_NIL) {
      gets_[missed].add();
    } else {
      co_return unexpected_reply(*reply);
    }
    if (on_miss == OnMiss::change_nothing) co_return CacheLookup();
    co_return co_await take_token(*client, generation, key, deadline);
  }

  Task<Result<bool>> fill(CacheGeneration generation, const Key& key, const std::optional<Record>& record,
                          FillToken token, Deadline deadline) override {
    ClusterClient* const client = client_here();
    if (client == nullptr) co_return co_await run_at(loops_[0], fill(generation, key, record, token, deadline));
    // A clock that was set must not make the record younger, nor older than a token can get.
    const std::uint64_t now_ms = time_.wall_ms();
    const auto oldest = now_ms - std::min(now_ms, static_cast<std::uint64_t>(cluster_.options.token_ttl.count()));
    const std::uint64_t stored_ms = std::clamp(token.bits >> token_random_bits, oldest, now_ms);
    Record absent;
    absent.tombstone = true;
    const Record& found = record ? *record : absent;
    bool stored = false;
    if (const std::int64_t ttl = ttl_ms(*client, found, stored_ms); ttl > 0) {
      const KeyCommand command{.name = name_of(key),
                               .script = &redis::scripts().fill,
                               .encoded = {redis::encode_token(token.bits, generation.number),
                                           redis::encode_entry(found, generation.number, stored_ms)},
                               .ttl_ms = ttl};
      const Result<RedisReply> reply = co_await client->call(generation.layout, command, deadline);
      if (!out_of_memory(reply)) {
        const Result<long long> answer = integer_of(reply);
        if (!answer) co_return fail(answer.error());
        stored = *answer == 1;
      }
    }
    fills_[stored].add();
    co_return stored;
  }

  // All at once: each write puts its command into the pipeline of its shard before it waits. Returns the first error.
  Task<Result<void>> write(CacheGeneration generation, std::span<const CacheWrite> writes, Deadline deadline) override {
    ClusterClient* const client = client_here();
    if (client == nullptr) co_return co_await run_at(loops_[0], write(generation, writes, deadline));
    Result<void> all;
    TaskScope scope(client->loop());
    for (const CacheWrite& one : writes) scope.spawn(write_one(*client, generation, one, deadline, all));
    co_await scope.join();
    co_return all;
  }

 private:
  // nullptr: not on one of the loops.
  [[nodiscard]] ClusterClient* client_here() const noexcept {
    const std::size_t here = loops_.index_here();
    return here < clients_.size() ? clients_[here].get() : nullptr;
  }
  [[nodiscard]] std::string name_of(const Key& key) const { return cluster_.options.prefix + key.text(); }

  // nullopt: what was found is no entry that may be served.
  std::optional<CacheLookup> usable(CacheGeneration generation, std::string_view found) {
    const redis::EntryHead head = redis::read_head(found);
    if (head.format == redis::EntryFormat::token) {
      gets_[missed].add();
      if (head.generation != generation.number) return std::nullopt;
      tokens_[false].add();  // another reader is loading the key
      return CacheLookup();
    }
    if (head.format == redis::EntryFormat::entry && head.generation != generation.number) {
      gets_[other_generation].add();
      return std::nullopt;
    }
    auto entry = redis::decode_entry(found);
    if (!entry) {
      gets_[damaged].add();
      return std::nullopt;
    }
    gets_[entry->record.tombstone ? got_negative : got_value].add();
    const std::uint64_t now_ms = time_.wall_ms();
    CacheLookup lookup;
    lookup.age_ms = now_ms - std::min(now_ms, entry->stored_ms);
    lookup.record = std::move(entry->record);
    return lookup;
  }

  Task<Result<CacheLookup>> take_token(ClusterClient& client, CacheGeneration generation, const Key& key,
                                       Deadline deadline) {
    const FillToken token{time_.wall_ms() << token_random_bits | client.random()() >> (64 - token_random_bits)};
    const KeyCommand command{.name = name_of(key),
                             .script = &redis::scripts().take_token,
                             .encoded = {redis::encode_token(token.bits, generation.number)},
                             .ttl_ms = cluster_.options.token_ttl.count()};
    Result<RedisReply> reply = co_await client.call(generation.layout, command, deadline);
    if (!reply) co_return fail(std::move(reply.error()));
    if (reply->type() == REDIS_REPLY_INTEGER) {
      const bool granted = reply->integer() == 1;
      tokens_[granted].add();
      CacheLookup lookup;
      if (granted) lookup.token = token;
      co_return lookup;
    }
    if (reply->type() != REDIS_REPLY_STRING) co_return unexpected_reply(*reply);
    // Another reader has filled it since the GET.
    if (auto lookup = usable(generation, reply->text())) co_return std::move(*lookup);
    // Not a miss without a token: that would promise that another reader is loading the key.
    co_return fail(ErrorCode::unavailable, "redis: what is cached for the key cannot be used");
  }

  Task<void> write_one(ClusterClient& client, CacheGeneration generation, const CacheWrite& write, Deadline deadline,
                       Result<void>& all) {
    KeyCommand command = command_of(client, generation, write);
    Result<RedisReply> reply = co_await client.call(generation.layout, command, deadline);
    if (out_of_memory(reply)) {  // An older entry must go even when the new one cannot be stored.
      command = removal_of(write.key);
      reply = co_await client.call(generation.layout, command, deadline);
    }
    const Result<long long> done = integer_of(reply);
    if (done) {
      puts_[*done == 0 ? put_older : *done == 1 && !command.removes ? put_stored : put_removed].add();
    } else if (all) {
      all = fail(done.error());
    }
  }

  KeyCommand command_of(ClusterClient& client, CacheGeneration generation, const CacheWrite& write) {
    if (!write.record) return removal_of(write.key);
    const std::uint64_t now_ms = time_.wall_ms();
    const auto age_ms = static_cast<std::uint64_t>(write.age(time_.now()).count());
    const std::uint64_t stored_ms = now_ms - std::min(now_ms, age_ms);
    const std::int64_t ttl = ttl_ms(client, *write.record, stored_ms);
    if (ttl <= 0) return removal_of(write.key);
    return {.name = name_of(write.key),
            .script = &redis::scripts().replace,
            .encoded = {redis::encode_entry(*write.record, generation.number, stored_ms)},
            .ttl_ms = ttl};
  }
  [[nodiscard]] KeyCommand removal_of(const Key& key) const { return {.name = name_of(key), .removes = true}; }

  // How long an entry may live that was stored at that time; zero or less: it must not be cached. 80 to 100 % of what
  // the ttl promises, so that entries that were stored together do not expire together.
  std::int64_t ttl_ms(ClusterClient& client, const Record& record, std::uint64_t stored_ms) {
    if (record.value.bytes.size() > cluster_.options.entry_bytes_max) {
      puts_[put_too_large].add();
      return 0;
    }
    const auto now_ms = static_cast<std::int64_t>(time_.wall_ms());
    const std::int64_t full = cluster_.options.ttl.count();
    const auto jitter = static_cast<std::int64_t>(client.random()() % static_cast<std::uint64_t>(full / 5 + 1));
    const std::int64_t ttl = full - jitter - (now_ms - static_cast<std::int64_t>(stored_ms));
    // An expired record lives as long as any other entry: readers see that it has expired and need not ask the store.
    if (!record.expires_at_ms || !record.live_at(static_cast<std::uint64_t>(now_ms))) return ttl;
    const auto expires_at_ms = static_cast<std::int64_t>(std::min<std::uint64_t>(*record.expires_at_ms, INT64_MAX));
    return std::min(ttl, expires_at_ms - now_ms);
  }

  io::LoopGroup& loops_;
  const TimeSource& time_;

  enum GetResult : std::uint8_t { got_value, got_negative, missed, other_generation, damaged };
  Counters<5> gets_{"armazem_redis_gets_total",
                    "Lookups by what was found.",
                    "result",
                    {"value", "negative", "miss", "other-generation", "damaged"}};
  // Indexed by a bool.
  Counters<2> tokens_{
      "armazem_redis_leases_total", "Fill tokens asked for after a miss.", "result", {"held", "granted"}};
  Counters<2> fills_{"armazem_redis_fills_total", "Fills after a read of the store.", "result", {"refused", "stored"}};
  enum PutResult : std::uint8_t { put_stored, put_older, put_removed, put_too_large };
  Counters<4> puts_{"armazem_redis_puts_total",
                    "Updates after a write; 'older' includes those that found no entry.",
                    "result",
                    {"stored", "older", "removed", "too-large"}};

  redis::ClusterState cluster_;
  std::vector<std::unique_ptr<ClusterClient>> clients_;  // one per loop
  BackgroundTasks running_;
};

}  // namespace

Result<std::unique_ptr<Cache>> make_redis_cache(RedisOptions options, io::LoopGroup& loops, const TimeSource& time) {
  std::shared_ptr<const io::TlsContext> tls;
  if (options.tls) {
    auto made = io::TlsContext::for_client(options.ca_file);
    if (!made) return fail(std::move(made.error()));
    tls = std::move(*made);
  }
  return std::make_unique<RedisCache>(std::move(options), std::move(tls), loops, time);
}

Result<RedisOptions> parse_redis_url(std::string_view text) {
  constexpr std::uint16_t port = 6379;
  constexpr std::size_t prefix_bytes_max = 64;
  Result<io::ServerUrl> url = io::parse_server_url(text, "redis", port, port);
  if (!url) return fail(std::move(url.error()));
  if (!url->path.empty() && url->path != "0") {
    return fail(ErrorCode::invalid_argument, "URL: the cache uses only database 0; keep its keys apart with ?prefix=…");
  }
  if (url->password.empty() && !url->user.empty()) {
    return fail(ErrorCode::invalid_argument, "URL: a user without a password");
  }
  RedisOptions options;
  options.seeds = std::move(url->hosts);
  options.user = std::move(url->user);
  options.password = std::move(url->password);
  options.tls = url->tls;
  for (auto& [name, value] : url->options) {
    if (name == "prefix" && value.size() <= prefix_bytes_max) {
      options.prefix = std::move(value);
    } else if (name == "ca" && url->tls) {
      options.ca_file = std::move(value);
    } else {
      // An '@' in the query may end a password that has a '?'.
      const bool is_secret = text.find('@', text.find('?')) != std::string_view::npos;
      return fail(ErrorCode::invalid_argument, "URL: wrong parameter '" + (is_secret ? "***" : name) +
                                                   "'; there are 'prefix' (up to 64 bytes) and, with rediss://, 'ca'");
    }
  }
  return options;
}

}  // namespace armazem
