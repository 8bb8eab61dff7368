// The open connections of this process. Each loop has its own set, so neither a command nor a connection takes a lock.
//
// Thread rule: any loop.
#pragma once

#include <cstddef>
#include <functional>
#include <unordered_set>
#include <utility>
#include <vector>

#include "async/scope.h"
#include "io/io_loop.h"
#include "resp/session/session.h"

namespace armazem::resp {

class ConnectionDirectory {
 public:
  using Visitor = std::function<void(Session&)>;

  // `loops` must outlive the directory.
  explicit ConnectionDirectory(io::LoopGroup& loops) : loops_(loops), sessions_(loops.size()) {}

  // These two are called on the session's loop.
  void add(Session& session) { sessions_[session.shares.loop_index()].insert(&session); }
  void remove(Session& session) { sessions_[session.shares.loop_index()].erase(&session); }

  // Calls `visitor` for each connection that has not been killed, on that connection's loop. The loops take turns, so
  // the visitor needs no lock. It must not end a session.
  Task<void> visit(Visitor visitor) {
    for (std::size_t loop = 0; loop < sessions_.size(); ++loop) {
      Task<bool> visiting = visit_on_loop(loop, visitor);
      co_await run_at(loops_[loop], std::move(visiting));
    }
  }

 private:
  Task<bool> visit_on_loop(std::size_t loop, const Visitor& visitor) {
    for (Session* const session : sessions_[loop]) {
      if (!session->activity.is_killed) visitor(*session);
    }
    co_return true;
  }

  io::LoopGroup& loops_;
  std::vector<std::unordered_set<Session*>> sessions_;
};

}  // namespace armazem::resp
