#include "adapters/redis/cluster.h"

#include <algorithm>
#include <boost/crc.hpp>
#include <format>
#include <map>

#include "adapters/redis/server_info.h"
#include "core/byte_codec.h"
#include "core/text.h"
#include "io/log.h"

namespace armazem::redis {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds keep_unused_link{10'000};
constexpr milliseconds between_refreshes{50};
constexpr std::size_t nodes_asked_max = 8;
constexpr std::size_t reason_bytes_max = 300;

// Errors of a node that cannot serve, and will not when it is asked again at once.
bool is_refusal(std::string_view word) {
  constexpr std::array<std::string_view, 7> words = {"CLUSTERDOWN", "LOADING", "READONLY",  "MASTERDOWN",
                                                     "BUSY",        "NOAUTH",  "NOREPLICAS"};
  return std::ranges::find(words, word) != words.end();
}

std::vector<std::string_view> arguments_of(const KeyCommand& command, std::string_view ttl, bool whole_text) {
  if (command.script == nullptr) return {command.removes ? "DEL" : "GET", command.name};
  std::vector<std::string_view> all = {"EVALSHA", command.script->sha, "1", command.name};
  if (whole_text) all = {"EVAL", command.script->text, "1", command.name};
  for (const std::string_view argument :
       {std::string_view(command.encoded[0]), std::string_view(command.encoded[1]), ttl}) {
    if (!argument.empty()) all.push_back(argument);
  }
  return all;
}

struct CommandTimer {
  Counter& count;
  TimeCounter& time;
  const MonotonicTime begin = MonotonicClock::now();
  ~CommandTimer() {
    count.add();
    time.add(MonotonicClock::now() - begin);
  }
};

// "host:port" as nodes write it: IPv6 without brackets, and the host may be missing.
std::optional<io::HostPort> parse_node_address(std::string_view text) {
  const auto colon = text.rfind(':');
  const auto port = parse_digits<std::uint16_t>(text.substr(colon + 1));
  if (colon == text.npos || !port) return std::nullopt;
  return io::HostPort{std::string(text.substr(0, colon)), *port};
}

// "5461", "10923-16383", or "[93->-…]": migrating or importing, and still the owner's.
bool read_slots(std::string_view text, std::vector<std::pair<std::uint16_t, std::uint16_t>>& slots) {
  if (text.empty() || text.starts_with('[')) return true;
  const auto dash = text.find('-');
  const auto first = parse_digits<std::uint16_t>(text.substr(0, dash));
  const auto last = dash == text.npos ? first : parse_digits<std::uint16_t>(text.substr(dash + 1));
  if (!first || !last || *first > *last || *last >= slot_count) return false;
  slots.emplace_back(*first, *last);
  return true;
}

// Words: id, address, flags, its primary, ping sent, pong received, config epoch, link state, and slots.
std::optional<ClusterNode> parse_line(std::string_view line, const io::HostPort& asked) {
  const std::vector<std::string_view> words = split(line, ' ');
  if (words.size() < 8 || (words[7] != "connected" && words[7] != "disconnected")) return std::nullopt;
  ClusterNode node;
  node.id = words[0];
  if (node.id.size() != 40 || node.id.find_first_not_of("0123456789abcdef") != node.id.npos) return std::nullopt;

  // ip:port@bus-port[,hostname[,name=value]…]
  const std::vector<std::string_view> endpoint = split(words[1], ',');
  auto address = parse_node_address(endpoint[0].substr(0, endpoint[0].find('@')));
  const auto epoch = parse_digits<std::uint64_t>(words[6]);
  if (!address || !epoch) return std::nullopt;
  node.address = std::move(*address);
  node.epoch = *epoch;
  if (endpoint.size() > 1 && endpoint[1] != "?") node.hostname = endpoint[1];
  for (std::size_t i = 8; i < words.size(); ++i) {
    if (!read_slots(words[i], node.slots)) return std::nullopt;
  }

  for (const std::string_view flag : split(words[2], ',')) {
    if (flag == "master" || flag == "primary") node.primary = true;
    if (flag == "noaddr" || flag == "handshake") node.usable = false;
    if (flag != "myself") continue;
    if (node.address.port == 0) node.address.port = asked.port;
    if (node.address.host.empty()) node.address.host = asked.host;
  }
  if (node.address.host.empty()) node.address.host = node.hostname;
  if (node.address.host.empty() || node.address.port == 0) node.usable = false;
  return node;
}

}  // namespace

// ---- topology: what the nodes say about the cluster

std::uint16_t slot_of(std::string_view name) noexcept {
  if (const auto open = name.find('{'); open != name.npos) {
    const auto close = name.find('}', open + 1);
    if (close != name.npos && close > open + 1) name = name.substr(open + 1, close - open - 1);
  }
  const auto crc = boost::crc<16, 0x1021, 0, 0, false, false>(name.data(), name.size());  // CRC-16/XMODEM
  return static_cast<std::uint16_t>(crc % slot_count);
}

Result<std::vector<ClusterNode>> parse_cluster_nodes(std::string_view text, const io::HostPort& asked) {
  std::vector<ClusterNode> nodes;
  for (std::string_view line : split(text, '\n')) {
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (line.empty()) continue;
    auto node = parse_line(line, asked);
    if (!node) {
      return fail(ErrorCode::data_damaged, "CLUSTER NODES: cannot read '" + std::string(line.substr(0, 200)) + "'");
    }
    nodes.push_back(std::move(*node));
  }
  if (nodes.empty()) return fail(ErrorCode::data_damaged, "CLUSTER NODES: no node");
  return nodes;
}

std::shared_ptr<const ClusterTopology> ClusterTopology::merge(std::span<const std::vector<ClusterNode>> answers) {
  std::array<const ClusterNode*, slot_count> claims{};  // for each slot the one with the highest epoch
  auto merged = std::make_shared<ClusterTopology>();
  for (const std::vector<ClusterNode>& answer : answers) {
    for (const ClusterNode& node : answer) {
      if (!node.usable) continue;
      merged->nodes.insert(node.address);
      if (!node.primary) continue;
      for (const auto& [first, last] : node.slots) {
        for (std::size_t slot = first; slot <= last; ++slot) {
          if (claims[slot] == nullptr || node.epoch > claims[slot]->epoch) claims[slot] = &node;
        }
      }
    }
  }
  // One shard per node id, with the highest epoch that it won a slot with.
  std::map<std::string_view, std::uint16_t> shard_of_id;
  for (std::size_t slot = 0; slot < slot_count; ++slot) {
    const ClusterNode* const owner = claims[slot];
    if (owner == nullptr) continue;
    const auto [at, first] = shard_of_id.try_emplace(owner->id, static_cast<std::uint16_t>(merged->shards.size()));
    if (first) merged->shards.emplace_back();
    ClusterNode& shard = merged->shards[at->second];
    if (first || owner->epoch > shard.epoch) shard = *owner;
    shard.slots.clear();  // the claim only
    merged->owners[slot] = at->second;
    merged->newest_epoch = std::max(merged->newest_epoch, owner->epoch);
  }
  return merged->shards.empty() ? nullptr : merged;
}

// ---- commands

Task<Result<RedisReply>> ClusterClient::call(std::uint64_t layout, const KeyCommand& command, Deadline deadline) {
  if (deadline.expired(MonotonicClock::now())) {
    co_return fail(ErrorCode::deadline_exceeded, "redis: no time was left to ask");
  }
  const CommandTimer timer{commands_, command_time_};
  const std::string ttl = command.ttl_ms > 0 ? std::to_string(command.ttl_ms) : "";
  for (bool whole_text = false;; whole_text = true) {
    const Result<RedisLink*> found = route(layout, command.name);
    if (!found) co_return fail(found.error());
    RedisLink& link = **found;
    const std::vector<std::string_view> arguments = arguments_of(command, ttl, whole_text);
    Result<RedisReply> reply = co_await link.ask(arguments, deadline, RequestKind::normal);
    if (!reply) {
      state_.refresh_wanted = true;
      co_return reply;
    }
    if (reply->type() != REDIS_REPLY_ERROR) {
      link.succeeded();
      if (command.script != nullptr && state_.access_denied) state_.access_denied = false;
      co_return reply;
    }
    if (whole_text || !reply->text().starts_with("NOSCRIPT")) co_return check_error(link, std::move(*reply));
    redirects_[no_script].add();
  }
}

// Returns the reply if its error is that of the command, and not of the node.
Result<RedisReply> ClusterClient::check_error(RedisLink& link, RedisReply reply) {
  const std::string text(reply.text());
  // The user lacks a permission that the cache needs: the node is healthy, and only an administrator can help.
  if (text.starts_with("NOPERM") || text.contains("can't run this command")) {
    const MutexLock lock(state_.mutex);
    state_.denied = text;
    state_.access_denied = true;
  }
  const std::string_view word = std::string_view(text).substr(0, text.find(' '));
  if (is_refusal(word)) {
    link.refused(text);
  } else if (word == "MOVED" || word == "ASK" || word == "TRYAGAIN") {
    redirects_[moved].add();
  } else {
    return reply;
  }
  state_.refresh_wanted = true;
  return fail(ErrorCode::unavailable, "redis " + link.node().text() + ": " + text);
}

Result<RedisLink*> ClusterClient::route(std::uint64_t layout, std::string_view name) {
  if (layout != 0 && own_layout() == layout) return primaries_[topology_->owners[slot_of(name)]];
  state_.refresh_wanted = true;
  context_.failures[LinkContext::at_once].add();
  return fail(ErrorCode::unavailable, topology_->shards.empty() ? "redis: no node answers"
                                                                : "redis: the nodes are not those of the generation");
}

// Returns 0 while a slot has no primary, or this loop has never reached one of them.
std::uint64_t ClusterClient::own_layout() {
  adopt_topology();
  const std::pair inputs(topology_number_, context_.log_ins);
  if (std::exchange(layout_inputs_, inputs) == inputs) return layout_;
  const auto is_unknown = [](const RedisLink* link) { return !link->run_id(); };
  if (std::ranges::contains(topology_->owners, ClusterTopology::none) || std::ranges::any_of(primaries_, is_unknown)) {
    return layout_ = 0;
  }
  std::string described = context_.options.prefix;
  for (std::size_t i = 0; i < primaries_.size(); ++i) {
    const ClusterNode& shard = topology_->shards[i];
    described += std::format(" {} {} {}", shard.id, shard.epoch, primaries_[i]->run_id().value_or(""));
  }
  for (const std::uint16_t owner : topology_->owners) put_varint(described, owner);
  return layout_ = key_hash(described) | 1;
}

// ---- links

RedisLink& ClusterClient::link_to(const io::HostPort& node) {
  auto& link = links_[node];
  if (!link) link = std::make_unique<RedisLink>(context_, node);
  return *link;
}

void ClusterClient::adopt_topology() {
  if (state_.topologies == topology_number_) return;
  {
    const MutexLock lock(state_.mutex);
    topology_number_ = state_.topologies;
    topology_ = state_.topology;
  }
  primaries_.clear();
  for (const ClusterNode& shard : topology_->shards) primaries_.push_back(&link_to(shard.address));
}

void ClusterClient::retire_unused_links(MonotonicTime now) {
  std::erase_if(links_, [](const auto& entry) { return entry.second->ended(); });
  const std::vector<io::HostPort>& seeds = context_.options.seeds;
  for (const auto& [node, link] : links_) {
    const bool primary = std::ranges::find(primaries_, link.get()) != primaries_.end();
    const bool watched =
        watches_cluster_ && (topology_->nodes.contains(node) || std::ranges::find(seeds, node) != seeds.end());
    if (!primary && !watched && now - link->last_used() > keep_unused_link) link->retire();
  }
}

// ---- in the background

// One timer for all timeouts and pauses of the loop.
Task<void> ClusterClient::run() {
  const auto period = std::clamp(context_.options.command_timeout / 8, milliseconds(2), milliseconds(25));
  while (!closing_) {
    tick(MonotonicClock::now());
    co_await sleep_until(MonotonicClock::now() + period);
  }
  for (const auto& [node, link] : links_) link->retire();
  co_await context_.scope.join();
  links_.clear();
}

void ClusterClient::tick(MonotonicTime now) {
  adopt_topology();
  for (const auto& [node, link] : links_) link->tick(now);
  breakers_open_.set(std::ranges::count_if(links_, [](const auto& entry) { return entry.second->breaker_open(); }));
  retire_unused_links(now);
  if (!watches_cluster_) return;
  report_health();
  const bool wanted = state_.refresh_wanted && now - refreshed_at_ >= between_refreshes;
  if (!refreshing_ && (wanted || now >= refresh_due_)) {
    refreshing_ = true;
    context_.scope.spawn(refresh());
  }
}

Task<void> ClusterClient::refresh() {
  state_.refresh_wanted = false;  // first, so that a wish during this refresh leads to another one
  refreshes_[refresh_done].add();
  std::set<io::HostPort> known = topology_->nodes;
  known.insert(context_.options.seeds.begin(), context_.options.seeds.end());
  std::vector<io::HostPort> nodes(known.begin(), known.end());
  std::ranges::shuffle(nodes, context_.random);
  // Healthy ones first. The others are asked too: that is how they are found to be healthy again.
  std::ranges::partition(nodes, [this](const io::HostPort& node) { return link_to(node).healthy(); });
  if (nodes.size() > nodes_asked_max) nodes.resize(nodes_asked_max);

  std::vector<std::vector<ClusterNode>> answers;
  {
    TaskScope asking(context_.loop);
    for (const io::HostPort& node : nodes) asking.spawn(ask_for_nodes(link_to(node), answers));
    co_await asking.join();
  }
  if (closing_) co_return;  // links to new nodes would never be closed
  if (answers.empty()) refreshes_[refresh_failed].add();
  publish(answers);
  refreshing_ = false;
  refreshed_at_ = MonotonicClock::now();
  const auto period = static_cast<std::uint64_t>(context_.options.refresh_period.count());
  refresh_due_ = refreshed_at_ + milliseconds(period * 9 / 10 + context_.random() % (period / 5 + 1));
}

Task<void> ClusterClient::ask_for_nodes(RedisLink& link, std::vector<std::vector<ClusterNode>>& answers) {
  const io::HostPort asked = link.node();
  const bool was_single = topology_->single();
  if (was_single) {
    const bool settled = co_await ask_single_server(link, answers);
    if (settled) co_return;
  }
  constexpr std::string_view command[] = {"CLUSTER", "NODES"};
  const Result<RedisReply> reply = co_await link.ask(command, Deadline::none(), RequestKind::probe);
  if (!reply) co_return;
  if (reply->type() == REDIS_REPLY_ERROR) {
    if (!was_single) {
      const bool settled = co_await ask_single_server(link, answers);
      if (settled) co_return;
    }
    note_unusable(asked, "a single server must allow INFO, and a cluster CLUSTER NODES: " + std::string(reply->text()));
    co_return;
  }
  auto nodes = parse_cluster_nodes(reply->type() == REDIS_REPLY_STRING ? reply->text() : "", asked);
  if (!nodes) {
    note_unusable(asked, nodes.error().message);
    co_return;
  }
  unusable_.erase(asked);
  for (ClusterNode& node : *nodes) {
    // Where nodes have hostnames, certificates name these.
    if (context_.options.tls && !node.hostname.empty()) std::swap(node.address.host, node.hostname);
  }
  answers.push_back(std::move(*nodes));
}

// False: it answers, but not that it is a single server.
Task<bool> ClusterClient::ask_single_server(RedisLink& link, std::vector<std::vector<ClusterNode>>& answers) {
  const io::HostPort asked = link.node();
  constexpr std::string_view command[] = {"INFO"};
  const Result<RedisReply> reply = co_await link.ask(command, Deadline::none(), RequestKind::probe);
  if (!reply) co_return true;
  if (reply->type() != REDIS_REPLY_STRING || !is_single_server(reply->text())) co_return false;
  if (context_.options.seeds.size() > 1) {
    // Processes could choose different ones, and miss each other's writes.
    note_unusable(asked, "it is a single server, so it must be the only address of the cache");
  } else if (const Result<std::uint64_t> epoch = epoch_of_single_server(reply->text()); !epoch) {
    note_unusable(asked, epoch.error().message);
  } else {
    unusable_.erase(asked);
    ClusterNode& node = answers.emplace_back().emplace_back();
    node.address = asked;
    node.primary = true;
    node.single = true;
    node.epoch = *epoch;
    node.slots.emplace_back(0, slot_count - 1);
  }
  co_return true;
}

// Logs once per node, until it is usable: every refresh asks it again.
void ClusterClient::note_unusable(const io::HostPort& node, std::string_view reason) {
  const auto [noted, first] = unusable_.insert_or_assign(node, std::string(reason.substr(0, reason_bytes_max)));
  if (first) log::warn("a node of the cache cannot be used", {{"node", node.text()}, {"reason", noted->second}});
}

// Ignores a topology that is older than ours and comes from less than half of the nodes: they are cut off.
void ClusterClient::publish(std::span<const std::vector<ClusterNode>> answers) {
  auto merged = ClusterTopology::merge(answers);
  // A single server that has become a replica would go on answering, with the entries of another one.
  if (!merged && topology_->single() && !unusable_.empty()) merged = std::make_shared<ClusterTopology>();
  if (!merged || *merged == *topology_) return;
  const bool majority = 2 * answers.size() > merged->nodes.size();
  if (merged->newest_epoch < topology_->newest_epoch && !majority && !topology_->single()) return;
  topologies_.add();
  {
    const MutexLock lock(state_.mutex);
    state_.topology = std::move(merged);
    ++state_.topologies;
  }
  adopt_topology();
}

void ClusterClient::report_health() {
  const auto healthy = std::ranges::count_if(primaries_, &RedisLink::healthy);
  const bool known = !primaries_.empty();
  TierHealth health{known && healthy == std::ssize(primaries_), "no node has answered yet"};
  if (known) health.detail = std::to_string(healthy) + " of " + std::to_string(primaries_.size()) + " shards";
  const bool single = topology_->single();
  if (single) health.detail = "a single server";
  if (!known && !unusable_.empty()) health.detail = "no node can be used";
  for (const auto& [node, link] : links_) {
    const bool primary = std::ranges::find(primaries_, link.get()) != primaries_.end();
    // A shard of a cluster goes on serving with the last good topology.
    const auto unusable = link->healthy() && (single || !known) ? unusable_.find(node) : unusable_.end();
    if (known && (!primary || (link->healthy() && unusable == unusable_.end()))) continue;
    health.ok = false;
    health.detail += (known && !single ? "; shard " : "; ") + node.text() + ": " +
                     (unusable == unusable_.end() ? link->problem() : unusable->second);
  }
  const std::uint64_t layout = own_layout();
  if (health.ok && layout == 0) health = {false, health.detail + "; some slots have no primary"};
  state_.healthy_layout = health.ok ? layout : 0;
  const MutexLock lock(state_.mutex);
  if (state_.access_denied) {
    health.ok = false;
    health.detail += "; the user needs get, getrange, set, del, eval, evalsha, ";
    health.detail += single ? "ping and info on its keys: " : "ping and cluster|nodes on its keys: ";
    health.detail += state_.denied;
  }
  state_.health = std::move(health);
}

}  // namespace armazem::redis
