// What one connection uses of its client's share of the server: memory, the rate of commands, and time on its loop. All
// connections with one API key, or without keys from one address, are one client (server/clients.h).
//
// Thread rule: the connection's loop.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "admission/requester.h"
#include "resp/session/identity.h"
#include "resp/session/services.h"

namespace armazem::resp {

// A running command grows these from the store's thread.
struct CommandMemory {
  explicit CommandMemory(const admission::Requester& requester) noexcept
      : command(requester, admission::MemoryUse::commands), answers(requester, admission::MemoryUse::answers) {}
  admission::Permit command;
  admission::Permit answers;
};

// Returns the error for a permit that could not grow, and notes the refusal.
[[nodiscard]] std::string memory_error(const admission::Permit& permit);

class Shares {
 public:
  // `ending` becomes true when the server stops or the client is gone. The references must outlive the shares.
  Shares(const Services& services, const Identity& identity, admission::Requester& requester, std::size_t loop_index,
         const bool& ending);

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

  // ---- memory

  admission::Permit input;
  admission::Permit queue;  // This is for MULTI.
  admission::Permit watches;
  admission::Permit waiter;  // This is for a blocking command.
  Task<bool> wait_for(admission::Permit& permit, std::size_t bytes) {
    return requester_.admit(permit, {.bytes = bytes});
  }

  [[nodiscard]] const std::shared_ptr<CommandMemory>& command_memory() const noexcept { return command_memory_; }
  // Leaves it to a run that the store may still have.
  void leave_command_memory();
  // Takes the memory for an answer that is being made outside a run, and so cannot wait.
  [[nodiscard]] bool hold_answer(std::size_t bytes);
  // Holds no more than the unsent answers need. Returns false if the pool has no space for them.
  bool hold_unsent(std::size_t bytes);

 private:
  const Services& services_;
  const Identity& identity_;
  admission::Requester& requester_;
  const std::size_t loop_index_;
  const bool& ending_;
  ClientId client_id_{};
  std::shared_ptr<Client> client_;
  Turn* turn_ = nullptr;
  std::shared_ptr<CommandMemory> command_memory_;
};

}  // namespace armazem::resp
