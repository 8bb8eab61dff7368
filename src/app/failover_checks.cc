#include "app/failover_checks.h"

#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>

#include <algorithm>
#include <cstddef>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "client/http_client.h"
#include "core/text.h"
#include "core/time.h"
#include "io/passwords.h"

namespace armazem {
namespace {

constexpr std::size_t node_answer_bytes_max = std::size_t{1} << 20;
constexpr std::size_t queues_named_max = 5;

// ---- asking

struct NodeAnswer {
  std::string name;
  int status = 0;            // 0: the node gave no answer.
  boost::json::value body = {};  // Null if the answer is not JSON.
};

Task<Result<void>> exchange_once(io::IoLoop& loop, Sweeper& sweeper, const Endpoint& endpoint, HttpRequest request,
                                 std::chrono::milliseconds timeout, HttpAnswer& answer) {
  HttpClient client(loop, sweeper, endpoint, node_answer_bytes_max);
  co_return co_await client.exchange(request, Deadline::after(sweeper.now(), timeout), answer);
}

NodeAnswer ask_node(const ServiceNodes& nodes, const std::string& entry, const HttpRequest& request) {
  const std::size_t url_at = entry.find('=') + 1;  // 0: it has no name.
  NodeAnswer said{.name = url_at > 0 ? entry.substr(0, url_at - 1) : io::without_password(entry, entry)};
  Result<Endpoint> endpoint = endpoint_of(std::string_view(entry).substr(url_at), "");
  if (!endpoint || nodes.stop.stop_requested()) return said;
  const SystemTime time;
  HttpAnswer answer;
  const Result<void> done = run_with_server(*endpoint, time, [&](io::IoLoop& loop, Sweeper& sweeper) {
    return exchange_once(loop, sweeper, *endpoint, request, nodes.timeout, answer);
  });
  if (!done) return said;
  boost::system::error_code malformed;
  said.status = answer.status;
  said.body = boost::json::parse(answer.body, malformed);
  return said;
}

std::vector<NodeAnswer> ask_nodes(const ServiceNodes& nodes, const HttpRequest& request) {
  std::vector<NodeAnswer> answers;
  for (const std::string& entry : nodes.urls) answers.push_back(ask_node(nodes, entry, request));
  return answers;
}

// These accept any JSON. A member that is absent or has another type is null, empty or false.

const boost::json::value* member_in(const boost::json::value& object, std::string_view name) {
  return object.is_object() ? object.get_object().if_contains(name) : nullptr;
}

std::string text_in(const boost::json::value& object, std::string_view name) {
  const boost::json::value* const member = member_in(object, name);
  if (member == nullptr || !member->is_string()) return "";
  return {member->get_string().data(), member->get_string().size()};
}

bool is_set_in(const boost::json::value& object, std::string_view name) {
  const boost::json::value* const member = member_in(object, name);
  return member != nullptr && member->is_bool() && member->get_bool();
}

std::span<const boost::json::value> items_in(const boost::json::value& object, std::string_view name) {
  const boost::json::value* const member = member_in(object, name);
  if (member == nullptr || !member->is_array()) return {};
  return {member->get_array().data(), member->get_array().size()};
}

// ---- Patroni

void judge_patroni_node(const NodeAnswer& node, Findings& findings) {
  constexpr std::string_view check = "patroni";
  const std::string state = text_in(node.body, "state");
  if (state.empty()) {
    return findings.warning(check, "Patroni on " + node.name + " does not answer, so this node cannot take over",
                            "Start it");
  }
  if (state != "running") {
    return findings.warning(check, "PostgreSQL on " + node.name + " cannot take over; its state is '" + state + "'",
                            "If this lasts, look for the cause in its log");
  }
  const boost::json::value* const tags = member_in(node.body, "tags");
  // Only a synchronous standby can take over.
  for (const char* const tag : {"nofailover", "nosync"}) {
    if (tags == nullptr || !is_set_in(*tags, tag)) continue;
    findings.warning(check, node.name + " has the tag " + tag + ", so it cannot take over", "Remove the tag");
  }
  // Unlike the user of the store, Patroni may see the state of each standby.
  for (const boost::json::value& standby : items_in(node.body, "replication")) {
    if (text_in(standby, "state") != "catchup") continue;
    findings.warning(check, text_in(standby, "application_name") + " has not caught up with " + node.name,
                     "Wait for it before you stop another node");
  }
}

// ---- etcd

// Empty if there is none, or if no node tells. Before version 3.5, /health gives no reason.
std::string etcd_alarm(const ServiceNodes& nodes, const std::vector<NodeAnswer>& health) {
  const HttpRequest request{.method = "POST", .target = "/v3/maintenance/alarm", .body = R"({"action":"GET"})"};
  for (std::size_t i = 0; i < health.size(); ++i) {
    if (text_in(health[i].body, "health") != "false") continue;
    constexpr std::string_view prefix = "ALARM ";
    if (const std::string reason = text_in(health[i].body, "reason"); reason.starts_with(prefix)) {
      return reason.substr(prefix.size());
    }
    const NodeAnswer answer = ask_node(nodes, nodes.urls[i], request);
    const auto alarms = items_in(answer.body, "alarms");
    if (!alarms.empty()) return text_in(alarms.front(), "alarm");
  }
  return "";
}

// ---- RabbitMQ

// "a, b and 7 more"
std::string some_of(const std::set<std::string>& names) {
  std::vector<std::string> shown(names.begin(), names.end());
  if (shown.size() <= queues_named_max) return listed(shown);
  shown.resize(queues_named_max);
  return listed(shown) + " and " + std::to_string(names.size() - queues_named_max) + " more";
}

}  // namespace

Findings examine_patroni(const ServiceNodes& nodes) {
  constexpr std::string_view check = "patroni";
  const std::vector<NodeAnswer> answers = ask_nodes(nodes, {.target = "/patroni"});
  Findings findings;
  if (std::ranges::all_of(answers, [](const NodeAnswer& node) { return text_in(node.body, "state").empty(); })) {
    findings.problem(check, "no node of Patroni answers", "Check that they run, and the addresses in --patroni");
    return findings;
  }
  if (std::ranges::any_of(answers, [](const NodeAnswer& node) { return is_set_in(node.body, "pause"); })) {
    findings.warning(check, "Patroni is paused, so no standby would replace a lost primary", "Run 'patronictl resume'");
  }
  for (const NodeAnswer& node : answers) judge_patroni_node(node, findings);
  if (findings.all.empty()) findings.ok(check, "failover is on; running nodes: " + std::to_string(answers.size()));
  return findings;
}

Findings examine_etcd(const ServiceNodes& nodes) {
  constexpr std::string_view check = "etcd";
  const std::vector<NodeAnswer> answers = ask_nodes(nodes, {.target = "/health"});
  Findings findings;
  if (std::ranges::all_of(answers, [](const NodeAnswer& node) { return text_in(node.body, "health").empty(); })) {
    findings.problem(check, "no member of etcd answers", "Check that they run, and the addresses in --etcd");
    return findings;
  }
  if (const std::string alarm = etcd_alarm(nodes, answers); !alarm.empty()) {
    findings.warning(check, "etcd has the alarm " + alarm + ", so no standby would replace a lost primary",
                     alarm == "NOSPACE" ? "Compact and defragment etcd, then run 'etcdctl alarm disarm'"
                                        : "Replace the member that 'etcdctl alarm list' names");
    return findings;
  }
  std::vector<std::string> unhealthy;
  for (const NodeAnswer& node : answers) {
    if (text_in(node.body, "health") != "true") unhealthy.push_back(node.name);
  }
  const std::size_t healthy = answers.size() - unhealthy.size();
  const std::size_t majority = answers.size() / 2 + 1;
  const std::string count = std::to_string(healthy) + " of " + std::to_string(answers.size()) +
                            " are healthy, and a failover needs " + std::to_string(majority);
  if (healthy > majority) {
    findings.ok(check, "etcd has a spare member: " + count);
  } else {
    findings.warning(
        check, "etcd has no spare member: " + count,
        unhealthy.empty() ? "Run three members, and name them all in --etcd" : "Start or repair " + listed(unhealthy));
  }
  return findings;
}

// Each node says which of its own queues would lose their majority without it.
Findings examine_quorum_queues(const ServiceNodes& nodes, const std::string& user, const std::string& password) {
  constexpr std::string_view check = "quorum";
  std::string headers = "Authorization: Basic ";
  append_base64(headers, user + ":" + password);
  headers.append("\r\n");
  std::set<std::string> critical;
  std::vector<std::string> silent;
  bool is_refused = false;
  const HttpRequest request{.target = "/api/health/checks/node-is-quorum-critical", .headers = headers};
  for (const NodeAnswer& node : ask_nodes(nodes, request)) {
    const auto queues = items_in(node.body, "queues");
    for (const boost::json::value& queue : queues) critical.insert(text_in(queue, "name"));
    if (queues.empty() && text_in(node.body, "status") != "ok") silent.push_back(node.name);
    is_refused = is_refused || node.status == 401;
  }
  Findings findings;
  if (!critical.empty()) {
    findings.warning(check, "these queues have no spare member, so they stop with one more node: " + some_of(critical),
                     silent.empty() ? "Start all nodes, and add missing members with 'rabbitmq-queues grow NODE all'. "
                                      "After a full disk, see docs/reference/operations.md#rabbitmq-fails"
                                    : "Start or repair " + listed(silent));
  } else if (is_refused) {
    findings.problem(check, "RabbitMQ's management API refuses the user " + user,
                     "Give this user the tag 'management' and the password of --queue");
  } else if (!silent.empty()) {
    findings.problem(check, "RabbitMQ's management API gives no answer on " + listed(silent),
                     "Check that these nodes run, and the addresses in --queue-management");
  } else if (nodes.urls.size() < 3) {
    // A broker without other nodes answers "ok".
    findings.warning(check, "a queue needs three nodes to survive the loss of one",
                     "Run three nodes, and name them all in --queue-management");
  } else {
    findings.ok(check, "every quorum queue has a spare member");
  }
  return findings;
}

}  // namespace armazem
