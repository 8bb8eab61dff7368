// A queue that shares one worker's time between clients.
//
// Each client has its own line, and an account of the time that it has used. The line with the lowest account goes
// first. A client that was idle saves nothing up: its account rises to that of the line that was served last. So a
// light client waits only for the work in progress, however much a heavy one has queued. Source: Goyal, Vin and Cheng,
// "Start-time Fair Queueing", SIGCOMM 1996.
//
// Thread rule: one thread at a time.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>
#include <unordered_map>
#include <vector>

#include "core/client_tag.h"

namespace armazem {

template <class Item>
class FairQueue {
 public:
  void push_back(ClientTag client, Item item) { line_to_join(client).items.push_back(item); }
  void push_front(ClientTag client, Item item) { line_to_join(client).items.push_front(item); }
  // Adds the item before the first one of its client for which `passes` is true.
  template <class Passes>
  void insert(ClientTag client, Item item, Passes passes) {
    std::deque<Item>& items = line_to_join(client).items;
    items.insert(std::ranges::find_if(items, passes), item);
  }
  [[nodiscard]] std::size_t size() const noexcept { return size_; }

  // Offers the items in their fair order, and removes them until `take(item, cost)` returns false. `cost` is the time
  // per unit of work that the item's client was charged last, in nanoseconds.
  // Items for which `stays` is true are not offered, and keep their places.
  template <class Take, class Stays = bool (*)(Item)>
  void take_while(Take take, Stays stays = [](Item /*item*/) { return false; }) {
    if (busy_.empty()) return;
    if (busy_.size() > 1) std::ranges::stable_sort(busy_, {}, &ClientLine::used);
    for (ClientLine* const line : busy_) {
      if (!take_from(*line, take, stays)) break;
    }
    drop_empty_lines();
  }

  // Adds the time that `units` of the client's work have taken.
  void charge(ClientTag client, std::chrono::nanoseconds time, std::size_t units) {
    ClientLine& line = lines_[client];
    line.used = std::max(line.used, floor_) + time;
    line.unit_cost_ns = static_cast<double>(time.count()) / static_cast<double>(std::max<std::size_t>(units, 1));
    line.was_charged = true;
  }

  template <class Visit>
  void for_each(Visit visit) {
    for (ClientLine* const line : busy_) std::ranges::for_each(line->items, visit);
  }

  template <class Matches>
  void erase_if(Matches matches) {
    for (ClientLine* const line : busy_) size_ -= std::erase_if(line->items, matches);
    drop_empty_lines();
  }

  // Forgets the clients that have had no work since the last call. Call it a few times per second.
  void forget_idle_clients() {
    for (auto at = lines_.begin(); at != lines_.end();) {
      ClientLine& line = at->second;
      const bool is_idle = line.items.empty() && !line.was_charged;
      line.was_charged = false;
      at = is_idle ? lines_.erase(at) : std::next(at);
    }
  }

 private:
  struct ClientLine {
    std::deque<Item> items;
    std::chrono::nanoseconds used{0};
    double unit_cost_ns = 0;
    bool was_charged = false;  // This is cleared by `forget_idle_clients`.
  };

  // Returns false if `take` has declined an item.
  template <class Take, class Stays>
  bool take_from(ClientLine& line, Take& take, Stays& stays) {
    auto kept_end = line.items.begin();
    auto at = kept_end;
    for (; at != line.items.end(); ++at) {
      if (stays(*at)) {
        *kept_end++ = *at;
        continue;
      }
      if (!take(*at, line.unit_cost_ns)) break;
      --size_;
      floor_ = std::max(floor_, line.used);
    }
    const bool has_offered_all = at == line.items.end();
    line.items.erase(kept_end, at);
    return has_offered_all;
  }

  ClientLine& line_to_join(ClientTag client) {
    ClientLine& line = lines_[client];
    if (line.items.empty()) {
      line.used = std::max(line.used, floor_);
      busy_.push_back(&line);
    }
    ++size_;
    return line;
  }
  void drop_empty_lines() {
    std::erase_if(busy_, [](const ClientLine* line) { return line->items.empty(); });
  }

  std::unordered_map<ClientTag, ClientLine> lines_;
  std::vector<ClientLine*> busy_;  // These are the lines that have items.
  std::size_t size_ = 0;
  std::chrono::nanoseconds floor_{0};  // No account that joins is lower.
};

}  // namespace armazem
