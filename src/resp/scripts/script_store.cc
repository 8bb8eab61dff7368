// A script's record holds the version of its owner's last flush, then its source. So a flush is one write.
#include "resp/scripts/script_store.h"

#include <openssl/sha.h>

#include <array>
#include <utility>

#include "core/byte_codec.h"
#include "core/text.h"
#include "resp/store_calls.h"

namespace armazem::resp {
namespace {

// Each use renews it. So an application that makes ever new scripts does not fill the store.
constexpr std::chrono::hours script_life{30 * 24};
// After a flush through another process, a script may still run for this long.
constexpr std::chrono::seconds remembered_for{1};
constexpr std::size_t remembered_bytes_max = std::size_t{8} << 20;
constexpr std::size_t remembered_entry_bytes = 256;

Key flush_key(const std::string& owner) { return Key::internal("scripts " + owner); }

}  // namespace

std::string sha1_text(std::string_view bytes) {
  std::array<unsigned char, SHA_DIGEST_LENGTH> digest{};
  SHA1(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), digest.data());
  std::string text;
  append_hex(text, {reinterpret_cast<const char*>(digest.data()), digest.size()});
  return text;
}

ScriptStore::Found ScriptStore::remembered(std::string_view owner, std::string_view sha, MonotonicTime now) const {
  const MutexLock lock(mutex_);
  const auto of_owner = known_.find(owner);
  if (of_owner == known_.end()) return nullptr;
  const auto found = of_owner->second.find(sha);
  return found != of_owner->second.end() && now < found->second.until ? found->second.script : nullptr;
}

void ScriptStore::remember(const std::string& owner, const Found& script) {
  const MutexLock lock(mutex_);
  if (known_bytes_ > remembered_bytes_max) {
    known_.clear();
    known_bytes_ = 0;
  }
  const Remembered entry{script, MonotonicClock::now() + remembered_for};
  const bool is_new = known_[owner].insert_or_assign(script->sha, entry).second;
  if (is_new) known_bytes_ += script->source.size() + remembered_entry_bytes;
}

Task<Result<ScriptStore::Found>> ScriptStore::find(std::string owner, std::string sha, Deadline deadline) {
  return load(std::move(owner), std::move(sha), std::nullopt, deadline);
}

Task<Result<ScriptStore::Found>> ScriptStore::add(std::string owner, Script script, Deadline deadline) {
  return load(std::move(owner), std::move(script.sha), std::move(script.source), deadline);
}

Task<Result<ScriptStore::Found>> ScriptStore::load(std::string owner, std::string sha,
                                                   std::optional<std::string> source, Deadline deadline) {
  constexpr std::size_t sha_digits = std::size_t{2} * SHA_DIGEST_LENGTH;
  if (sha.size() != sha_digits) co_return Found();
  const Key key = Key::internal("script " + owner + " " + sha);
  std::vector<DeclaredKey> keys{{key, true}, {flush_key(owner), false}};
  const Result<std::vector<Observation>> seen = co_await observe(transactor_, std::move(keys), deadline);
  if (!seen) co_return fail(seen.error());
  const Observation& stored = seen->front();
  const std::string last_flush(bytes_of(seen->back().version));
  const bool is_stored = stored.live && stored.bytes.starts_with(last_flush);
  if (is_stored) source = stored.bytes.substr(last_flush.size());
  if (!source) co_return Found();
  if (!is_stored || stored.time_left < script_life / 2) {
    const Result<void> kept = co_await keep_record(transactor_, key, last_flush + *source, script_life, deadline);
    // Whatever became of this write, the command that needs the script has had no effect.
    if (!kept && !is_stored) {
      const ErrorCode code = kept.error().code;
      co_return fail(code == ErrorCode::outcome_unknown ? ErrorCode::unavailable : code, kept.error().message);
    }
  }
  const Found script = std::make_shared<const Script>(Script{std::move(sha), std::move(*source)});
  remember(owner, script);
  co_return script;
}

Task<Result<void>> ScriptStore::flush(std::string owner, Deadline deadline) {
  // It outlives every script from before it.
  const Result<void> kept = co_await keep_record(transactor_, flush_key(owner), "", 2 * script_life, deadline);
  const MutexLock lock(mutex_);
  known_.erase(owner);
  co_return kept;
}

}  // namespace armazem::resp
