// Decides which changes one client must hear of: those of the keys that it has read, or with BCAST those of its prefixes.
//
// Thread rule: the connection's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "resp/commands/key_log.h"
#include "resp/tracking/inbox.h"
#include "resp/tracking/prefixes.h"
#include "resp/tracking/tracking_loop.h"

namespace armazem::resp {

inline constexpr std::string_view too_many_prefixes =
    "ERR a connection may track about 400 short prefixes; use fewer or shorter ones";

struct TrackingOptions {
  bool is_broadcast = false;
  bool opts_in = false;
  bool opts_out = false;
  bool skips_own_writes = false;
  std::uint64_t redirect = 0;
  std::vector<std::string> prefixes = {};
};

class Tracker {
 public:
  // The session must outlive the tracker.
  Tracker(Session& session, bool is_broadcast);
  Tracker(const Tracker&) = delete;
  Tracker& operator=(const Tracker&) = delete;
  ~Tracker();

  // Adds the prefixes, and replaces the other options. `target` is null if another process serves it. After an error,
  // nothing has changed.
  [[nodiscard]] std::optional<std::string> configure(TrackingOptions options, std::shared_ptr<Inbox> target);
  [[nodiscard]] const TrackingOptions& options() const noexcept { return options_; }
  [[nodiscard]] const Prefixes& prefixes() const noexcept { return prefixes_; }
  [[nodiscard]] bool has_lost_target() const noexcept { return has_lost_target_; }
  [[nodiscard]] bool may_have_cached() const noexcept { return options_.is_broadcast || !keys_.empty(); }

  // ---- CLIENT CACHING makes an exception for the next command or transaction.

  void make_exception() noexcept { has_exception_ = true; }
  [[nodiscard]] bool has_exception() const noexcept { return has_exception_; }
  // Call it before each request is planned. `command` is null if it is unknown.
  void begin_request(const Command* command) noexcept;
  [[nodiscard]] bool tracks_reads() const noexcept;

  // ---- the runs of the connection

  void begin_run(bool writes);
  // Call it when the answers are in the output. A run that gives none needs no call.
  void end_run(const KeyLog& log);

  // ---- changes

  // Of all entries in `TrackingLoop::readers`, it removes at most its own for this key.
  void on_change(const ChangedKey& change);
  void invalidate_everything();
  // Call it regularly.
  void sweep(MonotonicTime now);

 private:
  using Keys = std::list<std::string>;

  void note_read(const std::string& key);
  void note_write(const KeyLog::Write& write);
  void end_deferring();
  void invalidate_if_tracked(std::string_view key);
  [[nodiscard]] bool is_broadcast_key(std::string_view key) const;
  void send_key(std::string_view key);
  void send(std::optional<std::string_view> name);
  void follow_api_key();

  [[nodiscard]] bool take_memory(std::size_t bytes);
  void give_memory(std::size_t bytes) noexcept;
  [[nodiscard]] std::size_t process_bytes_max() const noexcept;
  void forget(Keys::iterator key);

  Session& session_;
  TrackingHub& hub_;
  TrackingLoop& loop_;
  const FeedDemand demand_;
  admission::Permit memory_;
  std::shared_ptr<const ApiKey> api_key_;
  TrackingOptions options_;  // Its prefixes have moved to `prefixes_`.
  Prefixes prefixes_;
  std::size_t prefix_bytes_ = 0;
  std::shared_ptr<Inbox> target_;
  bool has_lost_target_ = false;
  bool has_exception_ = false;
  bool follows_client_command_ = false;

  Keys keys_;  // The one that was read longest ago is first.
  TrackingLoop::Position run_begun_at_ = 0;
  // The events of these writes need no invalidation. Each has its version and the hash of its key.
  std::set<std::pair<Version, std::size_t>> own_writes_;
  // With NOLOOP, changes wait while a write is under way, because only its end tells which are its own.
  std::optional<MonotonicTime> defers_until_;
  std::vector<ChangedKey> deferred_;
};

}  // namespace armazem::resp
