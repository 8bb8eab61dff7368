// Finds the connection that REDIRECT names. A load balancer may have given it to another process.
//
// Then a request goes to all processes through the feed. The one that has the connection begins to broadcast changes to
// it, and confirms that. From then on the invalidations do not depend on the process that asked, which may crash.
//
// Thread rule: any thread, but `tick` on one executor.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/mutex.h"
#include "resp/introspection/connection_directory.h"
#include "resp/tracking/tracker.h"

namespace armazem::resp {

class Redirects {
 public:
  // Both must outlive it.
  Redirects(ConnectionDirectory& connections, Transactor& transactor) noexcept
      : connections_(connections), transactor_(transactor) {}

  // Returns null unless this process has that connection, and it has the session's API key.
  Task<std::shared_ptr<Inbox>> find_here(const Session& session, std::uint64_t id);
  // Returns whether another process serves the target now. The feed must be ready.
  Task<Result<bool>> ask_others(const Session& session, const TrackingOptions& options);

  void on_message(const ChannelMessage& message);
  void tick(TaskScope& scope);

 private:
  Task<Result<bool>> repeat_request(const Session& session, std::string token, std::string request);
  [[nodiscard]] bool is_confirmed(const std::string& token);
  Task<void> serve(std::string request);

  ConnectionDirectory& connections_;
  Transactor& transactor_;
  Mutex mutex_;
  std::map<std::string, bool, std::less<>> is_confirmed_ GUARDED_BY(mutex_);  // It has our open requests, by token.
  std::vector<std::string> requests_ GUARDED_BY(mutex_);
};

}  // namespace armazem::resp
