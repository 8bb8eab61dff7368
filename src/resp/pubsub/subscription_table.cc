#include "resp/pubsub/subscription_table.h"

#include <algorithm>

#include "algorithms/pattern.h"
#include "core/assert.h"
#include "resp/limits.h"

namespace armazem::resp {

void SubscriptionTable::add(SubscriptionKind kind, std::string_view name, Subscriber* subscriber, ClientTag client) {
  ByName& names = kind == SubscriptionKind::pattern ? patterns_[client] : channels_[static_cast<std::size_t>(kind)];
  names[std::string(name)].push_back(subscriber);
}

void SubscriptionTable::remove(SubscriptionKind kind, std::string_view name, Subscriber* subscriber, ClientTag client) {
  ByName& names = kind == SubscriptionKind::pattern ? patterns_[client] : channels_[static_cast<std::size_t>(kind)];
  const auto found = names.find(name);
  ARMAZEM_ASSERT(found != names.end());
  std::erase(found->second, subscriber);
  if (found->second.empty()) names.erase(found);
  if (kind == SubscriptionKind::pattern && names.empty()) patterns_.erase(client);
}

std::size_t SubscriptionTable::match(std::string_view channel, bool is_sharded, std::vector<Match>& found) const {
  const ByName& names =
      channels_[static_cast<std::size_t>(is_sharded ? SubscriptionKind::shard : SubscriptionKind::channel)];
  if (const auto named = names.find(channel); named != names.end()) found.push_back({&named->second});
  if (is_sharded) return 0;
  constexpr std::size_t steps_to_begin = 8;
  std::size_t steps = 0;
  for (const auto& [client, patterns] : patterns_) {
    std::size_t steps_left = pattern_steps_max;
    for (const auto& [pattern, subscribers] : patterns) {
      steps_left -= std::min(steps_left, steps_to_begin + pattern.size() / 16);  // This also pays for stars at its end.
      const bool matches = steps_left > 0 && matches_pattern(pattern, channel, steps_left);
      if (matches || steps_left == 0) found.push_back({&subscribers, pattern, !matches});
    }
    steps += pattern_steps_max - steps_left;
  }
  return steps;
}

}  // namespace armazem::resp
