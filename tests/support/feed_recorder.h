// Listens to a feed, with a demand, and keeps each event and gap as a line of text.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <string>
#include <vector>

#include "ports/feed.h"

namespace armazem::test {

using FeedLines = std::vector<std::string>;

class FeedRecorder final : private FeedListener {
 public:
  explicit FeedRecorder(Feed& feed) : feed_(feed), demand_(listening(feed, *this)) {}
  FeedRecorder(const FeedRecorder&) = delete;
  FeedRecorder& operator=(const FeedRecorder&) = delete;
  ~FeedRecorder() { feed_.remove_listener(*this); }

  // Waits for this line, and removes it with all before it. Returns those, or a complaint if it does not come.
  FeedLines take_before(const std::string& line) {
    std::unique_lock lock(mutex_);
    const auto has_come = [&] { return std::ranges::find(lines_, line) != lines_.end(); };
    if (!added_.wait_for(lock, std::chrono::seconds(30), has_come)) return {"never came: " + line};
    const auto found = std::ranges::find(lines_, line);
    FeedLines before(lines_.begin(), found);
    lines_.erase(lines_.begin(), found + 1);
    return before;
  }
  [[nodiscard]] FeedLines lines() {
    const std::lock_guard lock(mutex_);
    return lines_;
  }
  [[nodiscard]] int starts() {
    const std::lock_guard lock(mutex_);
    return starts_;
  }

 private:
  static Feed& listening(Feed& feed, FeedListener& listener) {
    feed.add_listener(listener);
    return feed;
  }

  static std::string line_of(const FeedEvent& event) {
    constexpr std::array kinds{"written ", "deleted ", "expired "};
    constexpr std::array channel_kinds{"plain ", "sharded ", "keyspace ", "internal "};
    const std::string name(event.name);
    if (event.kind == FeedEvent::Kind::message) {
      return channel_kinds.at(static_cast<std::size_t>(event.channel_kind)) + name + " " + std::string(event.payload);
    }
    return kinds.at(static_cast<std::size_t>(event.kind)) + name + (event.is_http_write ? " by HTTP" : "");
  }

  void on_events(std::span<const FeedEvent> events) override {
    const std::lock_guard lock(mutex_);
    for (const FeedEvent& event : events) lines_.push_back(line_of(event));
    added_.notify_all();
  }
  void on_gap(FeedGap gap) override {
    const std::lock_guard lock(mutex_);
    if (gap == FeedGap::start) ++starts_;
    if (gap == FeedGap::loss) lines_.emplace_back("loss");
    added_.notify_all();
  }

  Feed& feed_;
  std::mutex mutex_;
  std::condition_variable added_;
  FeedLines lines_;
  int starts_ = 0;
  const FeedDemand demand_;
};

}  // namespace armazem::test
