#include "simulation/simulated_feed.h"

#include <utility>

#include "async/scope.h"

namespace armazem::sim {

SimulatedFeed::SimulatedFeed(World& world, StoreServer& server, Process& process, Link& link)
    : world_(world), server_(server), process_(process), link_(link) {
  server_.on_logged.emplace_back([this] {
    if (position_ && world_.random.chance(80)) read_soon();
  });
  start_root(process_, poll());
}

Task<Result<void>> SimulatedFeed::ready(Deadline deadline) {
  while (!position_) {
    if (deadline.expired(process_.now())) co_return fail(ErrorCode::unavailable, "the log cannot be read");
    co_await sleep_until(process_.now() + std::chrono::milliseconds(5));
  }
  co_return Result<void>();
}

void SimulatedFeed::add_demand() noexcept {
  if (demands_++ == 0 && !position_) read_soon();
}

Task<void> SimulatedFeed::poll() {
  while (true) {
    co_await sleep_until(process_.now() + std::chrono::milliseconds(50));
    read();
  }
}

void SimulatedFeed::read_soon() {
  world_.after(world_.random.spread(10, 10'000), &process_, [this] { read(); });
}

void SimulatedFeed::read() {
  if (demands_ == 0) return position_.reset();
  if (link_.is_cut() || world_.now() < server_.down_until || world_.now() < server_.hangs_until) return;
  const std::optional<std::size_t> from = std::exchange(position_, server_.log.size());
  if (!from) return report_gap(FeedGap::start);
  if (*from == server_.log.size()) return;
  if (world_.random.chance(3)) {
    world_.count(Seen::feed_losses);
    return report_gap(FeedGap::loss);
  }
  for (std::size_t commit = *from; commit < server_.log.size(); ++commit) tell_listeners(server_.log[commit].all());
}

}  // namespace armazem::sim
