#include "access/password.h"

#include <openssl/crypto.h>

#include <algorithm>
#include <string>

namespace armazem {
namespace {

std::shared_ptr<const ApiKey> key_of_password(std::string_view text) {
  auto key = std::make_shared<ApiKey>();
  key->id = Password::key_id;
  key->digest = digest_of(text);
  key->scopes.push_back({Rights(all_rights.begin(), all_rights.end()), ""});
  return key;
}

}  // namespace

Result<void> Password::validate(std::string_view text) {
  const auto refuse = [](const std::string& why) { return fail(ErrorCode::invalid_argument, "the password " + why); };
  if (text.find_first_not_of(' ') == std::string_view::npos) return refuse("is empty");
  if (text.size() > bytes_max) return refuse("has more than " + std::to_string(bytes_max) + " bytes");
  const auto is_control = [](unsigned char c) { return c < ' ' || c == '\x7f'; };
  if (std::ranges::any_of(text, is_control)) return refuse("must be one line, without control characters");
  return {};
}

Password::Password(std::string_view text, Rate guesses) : key_(key_of_password(text)), guesses_(guesses) {}

Password::Verdict Password::check(std::string_view given, const PeerAddress& from, MonotonicTime now) {
  const SecretDigest digest = digest_of(given);
  const bool is_right = CRYPTO_memcmp(digest.data(), key_->digest.data(), digest.size()) == 0;
  // A text in the form of an API key cannot be guessed, and an invalid key must not use up the guesses.
  if (given.empty() || split_key_text(given)) return {is_right};
  const MutexLock lock(mutex_);
  const bool is_guess = !is_right && std::ranges::find(last_guesses_, digest) == last_guesses_.end();
  if (const auto wait = guesses_.take(network_of(from), now, is_guess ? 1 : 0)) return {false, wait};
  if (is_guess) last_guesses_[guess_count_++ % last_guesses_.size()] = digest;
  return {is_right};
}

}  // namespace armazem
