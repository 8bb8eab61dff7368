// What one connection uses of its client's share of the server: memory, the rate of commands, and time on its loop. All
// connections with one API key, or without keys from one address, are one client (server/clients.h).
//
// Thread rule: the connection's loop.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "resp/session/identity.h"
#include "resp/session/services.h"

namespace armazem::resp {

class Shares {
 public:
  // `ending` becomes true when the server stops or the client is gone. The references must outlive the shares.
  Shares(const Services& services, const Identity& identity, std::size_t loop_index, const bool& ending);

  // Follows a change of the API key or the address. The old client gets back all that the connection holds.
  void find_client();
  [[nodiscard]] const std::shared_ptr<Client>& client() const noexcept { return client_; }
  [[nodiscard]] std::size_t loop_index() const noexcept { return loop_index_; }
  // Returns the client's turn on this loop.
  [[nodiscard]] Turn& turn() const noexcept { return *turn_; }

  // ---- the rate of commands

  // Counts commands against the client's rates. Returns false if it is over one; then call `pay_for`.
  [[nodiscard]] bool counts(std::size_t commands, MonotonicTime now);
  // Waits until the rates allow the commands, or the connection ends. Redis has no error that makes clients slow down.
  Task<void> pay_for(std::size_t commands);

  // ---- memory. `bytes` is the total that the connection needs for that purpose, and a share only grows until it is
  // released. A call fails, and changes nothing, if the client or the server is at its limit.

  // 0 releases the share.
  [[nodiscard]] bool hold_input(std::size_t bytes);
  [[nodiscard]] bool hold_answer(std::size_t bytes);
  void release_answers() noexcept { answers_.release(); }
  // These two return the error if they fail.
  [[nodiscard]] std::optional<std::string> hold_queue(std::size_t bytes);
  [[nodiscard]] std::optional<std::string> hold_watches(std::size_t bytes);
  // A command that waits always counts, however small it is.
  [[nodiscard]] std::optional<std::string> hold_wait(std::size_t bytes);
  void release_wait() noexcept { wait_.release(); }
  void release_queue() noexcept { queue_.release(); }
  void release_watches() noexcept { watches_.release(); }

 private:
  const Services& services_;
  const Identity& identity_;
  const std::size_t loop_index_;
  const bool& ending_;
  ClientId client_id_{};
  std::shared_ptr<Client> client_;  // It has the accounts of the shares below, so it must outlive them.
  Turn* turn_ = nullptr;
  BudgetShare input_;
  BudgetShare queue_;
  BudgetShare watches_;
  BudgetShare wait_;
  BudgetShare answers_;
};

}  // namespace armazem::resp
