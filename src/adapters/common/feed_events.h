// The parts of a feed (ports/feed.h) that all stores share.
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/metrics.h"
#include "core/mutex.h"
#include "core/stamps.h"
#include "core/text.h"
#include "ports/feed.h"

namespace armazem {

// Every write through HTTP has the op id of its request, and no Redis command has one.
[[nodiscard]] inline FeedEvent event_of_write(std::string_view key, const Version& version, bool is_deleted) noexcept {
  return {.kind = is_deleted ? FeedEvent::Kind::deleted : FeedEvent::Kind::written,
          .is_http_write = !stamps::is_anonymous(version.op()),
          .name = key,
          .version = version};
}

[[nodiscard]] inline FeedEvent event_of_message(const ChannelMessage& message) noexcept {
  return {FeedEvent::Kind::message, false, message.kind, message.channel, message.payload};
}

// Events with copies of their texts. It keeps its memory, so adding one usually allocates nothing.
//
// Thread rule: one thread at a time.
class FeedEvents {
 public:
  void add(const FeedEvent& event) {
    texts_.append(event.name).append(event.payload);
    entries_.push_back({event.kind, event.is_http_write, event.is_eviction, event.channel_kind, event.name.size(),
                        event.payload.size(), event.version});
  }
  [[nodiscard]] bool empty() const noexcept { return entries_.empty(); }
  [[nodiscard]] std::size_t text_bytes() const noexcept { return texts_.size(); }

  // The events are valid until the next call of any method.
  [[nodiscard]] std::span<const FeedEvent> all() {
    events_.clear();
    std::string_view rest = texts_;
    for (const Entry& entry : entries_) {
      events_.push_back({entry.kind, entry.is_http_write, entry.channel_kind, rest.substr(0, entry.name_bytes),
                         rest.substr(entry.name_bytes, entry.payload_bytes), entry.version, entry.is_eviction});
      rest.remove_prefix(entry.name_bytes + entry.payload_bytes);
    }
    return events_;
  }

  void clear() {
    if (texts_.capacity() + entries_.capacity() * sizeof(FeedEvent) > kept_bytes_max) {
      free_buffer(texts_);
      entries_ = std::vector<Entry>();
      events_ = std::vector<FeedEvent>();
    }
    texts_.clear();
    entries_.clear();
  }

 private:
  static constexpr std::size_t kept_bytes_max = std::size_t{2} << 20;

  struct Entry {
    FeedEvent::Kind kind;
    bool is_http_write;
    bool is_eviction;
    ChannelKind channel_kind;
    std::size_t name_bytes;
    std::size_t payload_bytes;
    Version version;
  };

  std::string texts_;
  std::vector<Entry> entries_;
  std::vector<FeedEvent> events_;
};

// A feed that calls its listeners one at a time.
class FeedWithListeners : public Feed {
 public:
  void add_listener(FeedListener& listener) final {
    const MutexLock lock(mutex_);
    listeners_.push_back(&listener);
  }
  void remove_listener(FeedListener& listener) final {
    const MutexLock lock(mutex_);
    std::erase(listeners_, &listener);
  }

  void report_gap(FeedGap gap) {
    if (gap == FeedGap::loss) losses_.add();
    const MutexLock lock(mutex_);
    for (FeedListener* const listener : listeners_) listener->on_gap(gap);
  }

 protected:
  void tell_listeners(std::span<const FeedEvent> events) {
    if (events.empty()) return;
    events_.add(events.size());
    const MutexLock lock(mutex_);
    for (FeedListener* const listener : listeners_) listener->on_events(events);
  }

 private:
  Mutex mutex_;
  std::vector<FeedListener*> listeners_ GUARDED_BY(mutex_);
  Counter events_{"armazem_feed_events_total", "Changes and messages passed to waiting clients and subscribers."};
  Counter losses_{"armazem_feed_losses_total", "Times that messages may have been lost, so subscribers were closed."};
};

}  // namespace armazem
