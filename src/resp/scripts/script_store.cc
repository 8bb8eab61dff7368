// On a shared store, a flush leaves a record, whose version tells other processes that their cached scripts are void.
// A script's record holds that version, and then its source.
#include "resp/scripts/script_store.h"

#include <openssl/sha.h>

#include <array>
#include <tuple>
#include <utility>

#include "core/byte_codec.h"
#include "core/text.h"
#include "resp/store_calls.h"

namespace armazem::resp {
namespace {

// A use renews it, so only scripts that no application needs any more expire.
constexpr std::chrono::hours script_life{30 * 24};
// After a flush through another process, a script may still run for this long.
constexpr std::chrono::seconds remembered_for{1};

Key flush_key(const std::string& owner) { return Key::internal("scripts " + owner); }
Key script_key(const std::string& owner, const std::string& sha) {
  return Key::internal("script " + owner + " " + sha);
}

struct ScriptListing final : Transaction {
  std::string prefix;
  std::string after;
  KeyListing page;

  void run(TransactionView& view) override { page = view.list_keys(prefix, after); }
};

struct ScriptDeletion final : Transaction {
  void run(TransactionView& view) override {
    for (std::size_t i = 0; i < keys.size(); ++i) view.remove_if_stored(i);
    view.commit();
  }
};

}  // namespace

std::string sha1_text(std::string_view bytes) {
  std::array<unsigned char, SHA_DIGEST_LENGTH> digest{};
  SHA1(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), digest.data());
  std::string text;
  append_hex(text, {reinterpret_cast<const char*>(digest.data()), digest.size()});
  return text;
}

Task<Result<ScriptStore::Found>> ScriptStore::find(std::string owner, std::string sha, Deadline deadline) {
  constexpr std::size_t sha_digits = std::size_t{2} * SHA_DIGEST_LENGTH;
  if (sha.size() != sha_digits) co_return Found();
  Result<Stored> stored = co_await read(owner, sha, deadline);
  if (!stored) co_return fail(std::move(stored.error()));
  if (!stored->source) co_return cache_.confirm(owner, sha, stored->last_flush, MonotonicClock::now() + remembered_for);
  const Found script = std::make_shared<const Script>(Script{std::move(sha), std::move(*stored->source)});
  // After a failure, the next use tries again.
  if (stored->needs_renewal) std::ignore = co_await write(owner, script, stored->last_flush, deadline);
  co_return remember(std::move(owner), script, stored->last_flush);
}

Task<Result<ScriptStore::Found>> ScriptStore::add(std::string owner, Script script, Deadline deadline) {
  const Result<Stored> stored = co_await read(owner, script.sha, deadline);
  if (!stored) co_return fail(stored.error());
  co_return remember(std::move(owner), std::make_shared<const Script>(std::move(script)), stored->last_flush);
}

Task<Result<ScriptStore::Found>> ScriptStore::load(std::string owner, Script script, Deadline deadline) {
  const Result<Stored> stored = co_await read(owner, script.sha, deadline);
  if (!stored) co_return fail(stored.error());
  const Found loaded = std::make_shared<const Script>(std::move(script));
  if (!stored->source || stored->needs_renewal) {
    const Result<void> kept = co_await write(owner, loaded, stored->last_flush, deadline);
    // Whatever became of this write, it can be repeated.
    if (!kept && !stored->source) {
      const ErrorCode code = kept.error().code;
      co_return fail(code == ErrorCode::outcome_unknown ? ErrorCode::unavailable : code, kept.error().message);
    }
  }
  co_return remember(std::move(owner), loaded, stored->last_flush);
}

Task<Result<std::optional<std::string>>> ScriptStore::delete_some(std::string owner, std::string after,
                                                                  Deadline deadline) {
  ScriptListing listing;
  listing.prefix = script_key(owner, "").text();
  listing.after = std::move(after);
  const Result<Transactor::Done> listed = co_await transactor_.read(listing, transactor_.bytes_max(), deadline);
  if (!listed) co_return fail(listed.error());
  if (*listed != Transactor::Done::yes) co_return fail(ErrorCode::internal, "a page of scripts is too large");
  if (listing.page.entries.empty()) co_return listing.page.next_after;
  const auto deletion = std::make_shared<ScriptDeletion>();
  for (const KeyListing::Entry& entry : listing.page.entries) {
    deletion->keys.push_back({script_key(owner, entry.key.substr(listing.prefix.size())), false});
  }
  const Result<void> deleted = co_await write_transaction(transactor_, deletion, deadline);
  if (!deleted) co_return fail(deleted.error());
  co_return listing.page.next_after;
}

Task<Result<void>> ScriptStore::forget(std::string owner, bool is_shared, Deadline deadline) {
  Result<void> noted;
  // The record outlives every script from before it.
  if (is_shared) noted = co_await keep_record(transactor_, flush_key(owner), "", 2 * script_life, deadline);
  cache_.remove_all_of(owner);
  co_return noted;
}

Task<Result<ScriptStore::Stored>> ScriptStore::read(std::string owner, std::string sha, Deadline deadline) {
  std::vector<DeclaredKey> keys{{script_key(owner, sha), true}, {flush_key(owner), false}};
  const Result<std::vector<Observation>> seen = co_await observe(transactor_, std::move(keys), deadline);
  if (!seen) co_return fail(seen.error());
  const Observation& record = seen->front();
  const Observation& flush = seen->back();
  Stored stored;
  if (flush.live) stored.last_flush = flush.version;
  const std::string_view mark = bytes_of(stored.last_flush);
  const bool is_flushed = flush.live && !record.bytes.starts_with(mark);
  if (record.bytes.size() >= mark.size() && !is_flushed) stored.source = record.bytes.substr(mark.size());
  stored.needs_renewal = record.time_left < script_life / 2;
  co_return stored;
}

Task<Result<void>> ScriptStore::write(std::string owner, Found script, Version last_flush, Deadline deadline) {
  std::string bytes = std::string(bytes_of(last_flush)) + script->source;
  return keep_record(transactor_, script_key(owner, script->sha), std::move(bytes), script_life, deadline);
}

ScriptStore::Found ScriptStore::remember(std::string owner, Found script, const Version& last_flush) {
  cache_.add({std::move(owner), script, last_flush, MonotonicClock::now() + remembered_for});
  return script;
}

}  // namespace armazem::resp
