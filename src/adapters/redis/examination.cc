#include "adapters/redis/examination.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>

#include "adapters/common/server_version.h"
#include "adapters/redis/cluster.h"
#include "adapters/redis/server_info.h"

namespace armazem {
namespace redis {
namespace {

constexpr ServerVersion redis_version_min{7, 0, 0};
constexpr std::chrono::milliseconds examination_tick{10};

// What one node has said.
struct NodeReport {
  std::optional<std::string> failure;  // why it has not answered all questions
  std::string info;                    // empty if the user may not ask
  std::string product;                 // "Redis 7.0.15"; empty if it does not say
  bool is_old = false;
  std::vector<ClusterNode> cluster;
  std::vector<std::string> denied;  // commands, as an ACL names them
  std::string refusal;              // the last error for which the node cannot serve
};

std::string value_in_info(const std::string& info, const std::string& name) {
  const std::size_t line = info.find("\n" + name + ":");
  if (line == std::string::npos) return "";
  const std::size_t begin = line + name.size() + 2;
  return info.substr(begin, info.find_first_of("\r\n", begin) - begin);
}

bool is_denial(const RedisReply& reply) {
  if (reply.type() != REDIS_REPLY_ERROR) return false;
  return reply.text().starts_with("NOPERM") || reply.text().starts_with("ERR unknown command");
}

// Missing slots and replicas have findings of their own.
bool cannot_serve(const RedisReply& reply) {
  constexpr std::array<std::string_view, 6> beginnings = {"OOM ",  "NOREPLICAS ", "MISCONF ",
                                                          "BUSY ", "LOADING ",    "CLUSTERDOWN The cluster is down"};
  return reply.type() == REDIS_REPLY_ERROR &&
         std::ranges::any_of(beginnings, [&](std::string_view words) { return reply.text().starts_with(words); });
}

// Thread rule: `run` on the loop, then `judge` from any thread.
class CacheExamination {
 public:
  CacheExamination(io::IoLoop& loop, const RedisOptions& options, const io::TlsContext* tls)
      : options_(options), context_{loop, options, resolver_, tls} {}

  Task<void> run() {
    context_.scope.spawn(keep_time());
    co_await ask_all(options_.seeds);
    std::vector<std::vector<ClusterNode>> answers;
    answers.reserve(reports_.size());
    for (const auto& [node, report] : reports_) answers.push_back(report.cluster);
    topology_ = ClusterTopology::merge(answers);
    std::vector<io::HostPort> announced;
    if (topology_) announced.assign(topology_->nodes.begin(), topology_->nodes.end());
    co_await ask_all(std::move(announced));
    done_ = true;
    for (const auto& link : links_) link->retire();
    co_await context_.scope.join();
    links_.clear();
  }

  [[nodiscard]] Findings judge() const {
    Findings findings;
    const bool any_answers = std::ranges::any_of(reports_, [](const auto& one) { return !one.second.failure; });
    for (const auto& [node, report] : reports_) {
      if (!report.failure) {
        judge_node(node.text(), report, findings);
        continue;
      }
      const auto is_node = [&](const ClusterNode& shard) {
        return shard.address == node || io::HostPort{shard.hostname, shard.address.port} == node;
      };
      const bool has_slots = topology_ && std::ranges::any_of(topology_->shards, is_node);
      findings.add(has_slots || !any_answers ? Severity::problem : Severity::warning, "connection", *report.failure,
                   std::ranges::count(options_.seeds, node) > 0
                       ? "Check that the server runs, and the address, user and password in --cache"
                       : "Check that the node runs, and that this machine can reach the address that it announces");
    }
    if (any_answers) judge_topology(findings);
    judge_refusals(findings);
    return findings;
  }

 private:
  // ---- asking

  Task<void> keep_time() {
    while (!done_) {
      for (const auto& link : links_) link->tick(MonotonicClock::now());
      co_await sleep_until(MonotonicClock::now() + examination_tick);
    }
  }

  // At the same time, so that silent nodes cost one timeout together.
  Task<void> ask_all(std::vector<io::HostPort> nodes) {
    TaskScope asking(context_.loop);
    for (const io::HostPort& node : nodes) {
      if (reports_.contains(node)) continue;
      links_.push_back(std::make_unique<RedisLink>(context_, node));
      asking.spawn(ask_node(*links_.back(), reports_[node]));
    }
    co_await asking.join();
  }

