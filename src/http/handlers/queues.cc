#include "http/handlers/queues.h"

#include <algorithm>
#include <array>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "core/text.h"
#include "http/handlers/collection_json.h"
#include "http/handlers/collections.h"
#include "http/protocol/field_values.h"
#include "http/server/access.h"
#include "http/server/no_room.h"
#include "service/stream_group_reads.h"
#include "service/value_lengths.h"
#include "service/waiter_counts.h"

namespace armazem::http {
namespace {

constexpr std::size_t shown_groups_max = 100;
constexpr std::size_t shown_pending_default = 100;
constexpr std::size_t shown_pending_max = 1'000;

// ---- Queries

struct QueueQuery {
  std::vector<Key> keys;
  std::map<std::string, std::string, std::less<>> others;  // They are decoded.

  [[nodiscard]] std::optional<std::string> get(std::string_view name) const {
    const auto found = others.find(name);
    return found == others.end() ? std::nullopt : std::optional(found->second);
  }
};

struct QueueQueryForm {
  std::size_t keys_max = 0;  // Unless it is 0, a key is required.
  std::span<const std::string_view> others;
  std::string_view usage;
};

// It also checks the permission on each key.
std::optional<Problem> parse_queue_query(const Request& request, const QueueQueryForm& form, QueueQuery& into) {
  Problem wrong{"query-invalid", "this path takes " + std::string(form.usage)};
  for (std::string_view rest = request.query; !rest.empty();) {
    const auto [name, value] = take_parameter(rest);
    if (name == "key" && into.keys.size() < form.keys_max) {
      std::optional<Key> key;
      if (auto problem = decode_key_parameter(value.value_or(""), key)) return problem;
      if (key) into.keys.push_back(std::move(*key));
      continue;
    }
    std::optional<std::string> text = decode_parameter(value.value_or(""));
    if (!text) return Problem{"percent-encoding-invalid", "a '%' in the query is not followed by two hex digits"};
    const bool is_known = std::ranges::find(form.others, name) != form.others.end();
    if (!is_known || !into.others.emplace(name, std::move(*text)).second) return wrong;
  }
  if (form.keys_max > 0 && into.keys.empty()) return wrong;
  for (const Key& key : into.keys) {
    if (auto problem = Access::check(request, Right::read, key.text())) return problem;
  }
  return std::nullopt;
}

// ---- Answers

void append_figure(std::string& out, std::string_view name, std::uint64_t figure) {
  out.append(",\"").append(name).append("\":").append(std::to_string(figure));
}

// Begins the next object of an array, up to the value of its first member.
std::string& begin_item(std::string& out, std::string_view name) {
  return out.append(out.ends_with('[') ? "{\"" : ",{\"").append(name).append("\":");
}

std::optional<Problem> finish_figures(const Request& request, std::string body, Response& response) {
  if (auto problem = count_answer(request, body.size())) return problem;
  response.body = std::move(body.append("}\n"));
  response.headers.append("Content-Type: application/json\r\nCache-Control: no-store\r\n");
  return std::nullopt;
}

// ---- Streams

Task<std::optional<Problem>> read_stream(const Services& services, const Request& request, Transaction& read,
                                         const GroupLookup& lookup) {
  const Deadline deadline = Deadline::after(request.begun, services.store_timeout);
  const Result<Transactor::Done> done =
      co_await read_in_turn(services, request, read, shown_pending_max, services.transactor->bytes_max(), deadline);
  if (!done) co_return problem_of(done.error());
  if (*done != Transactor::Done::yes)
    co_return Problem{"internal", "the groups of the stream do not fit into one read"};
  if (lookup == GroupLookup::no_key) co_return nothing_stored();
  if (lookup == GroupLookup::no_stream) co_return Problem{"not-a-collection", "only a stream has consumer groups"};
  if (lookup == GroupLookup::no_group) co_return Problem{"not-found", "the stream has no group of this name"};
  co_return std::nullopt;
}

constexpr std::array<std::string_view, 1> prefix_parameter{"prefix"};
constexpr std::array<std::string_view, 3> pending_parameters{"group", "after", "limit"};
constexpr QueueQueryForm lengths_form{lengths_at_once_max, {}, "'key', 1 to 200 times"};
constexpr QueueQueryForm waiting_form{0, prefix_parameter, "'prefix', at most once"};
constexpr QueueQueryForm groups_form{1, {}, "'key', once"};
constexpr QueueQueryForm pending_form{1, pending_parameters, "'key', 'group', 'after' and 'limit', each once"};

}  // namespace

Task<std::optional<Problem>> show_lengths(const Services& services, Request& request, Response& response) {
  QueueQuery query;
  if (auto problem = parse_queue_query(request, lengths_form, query)) co_return problem;
  const LengthReader reader{*services.transactor, Deadline::after(request.begun, services.store_timeout),
                            request.client, request.turn};
  const Result<std::vector<ValueLength>> lengths = co_await reader.read(query.keys);
  if (!lengths) co_return problem_of(lengths.error());
  std::string body = "{\"lengths\":[";
  for (std::size_t i = 0; i < lengths->size(); ++i) {
    const ValueLength& length = (*lengths)[i];
    append_json_string(begin_item(body, "key"), query.keys[i].text());
    append_json_member(body, "type", length.shape ? row_of(*length.shape).name : "none");
    if (length.count) append_figure(body, "count", *length.count);
    body.push_back('}');
  }
  co_return finish_figures(request, std::move(body.append("]")), response);
}

Task<std::optional<Problem>> show_waiting(const Services& services, Request& request, Response& response) {
  QueueQuery query;
  if (auto problem = parse_queue_query(request, waiting_form, query)) co_return problem;
  const std::string prefix = query.get("prefix").value_or("");
  if (auto problem = Access::check(request, Right::read, prefix)) co_return problem;
  const Deadline deadline = Deadline::after(request.begun, services.store_timeout);
  const Result<WaiterCounts::Counts> counts = co_await services.waiters->read(prefix, deadline);
  if (!counts) co_return problem_of(counts.error());
  std::string body = "{\"waiting\":[";
  for (const auto& [key, clients] : *counts) {
    append_json_string(begin_item(body, "key"), key);
    append_figure(body, "clients", clients);
    body.push_back('}');
  }
  co_return finish_figures(request, std::move(body.append("]")), response);
}

Task<std::optional<Problem>> show_groups(const Services& services, Request& request, Response& response) {
  QueueQuery query;
  if (auto problem = parse_queue_query(request, groups_form, query)) co_return problem;
  GroupsRead read(query.keys.front(), shown_groups_max);
  if (auto problem = co_await read_stream(services, request, read, read.lookup)) co_return problem;
  std::string body = "{\"count\":" + std::to_string(read.count) + ",\"groups\":[";
  for (const GroupsRead::Summary& one : read.groups) {
    append_member_text(begin_item(body, "group"), one.group.name);
    append_json_member(body, "last_id", one.group.last_id.text());
    append_figure(body, "consumers", one.consumers);
    append_figure(body, "pending", one.pending);
    body.append(",\"lag\":").append(one.lag ? std::to_string(*one.lag) : "null").push_back('}');
  }
  co_return finish_figures(request, std::move(body.append("]")), response);
}

Task<std::optional<Problem>> show_pending(const Services& services, Request& request, Response& response) {
  QueueQuery query;
  if (auto problem = parse_queue_query(request, pending_form, query)) co_return problem;
  const std::optional<std::string> group = query.get("group");
  if (!group) co_return Problem{"query-invalid", "'group' is missing; /queues/groups lists the groups of a stream"};
  const std::optional<StreamId> after = StreamId::of_text(query.get("after").value_or("0-0"));
  if (!after) co_return Problem{"cursor-invalid", "'after' is an id like 1700000000000-0"};
  const std::optional<std::string> given_limit = query.get("limit");
  const std::size_t limit = given_limit ? parse_digits<std::size_t>(*given_limit).value_or(0) : shown_pending_default;
  if (limit < 1 || limit > shown_pending_max) {
    co_return Problem{"query-invalid", "'limit' is a number from 1 to " + std::to_string(shown_pending_max)};
  }
  PendingEntriesRead read(query.keys.front(), *group, *after, limit);
  if (auto problem = co_await read_stream(services, request, read, read.lookup)) co_return problem;
  std::string body = "{\"count\":" + std::to_string(read.count) + ",\"pending\":[";
  for (const PendingEntry& entry : read.entries) {
    append_json_string(begin_item(body, "id"), entry.id.text());
    append_member_text(body.append(",\"consumer\":"), entry.consumer);
    append_figure(body, "delivered_ms", entry.delivered_ms);
    append_figure(body, "deliveries", entry.deliveries);
    body.push_back('}');
  }
  body.push_back(']');
  if (read.has_more) append_json_member(body, "next", read.entries.back().id.text());
  co_return finish_figures(request, std::move(body), response);
}

}  // namespace armazem::http
