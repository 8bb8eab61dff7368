// A lock in the store, with the same keys as in the client libraries (docs/reference/libraries.md).
//
// Thread rule: the session's loop. One call at a time, except for `stop_renewing` and those that are const.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "cli/answer_formats.h"
#include "cli/client.h"

namespace armazem::cli {

class LockLease {
 public:
  // How often those who wait for the lease or for the command look at them.
  static constexpr std::chrono::milliseconds tick{20};

  explicit LockLease(ClientSession& session);

  // Waits as long as the options allow. nullopt: the lock is held.
  Task<std::optional<Failure>> acquire();
  // Returns after `stop_renewing`, or when the lock is lost.
  Task<void> keep_renewing();
  void stop_renewing();
  // After a failure the lock expires by itself; client_exit::lock_lost: it was lost before.
  Task<std::optional<Failure>> release();

  [[nodiscard]] const std::string& token() const noexcept { return token_; }
  // Why the work must stop: the lock is gone, or has not been renewed in time. nullopt: it may go on.
  [[nodiscard]] std::optional<Failure> loss() const;
  // The time between the request to stop and the end of the work.
  [[nodiscard]] std::chrono::milliseconds grace() const noexcept { return ttl_ / 5; }
  // The work must have ended by then. The rest of the time to live allows for clocks that differ in speed.
  [[nodiscard]] MonotonicTime end() const noexcept { return renewed_ + ttl_ * 9 / 10; }

 private:
  // Returns the end of a message, or nothing if the key cannot be read.
  Task<std::string> describe_holder();
  Task<std::optional<Failure>> try_to_take();
  Task<std::optional<Failure>> renew(MonotonicTime give_up);
  Task<std::optional<Failure>> wait_for_change(MonotonicTime until);
  Task<std::optional<Failure>> transact(std::string operations, MonotonicTime give_up);
  [[nodiscard]] std::string operation(std::string_view name, std::string_view members) const;
  [[nodiscard]] std::string result(std::string_view path) const;
  [[nodiscard]] Failure lost(const std::string& why) const;

  ClientSession& session_;
  const std::chrono::milliseconds ttl_;
  const std::string holder_;  // the value of the key; no other holder has the same
  std::string version_;
  std::string token_;
  MonotonicTime renewed_;  // when the last successful request was first sent: the server counts from a later time
  std::optional<Failure> loss_;
  bool stopping_ = false;
  bool has_reached_server_ = false;
  HttpAnswer answer_;  // of the last transaction
  EventStreamParser events_;
};

}  // namespace armazem::cli