  // nullopt: the node has failed, now or before.
  template <class... Words>
  Task<std::optional<RedisReply>> ask(RedisLink& link, NodeReport& report, Words... words) {
    if (report.failure) co_return std::nullopt;
    const std::array<std::string_view, sizeof...(Words)> command{words...};
    Result<RedisReply> reply = co_await link.ask(command, Deadline::none(), RequestKind::probe);
    if (reply) co_return std::move(*reply);
    report.failure = std::move(reply.error().message);
    co_return std::nullopt;
  }

  Task<void> ask_node(RedisLink& link, NodeReport& report) {
    const std::optional<RedisReply> info = co_await ask(link, report, "INFO");
    if (info && info->type() == REDIS_REPLY_STRING) report.info = info->text();
    if (!is_single_server(report.info)) co_await ask_cluster(link, report);
    co_await ask_version(link, report);
    co_await try_commands(link, report);
  }

  Task<void> ask_cluster(RedisLink& link, NodeReport& report) {
    const std::optional<RedisReply> reply = co_await ask(link, report, "CLUSTER", "NODES");
    if (!reply) co_return;
    if (reply->type() != REDIS_REPLY_STRING) {
      if (report.info.empty()) report.denied.emplace_back("info");
      if (is_denial(*reply) || !report.info.empty()) report.denied.emplace_back("cluster|nodes");
      co_return;
    }
    auto nodes = parse_cluster_nodes(reply->text(), link.node());
    if (!nodes) {
      report.failure = link.node().text() + ": " + nodes.error().message;
      co_return;
    }
    report.cluster = std::move(*nodes);
    for (ClusterNode& node : report.cluster) {
      if (options_.tls && !node.hostname.empty()) std::swap(node.address.host, node.hostname);  // as the cache does
    }
  }

  // The user of a cluster need not be allowed INFO, but a script can tell the version from Redis 7 on.
  Task<void> ask_version(RedisLink& link, NodeReport& report) {
    std::string version = value_in_info(report.info, "redis_version");
    if (version.empty()) {
      const std::optional<RedisReply> reply = co_await ask(link, report, "EVAL", "return redis.REDIS_VERSION", "0");
      if (!reply || (reply->type() != REDIS_REPLY_STRING && reply->type() != REDIS_REPLY_NIL)) co_return;
      version = reply->type() == REDIS_REPLY_NIL ? std::string_view("6 or older") : reply->text();
    }
    const std::string valkey = value_in_info(report.info, "valkey_version");
    report.product = !valkey.empty()       ? "Valkey " + valkey
                     : report.info.empty() ? "compatible with Redis " + version
                                           : "Redis " + version;
    report.is_old = parse_server_version(version) < redis_version_min;
  }

  // It cannot exist, because keys have no NUL. If possible it is in a slot of this node: a node checks permissions
  // before it redirects a command, but its memory and its replicas only afterwards.
  [[nodiscard]] std::string key_for(const io::HostPort& node, const NodeReport& report) const {
    std::string plain = options_.prefix + '\0';
    const auto self = std::ranges::find(report.cluster, node, &ClusterNode::address);
    if (self == report.cluster.end() || self->slots.empty()) return plain;
    for (std::size_t number = 0; number < slot_count; ++number) {
      std::string key = plain + std::to_string(number);
      const std::uint16_t slot = slot_of(key);
      const auto has_slot = [slot](const auto& range) { return range.first <= slot && slot <= range.second; };
      if (std::ranges::any_of(self->slots, has_slot)) return key;
    }
    return plain;
  }

  Task<void> try_commands(RedisLink& link, NodeReport& report) {
    const std::string name = key_for(link.node(), report);
    const std::string_view key = name;
    const std::string_view unknown_script = "0000000000000000000000000000000000000000";
    co_await try_command(link, report, "get", key);
    co_await try_command(link, report, "getrange", key, "0", "0");
    co_await try_command(link, report, "set", key, "", "XX");
    co_await try_command(link, report, "del", key);
    co_await try_command(link, report, "eval", "return 1", "1", key);
    co_await try_command(link, report, "evalsha", unknown_script, "1", key);
  }

