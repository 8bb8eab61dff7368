// A client of a Redis Cluster: knows which node serves which keys, and sends each command there. A single server
// counts as one shard with all slots.
//
// It follows no redirection, because a promoted replica may have old entries of the same generation. Instead, a command
// fails unless this client's layout is the one that the caller names. The layout is a digest of the key prefix, the
// owner of each slot, and each primary's epoch and process.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "adapters/redis/entry.h"
#include "adapters/redis/link.h"
#include "core/mutex.h"

namespace armazem::redis {

// ---- topology

inline constexpr std::size_t slot_count = 16'384;

// The hash slot of a key as the server sees it, including the prefix. If the key has text between its first '{' and the
// next '}', only that text is hashed (Redis Cluster specification, 'Key distribution model').
[[nodiscard]] std::uint16_t slot_of(std::string_view name) noexcept;

// One line of CLUSTER NODES.
struct ClusterNode {
  std::string id;
  io::HostPort address;
  std::string hostname;  // empty when the node announces none
  bool primary = false;
  bool usable = true;  // false: no address known, or not yet part of the cluster
  bool single = false;  // no cluster: not from CLUSTER NODES
  std::uint64_t epoch = 0;  // It changes whenever the node becomes a primary.
  std::vector<std::pair<std::uint16_t, std::uint16_t>> slots;  // ranges: the first and the last
  friend bool operator==(const ClusterNode&, const ClusterNode&) = default;
};

// One node's answer to CLUSTER NODES: unlike SHARDS and SLOTS it has the config epochs. A node without a host of its
// own is the one that was asked. Ignores unknown flags and migrating slots. data_damaged: any other unknown form.
[[nodiscard]] Result<std::vector<ClusterNode>> parse_cluster_nodes(std::string_view text, const io::HostPort& asked);

// Which primary serves which slots; at first none. Immutable once published.
struct ClusterTopology {
  static constexpr std::uint16_t none = UINT16_MAX;

  // From the answers of one round, in any order. Where nodes contradict each other, the claim with the highest config
  // epoch wins each slot, as in the cluster itself. nullptr when no slot is served.
  static std::shared_ptr<const ClusterTopology> merge(std::span<const std::vector<ClusterNode>> answers);

  ClusterTopology() { owners.fill(none); }
  [[nodiscard]] bool single() const noexcept { return !shards.empty() && shards.front().single; }
  friend bool operator==(const ClusterTopology&, const ClusterTopology&) = default;

  std::vector<ClusterNode> shards;  // the primaries that have slots; `owners` says which
  std::array<std::uint16_t, slot_count> owners;  // for each slot its place in `shards`, or none
  std::set<io::HostPort> nodes;  // replicas too
  std::uint64_t newest_epoch = 0;
};

// ---- client (cluster.cc)

// What the loops of one cache share. The first loop refreshes the topology and reports the health for all.
//
// Thread rule: any thread.
struct ClusterState {
  const RedisOptions options;
  const std::shared_ptr<const io::TlsContext> tls;  // nullptr without TLS
  io::Resolver resolver{};

  std::atomic<std::uint64_t> topologies{0};  // It counts them. A loop keeps its copy until the next one.
  std::atomic<std::uint64_t> healthy_layout{0};  // See Cache::layout.
  std::atomic<bool> refresh_wanted{true};
  std::atomic<bool> access_denied{false};  // `denied` says why

  mutable Mutex mutex{};
  std::shared_ptr<const ClusterTopology> topology GUARDED_BY(mutex){};
  std::string denied GUARDED_BY(mutex){};
  TierHealth health GUARDED_BY(mutex){false, "no node has answered yet"};
};

// GET, DEL, or a script, on one key. It must stay where it is until the call has ended.
struct KeyCommand {
  std::string name;  // the key as the server sees it
  bool removes = false;
  const RedisScript* script = nullptr;
  std::array<std::string, 2> encoded{};  // These are the script's arguments. Empty ones are left out.
  std::int64_t ttl_ms = 0;  // 0: none
};

// One loop's client. Thread rule: the loop's own thread.
class ClusterClient {
 public:
  // The one that watches the cluster also keeps connections to replicas and seeds.
  ClusterClient(io::IoLoop& loop, ClusterState& state, bool watches_cluster)
      : context_{loop, state.options, state.resolver, state.tls.get()},
        state_(state),
        watches_cluster_(watches_cluster) {}

  // Until `close`, which may come from any thread. Then no call may be running.
  Task<void> run();
  void close() noexcept { closing_ = true; }

  // Returns any reply that is an answer: nil, a value, an integer, OOM and other errors of the command itself. Errors:
  // unavailable, overloaded, deadline_exceeded.
  Task<Result<RedisReply>> call(std::uint64_t layout, const KeyCommand& command, Deadline deadline);

  [[nodiscard]] std::mt19937_64& random() noexcept { return context_.random; }
  [[nodiscard]] io::IoLoop& loop() const noexcept { return context_.loop; }

 private:
  Result<RedisLink*> route(std::uint64_t layout, std::string_view name);
  Result<RedisReply> check_error(RedisLink& link, RedisReply reply);
  [[nodiscard]] std::uint64_t own_layout();

  RedisLink& link_to(const io::HostPort& node);
  void adopt_topology();
  void retire_unused_links(MonotonicTime now);

  void tick(MonotonicTime now);
  Task<void> refresh();
  Task<void> ask_for_nodes(RedisLink& link, std::vector<std::vector<ClusterNode>>& answers);
  Task<bool> ask_single_server(RedisLink& link, std::vector<std::vector<ClusterNode>>& answers);
  void note_unusable(const io::HostPort& node, std::string_view reason);
  void publish(std::span<const std::vector<ClusterNode>> answers);
  void report_health();

  LinkContext context_;
  ClusterState& state_;
  const bool watches_cluster_;

  enum RedirectKind : std::uint8_t { moved, no_script };
  Counters<2> redirects_{"armazem_redis_redirects_total",
                         "Answers that named another node, or asked for a script's text.",
                         "kind",
                         {"moved", "noscript"}};
  Counter commands_{"armazem_redis_commands_total", "Commands that ended."};
  TimeCounter command_time_{"armazem_redis_command_seconds_total", "Time that these commands took together."};
  enum RefreshCount : std::uint8_t { refresh_done, refresh_failed };  // a failed one counts as both
  Counters<2> refreshes_{
      "armazem_redis_refreshes_total", "Refreshes of the cluster's topology.", "result", {"done", "failed"}};
  Counter topologies_{"armazem_redis_views_total", "Refreshes that found a different topology."};
  Gauge breakers_open_{"armazem_redis_breakers_open", "Nodes that get no requests now, over all loops."};

  std::map<io::HostPort, std::unique_ptr<RedisLink>> links_;
  std::shared_ptr<const ClusterTopology> topology_ = std::make_shared<ClusterTopology>();
  std::uint64_t topology_number_ = 0;
  std::vector<RedisLink*> primaries_;  // of topology_, in the order of its shards
  std::map<io::HostPort, std::string> unusable_;  // nodes that answer and cannot be used, with the reason

  std::uint64_t layout_ = 0;
  // The layout was computed for this topology, and after this number of log-ins.
  std::pair<std::uint64_t, std::uint64_t> layout_inputs_{0, 0};

  std::atomic<bool> closing_{false};
  bool refreshing_ = false;
  MonotonicTime refreshed_at_{};
  MonotonicTime refresh_due_{};
};

}  // namespace armazem::redis
