#include "cli/export/redis_commands.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <deque>
#include <variant>

namespace armazem::cli {
namespace {

constexpr std::size_t members_per_command_max = 500;  // Redis serves nobody else during a command.

// Returns the shortest text that gives the same number.
std::string exact_score(double score) {
  std::array<char, 32> text{};
  return {text.data(), std::to_chars(text.data(), text.data() + text.size(), score).ptr};
}

std::string_view adding_command(Shape shape) noexcept {
  switch (shape) {
    case Shape::hash: return "HSET";
    case Shape::set: return "SADD";
    case Shape::sorted_set: return "ZADD";
    default: return "RPUSH";
  }
}

}  // namespace

bool RedisCommands::add_part(std::string_view bytes, bool is_last) {
  if (shape_ == Shape::string) {
    send_({"SET", name_, bytes});
    return true;
  }
  const std::optional<Collection> members = decode_collection(bytes, shape_);
  if (!members) return false;
  if (shape_ == Shape::stream) {
    if (!add_stream_members(*members)) return false;
    if (is_last) end_entries();
    return true;
  }
  for (std::size_t first = 0; first < members->size(); first += members_per_command_max) {
    add_members(std::span(*members).subspan(first, std::min(members_per_command_max, members->size() - first)));
  }
  return true;
}

void RedisCommands::add_members(std::span<const CollectionMember> members) {
  Words words{adding_command(shape_), name_};
  std::deque<std::string> scores;
  for (const CollectionMember& member : members) {
    if (shape_ == Shape::sorted_set) words.emplace_back(scores.emplace_back(exact_score(score_in(member.value))));
    words.push_back(member.name);
    if (shape_ == Shape::hash) words.push_back(member.value);
  }
  send_(words);
}

bool RedisCommands::add_stream_members(const Collection& members) {
  for (const CollectionMember& member : members) {
    const std::optional<StreamMember> decoded = decode_stream_member(member);
    if (!decoded) return false;
    std::visit([this](const auto& one) { add(one); }, *decoded);
  }
  return true;
}

// Only a new group creates a stream without using up an id.
void RedisCommands::add(const StreamState& state) {
  state_ = state;
  send_({"XGROUP", "CREATE", name_, "first", "0", "MKSTREAM"});
  send_({"XGROUP", "DESTROY", name_, "first"});
}

void RedisCommands::add(const StreamEntry& entry) {
  const std::string id = entry.id.text();
  Words words = decode_fields(entry.fields);
  words.insert(words.begin(), {"XADD", name_, id});
  send_(words);
}

void RedisCommands::end_entries() {
  if (!state_) return;
  send_({"XSETID", name_, state_->last_id.text(), "ENTRIESADDED", std::to_string(state_->entries_added), "MAXDELETEDID",
         state_->max_deleted_id.text()});
  state_.reset();
}

void RedisCommands::add(const StreamGroup& group) {
  end_entries();
  const std::string read = group.entries_read ? std::to_string(*group.entries_read) : "-1";
  send_({"XGROUP", "CREATE", name_, group.name, group.last_id.text(), "ENTRIESREAD", read});
}

void RedisCommands::add(const StreamConsumer& consumer) {
  send_({"XGROUP", "CREATECONSUMER", name_, consumer.group, consumer.name});
}

void RedisCommands::add(const PendingEntry& pending) {
  send_({"XCLAIM", name_, pending.group, pending.consumer, "0", pending.id.text(), "TIME",
         std::to_string(pending.delivered_ms), "RETRYCOUNT", std::to_string(pending.deliveries), "FORCE", "JUSTID"});
}

}  // namespace armazem::cli
