// Feed: tells this process what all processes commit: the keys that change, and the messages that transactions publish.
// Waiting clients and subscribers depend on it (docs/design/changes.md). Each of our stores has one.
//
// Delivery: an event comes after its commit, so a read that begins then sees the commit. Messages, expiries and HTTP
// writes come at most once, and in one order for all processes, which respects the order of commits. Other changes are
// only hints to look at the key: one may come twice or early in that order, and one may stand for several writes.
// Internal keys never appear.
//
// Demand: the feed only works while somebody holds a FeedDemand. Everything that is committed after the demand was
// made is delivered, or a call of `on_gap` follows. So a waiter makes its demand and joins its line first, and then
// looks at the store. Events from a moment before the demand may come, too.
//
// Thread rule: any thread.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "async/task.h"
#include "core/message.h"
#include "core/result.h"
#include "core/time.h"
#include "core/version.h"

namespace armazem {

// The texts are valid during the call of the listener.
struct FeedEvent {
  enum class Kind : std::uint8_t { written, deleted, expired, message };

  Kind kind = Kind::written;
  // The key was written or deleted through HTTP. Redis commands publish their own keyspace events.
  bool is_http_write = false;
  ChannelKind channel_kind = ChannelKind::plain;  // Only a message has it.
  std::string_view name = {};  // It is the text of the Key, or the channel of a message.
  std::string_view payload = {};
  Version version = {};  // It is that of the write or delete. An early hint has none.
  bool is_eviction = false;  // The store has deleted the key to make room.

  [[nodiscard]] ChannelMessage message() const noexcept { return {channel_kind, name, payload}; }
};

// Why events may have been missed. In both cases, all waiters must look at their keys again.
enum class FeedGap : std::uint8_t {
  start,  // The feed has just found its position. `Feed::ready` has not returned yet, so no subscriber has lost anything.
  loss,  // Messages may be lost, so subscribers must be disconnected.
};

// The calls come one at a time, on any thread. On one server they delay the next batch of writes, so they must be short
// and must not block. They may make and end demands, but must not add or remove listeners.
class FeedListener {
 public:
  virtual void on_events(std::span<const FeedEvent> events) = 0;
  virtual void on_gap(FeedGap gap) = 0;

 protected:
  ~FeedListener() = default;
};

class Feed {
 public:
  virtual ~Feed() = default;

  // A listener gets all events while there is any demand, also that of others.
  virtual void add_listener(FeedListener& listener) = 0;
  // The listener is not called after this has returned.
  virtual void remove_listener(FeedListener& listener) = 0;

  // Call it while you hold a demand. After it has succeeded, only FeedGap::loss can follow. A subscriber waits for it;
  // a waiter need not. The task is ready unless the feed has to ask the store for its position. Errors: unavailable.
  virtual Task<Result<void>> ready(Deadline deadline) = 0;
  // Whether the feed has not advanced for seconds, although others may have committed. Call it after `ready`.
  [[nodiscard]] virtual bool is_stalled() const noexcept { return false; }
  // Call it after a commit, with a demand. It makes all processes read now, and ends when the listeners of this one
  // have the commit, or after a short time. It does nothing if they get each commit before its answer.
  virtual Task<void> catch_up() { co_return; }

 private:
  friend class FeedDemand;
  virtual void add_demand() noexcept = 0;
  virtual void remove_demand() noexcept = 0;
};

// Keeps the feed working while it lives. It costs about one atomic operation, so each waiter can have its own.
class [[nodiscard]] FeedDemand {
 public:
  explicit FeedDemand(Feed& feed) noexcept : feed_(feed) { feed_.add_demand(); }
  FeedDemand(const FeedDemand&) = delete;
  FeedDemand& operator=(const FeedDemand&) = delete;
  ~FeedDemand() { feed_.remove_demand(); }

 private:
  Feed& feed_;
};

}  // namespace armazem
