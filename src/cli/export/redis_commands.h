// Turns a stored value into the Redis commands that build it. A large collection comes in several parts.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/collection.h"
#include "core/stream_members.h"

namespace armazem::cli {

class RedisCommands {
 public:
  using Words = std::vector<std::string_view>;
  using Send = std::function<void(const Words& command)>;

  // No key with that name may exist.
  RedisCommands(std::string name, Shape shape, Send send)
      : name_(std::move(name)), shape_(shape), send_(std::move(send)) {}

  // Takes a string, or members in the flat form. Returns false if they are malformed.
  [[nodiscard]] bool add_part(std::string_view bytes, bool is_last);

 private:
  void add_members(std::span<const CollectionMember> members);
  [[nodiscard]] bool add_stream_members(const Collection& members);
  void add(const StreamState& state);
  void add(const StreamEntry& entry);
  void add(const StreamGroup& group);
  void add(const StreamConsumer& consumer);
  void add(const PendingEntry& pending);
  void end_entries();

  const std::string name_;
  const Shape shape_;
  const Send send_;
  std::optional<StreamState> state_;  // It comes first, but can only be set after the entries.
};

}  // namespace armazem::cli
