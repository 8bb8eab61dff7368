// The password that an operator has chosen. It stands for an API key with all permissions (docs/design/access.md).
//
// Unlike an API key, it can be guessed. So an address that has used up its guesses gets no verdict, not even for the
// right password. A repeated wrong password is no new guess, so an outdated client does not lock out its neighbours.
//
// Thread rule: any thread.
#pragma once

#include <array>
#include <chrono>
#include <memory>
#include <optional>
#include <string_view>

#include "access/access.h"

namespace armazem {

class Password {
 public:
  static constexpr std::size_t bytes_max = 1024;  // It must fit into a request that comes before AUTH.
  static constexpr std::string_view key_id = "0000000000000000";

  // Says why `text` cannot be a password, without repeating it.
  static Result<void> validate(std::string_view text);

  // `guesses` is the rate of different wrong passwords for one address.
  Password(std::string_view text, Rate guesses);

  struct Verdict {
    bool is_right = false;
    std::optional<std::chrono::nanoseconds> wait = std::nullopt;  // It is set if the address has no guess left.
  };
  [[nodiscard]] Verdict check(std::string_view given, const PeerAddress& from, MonotonicTime now);
  [[nodiscard]] const std::shared_ptr<const ApiKey>& key() const noexcept { return key_; }

 private:
  static constexpr std::size_t remembered_guesses_max = 64;

  const std::shared_ptr<const ApiKey> key_;
  Mutex mutex_;
  RateLimiter guesses_ GUARDED_BY(mutex_);
  std::array<SecretDigest, remembered_guesses_max> last_guesses_ GUARDED_BY(mutex_) = {};
  std::size_t guess_count_ GUARDED_BY(mutex_) = 0;
};

}  // namespace armazem
