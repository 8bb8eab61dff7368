// The subscriptions of one loop's connections, by channel and by pattern.
//
// Thread rule: none of its own. Broker guards it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "core/client_tag.h"
#include "core/seeded_hash.h"

namespace armazem::resp {

class Subscriber;

// The three kinds have separate names: SPUBLISH reaches only `shard`, and PUBLISH the other two.
enum class SubscriptionKind : std::uint8_t { channel, shard, pattern };
inline constexpr std::size_t subscription_kinds = 3;

class SubscriptionTable {
 public:
  using Subscribers = std::vector<Subscriber*>;

  // The subscriber must not have this subscription yet. Patterns are kept by client, because each has a limit of steps.
  void add(SubscriptionKind kind, std::string_view name, Subscriber* subscriber, ClientTag client);
  // It must have been added with the same arguments.
  void remove(SubscriptionKind kind, std::string_view name, Subscriber* subscriber, ClientTag client);

  struct Match {
    const Subscribers* subscribers = nullptr;
    std::optional<std::string_view> pattern = {};
    bool is_too_costly =
        false;  // The client's patterns have used up their steps, so it is unknown if this one matches.
  };
  // Appends the receivers of a message, which are valid until the next change. Returns the steps that patterns took.
  std::size_t match(std::string_view channel, bool is_sharded, std::vector<Match>& found) const;

 private:
  struct NameHash : TextHash {
    using is_transparent = void;  // NOLINT(readability-identifier-naming): the standard library's name
  };
  using ByName = std::unordered_map<std::string, Subscribers, NameHash, std::equal_to<>>;

  std::array<ByName, 2> channels_;  // The index is the kind.
  std::map<ClientTag, ByName> patterns_;
};

}  // namespace armazem::resp