  template <class... Words>
  Task<void> try_command(RedisLink& link, NodeReport& report, const char* command, Words... words) {
    const std::optional<RedisReply> reply = co_await ask(link, report, command, words...);
    if (reply && is_denial(*reply)) report.denied.emplace_back(command);
    if (reply && cannot_serve(*reply)) report.refusal = reply->text();
  }

  // ---- judging

  void judge_node(const std::string& name, const NodeReport& report, Findings& findings) const {
    findings.ok("connection", name);
    if (report.product.empty()) {
      findings.note("version", name + " does not tell it");
    } else if (report.is_old) {
      findings.warning("version", name + " is " + report.product + ", which is not supported",
                       "Use Redis 7 or later, or Valkey");
    } else {
      findings.ok("version", name + " is " + report.product);
    }
    if (report.denied.empty()) return findings.ok("permissions", name + " allows the commands of the cache");
    std::string advice = "Run ACL SETUSER " + (options_.user.empty() ? "default" : options_.user);
    advice.append(" ~").append(options_.prefix).append("*");
    for (const std::string& command : report.denied) advice.append(" +").append(command);
    findings.problem("permissions", name + " refuses " + listed(report.denied), advice);
  }

  // Last, because every node of a cluster is down for a cause that another finding may have named.
  void judge_refusals(Findings& findings) const {
    const bool has_cause = std::ranges::count(findings.all, Severity::problem, &Finding::severity) > 0;
    for (const auto& [node, report] : reports_) {
      if (report.refusal.empty() || (has_cause && report.refusal.starts_with("CLUSTERDOWN"))) continue;
      findings.problem("commands", node.text() + " answers: " + report.refusal,
                       report.refusal.starts_with("OOM") ? "Set its maxmemory-policy to allkeys-lru"
                                                         : "Look for the cause in its log");
    }
  }

  void judge_topology(Findings& findings) const {
    constexpr std::string_view check = "topology";
    const auto single =
        std::ranges::find_if(reports_, [](const auto& one) { return is_single_server(one.second.info); });
    if (single != reports_.end()) {
      const std::string name = single->first.text();
      if (options_.seeds.size() > 1) {
        return findings.problem(check, name + " is a single server among several addresses, so it is not used",
                                "Give --cache one single server, or nodes of one cluster");
      }
      if (const auto epoch = epoch_of_single_server(single->second.info); !epoch) {
        return findings.problem(check, name + " is not used: " + epoch.error().message, "Correct --cache");
      }
      return findings.ok(check, "a single server");
    }
    // Otherwise a permission is missing, which has a finding of its own.
    if (std::ranges::all_of(reports_, [](const auto& one) { return one.second.cluster.empty(); })) return;
    const auto unserved = topology_ ? std::ranges::count(topology_->owners, ClusterTopology::none)
                                    : static_cast<std::ptrdiff_t>(slot_count);
    if (unserved > 0) {
      return findings.problem(
          check,
          "no node serves " + std::to_string(unserved) + " of the cluster's " + std::to_string(slot_count) + " slots",
          "Assign them, for example with 'redis-cli --cluster fix'");
    }
    findings.ok(check, "a cluster that serves all slots; shards: " + std::to_string(topology_->shards.size()) +
                           ", nodes: " + std::to_string(topology_->nodes.size()));
  }

  const RedisOptions& options_;
  io::Resolver resolver_;
  LinkContext context_;
  std::vector<std::unique_ptr<RedisLink>> links_;
  std::map<io::HostPort, NodeReport> reports_;
  std::shared_ptr<const ClusterTopology> topology_;  // nullptr: no node has slots
  bool done_ = false;
};

}  // namespace
}  // namespace redis

Result<Findings> examine_redis(const std::string& url, std::chrono::milliseconds timeout) {
  Result<RedisOptions> options = parse_redis_url(url);
  if (!options) return fail(std::move(options.error()));
  options->connect_timeout = timeout;
  options->command_timeout = timeout;
  std::shared_ptr<const io::TlsContext> tls;
  if (options->tls) {
    auto made = io::TlsContext::for_client(options->ca_file);
    if (!made) return fail(std::move(made.error()));
    tls = std::move(*made);
  }
  const io::LoopGroup loops("doctor", 1);
  redis::CacheExamination examination(loops[0], *options, tls.get());
  io::run_to_end(loops[0], examination.run());
  return examination.judge();
}

}  // namespace armazem
