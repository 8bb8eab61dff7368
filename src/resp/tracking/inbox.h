// The invalidations that wait for one connection. With REDIRECT, they come from the trackers of other loops, too.
//
// If they find no memory, one invalidation of everything replaces them. A client that does not read them is disconnected,
// which also makes it empty its cache.
//
// Thread rule: `deliver` and `close` on the connection's loop; the rest from any thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/mutex.h"
#include "resp/session/session.h"

namespace armazem::resp {

class TrackingLoop;

inline constexpr std::string_view invalidation_channel = "__redis__:invalidate";

class Inbox : public std::enable_shared_from_this<Inbox> {
 public:
  // The session must live until `close`.
  Inbox(Session& session, TrackingLoop& loop);

  // Without a name, it invalidates everything.
  void add(std::optional<std::string_view> name);
  [[nodiscard]] bool is_closed() const noexcept { return is_closed_; }

  // Appends what waits to the connection's output, and sends it.
  void deliver();
  void close();

  // These belong to the connection's loop.
  bool is_named = false;  // A REDIRECT has named the connection.
  std::optional<MonotonicTime> unnamed_since;  // It listens for invalidations that nobody has directed to it.

 private:
  void render_waiting();
  void render(std::optional<std::string_view> name);

  Session& session_;
  TrackingLoop& loop_;
  std::atomic<bool> is_closed_{false};
  std::size_t unsent_bytes_ = 0;  // The output has at most this many bytes of invalidations.
  admission::Permit for_unsent_;

  Mutex mutex_;
  std::string names_ GUARDED_BY(mutex_);  // They follow each other as `put_text` writes them.
  bool has_everything_ GUARDED_BY(mutex_) = false;
  admission::Permit for_names_ GUARDED_BY(mutex_);
};

}  // namespace armazem::resp
