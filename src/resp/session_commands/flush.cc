#include "resp/session_commands/flush.h"

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "access/restore_hint.h"
#include "core/redis_names.h"
#include "core/workspace.h"
#include "io/log.h"
#include "resp/commands/options.h"
#include "resp/introspection/introspection.h"
#include "resp/permissions.h"
#include "resp/scripts/key_listing.h"
#include "resp/scripts/script.h"
#include "resp/session/store_wait.h"
#include "resp/session_commands/key_pages.h"
#include "resp/store_calls.h"

namespace armazem::resp {
namespace {

struct Flush {
  std::string_view name;
  int first_database = 0;
  int last_database = redis_databases - 1;
};

// Django's cache.clear() is a FLUSHDB. If a guarded database 0 is empty, the flush leaves it out and succeeds.
bool meets_guard(const Flush& flush, const Services& services, const ApiKey* api_key) noexcept {
  return flush.first_database == 0 && !services.may_flush_database_0 && !missing_right(api_key, needs::removal, "");
}

constexpr std::string_view database_0_is_shared =
    "ERR database 0 is also the store of HTTP. Use another database or an API key with a prefix, or start the "
    "server with --redis-allow-flush";

// Returns false, and does nothing, if the keys must be deleted one by one.
bool remove_ranges(TransactionView& view, const Flush& flush, const ApiKey* api_key) {
  if (!view.workspace().removes_ranges()) return false;
  std::vector<KeyRange> ranges;
  for (int database = flush.first_database; database <= flush.last_database; ++database) {
    for (std::string& prefix : permitted_prefixes(api_key, needs::removal, database, "")) {
      // A very long prefix has been shortened, so it may have keys of others.
      if (missing_right(api_key, needs::removal, redis_name_of_key(database, prefix))) return false;
      ranges.push_back(range_of_redis_keys(std::move(prefix)));
    }
  }
  for (const KeyRange& range : ranges) view.remove_range(range);
  return true;
}

// ---- in MULTI and scripts

void flush_in_transaction(Call& call, Flush flush) {
  const ScriptContext& script = *call.script;
  const ApiKey* const api_key = script.api_key.get();
  if (!has_only_flush_mode(call.arguments, 1)) return call.reply.error(syntax_error);
  if (api_key != nullptr && !api_key->allows_somewhere(Right::remove)) {
    script.forbidden = ScriptContext::Forbidden{needs::removal, ""};
    return call.reply.error(no_permission_for_key);
  }
  if (meets_guard(flush, *script.services, api_key)) {
    if (has_removable_key(call, 0)) return call.reply.error(database_0_is_shared);
    if (++flush.first_database > flush.last_database) return call.reply.ok();
  }
  script.audited_command = flush.name;
  log_restore_hint(flush.name);
  if (!remove_ranges(call.view, flush, api_key)) remove_key_by_key(call, flush.first_database, flush.last_database);
  call.reply.ok();
}

// ---- in many transactions

struct SparingDeletion final : Transaction {
  std::optional<Tick> spares_after;
  std::vector<DeclaredKey> spared;

  void run(TransactionView& view) override {
    spared.clear();
    for (std::size_t i = 0; i < keys.size(); ++i) {
      if (spares_after && view.get(i).version.tick() > *spares_after) {
        spared.push_back(keys[i]);
      } else {
        view.remove_if_stored(i);
      }
    }
    view.commit();
  }
};

// A client that has timed out writes again, and expects that to stay. So a key is deleted only if the client was still
// waiting after its last change.
class PagedFlush {
 public:
  // The command has arrived before `begun`.
  PagedFlush(Session& session, Tick begun) noexcept : session_(session), awaited_at_(begun) {}

  Task<Result<void>> empty(int database) {
    KeyPages pages(session_, {.database = database, .wanted = needs::removal, .patience = Patience::until_deadline});
    while (!pages.ended()) {
      auto found = co_await pages.next("*");
      if (!found) co_return fail(std::move(found.error()));
      for (std::span<KeyPages::Found> rest = *found; !rest.empty();) {
        std::vector<DeclaredKey> doomed = take_keys(rest);
        co_await session_.shares.pay_for(doomed.size());
        Result<void> deleted = co_await remove(doomed, false);
        if (deleted && !doomed.empty()) deleted = co_await remove(doomed, true);
        if (!deleted) co_return deleted;
      }
    }
    co_return Result<void>();
  }

 private:
  // Takes the keys of one transaction from the front. The store may have to read their values while other writes wait.
  static std::vector<DeclaredKey> take_keys(std::span<KeyPages::Found>& found) {
    std::vector<DeclaredKey> doomed;
    for (std::size_t bytes = 0; !found.empty() && bytes < limits::batch_bytes_max; found = found.subspan(1)) {
      bytes += found.front().value_bytes;
      doomed.push_back({std::move(found.front().key), false});
    }
    return doomed;
  }

  // Leaves the spared keys in `doomed`. It must insist on a key that changes all the time, while the client waits.
  Task<Result<void>> remove(std::vector<DeclaredKey>& doomed, bool insists) {
    const auto deletion = std::make_shared<SparingDeletion>();
    deletion->keys = std::exchange(doomed, {});
    deletion->client = tag_of(session_.shares.client().get());
    const auto write = [&](Deadline until) {
      deletion->spares_after = insists && session_.outlet->stays_open() ? std::nullopt : std::optional(awaited_at_);
      return write_transaction(session_.services.transactor, deletion, until);
    };
    const Result<void> written = co_await call_store(session_, write, Patience::until_deadline);
    if (!written) co_return written;
    if (session_.outlet->stays_open()) awaited_at_ = deletion->not_before;
    doomed = std::move(deletion->spared);
    co_return written;
  }

  Session& session_;
  Tick awaited_at_;
};

// ---- as a command of its own

struct RangeFlush final : Transaction {
  Flush flush;
  std::shared_ptr<const ApiKey> api_key;
  bool is_done = false;

  void run(TransactionView& view) override {
    is_done = remove_ranges(view, flush, api_key.get());
    view.commit();
  }
};

Task<Result<bool>> is_database_0_used(Session& session) {
  KeyPages pages(session, {.wanted = needs::removal});
  while (!pages.ended()) {
    const auto found = co_await pages.next("*");
    if (!found) co_return fail(found.error());
    if (!found->empty()) co_return true;
  }
  co_return false;
}

Task<void> empty_databases(Session& session, Flush flush, Reply& reply) {
  const auto at_once = std::make_shared<RangeFlush>();
  at_once->flush = flush;
  at_once->api_key = session.identity.shared_api_key();
  at_once->client = tag_of(session.shares.client().get());
  const auto write = [&](Deadline until) { return write_transaction(session.services.transactor, at_once, until); };
  Result<void> done = co_await call_store(session, write);
  if (!done) co_return reply.error(store_error(session, done.error()));
  PagedFlush in_pages(session, at_once->not_before);
  for (int database = flush.first_database; done && database <= flush.last_database; ++database) {
    if (!at_once->is_done) done = co_await in_pages.empty(database);
    session.services.introspection->census.note_flush(database);
  }
  if (done) co_return reply.ok();
  log::warn("a flush has stopped, and some keys may be left; send it again",
            {{"command", flush.name}, {"database", session.database}, {"error", done.error().message}});
  reply.error("ERR some keys may be left; send it again: " + done.error().message);
}

Task<void> flush_alone(Session& session, Flush flush, Arguments arguments, Reply& reply) {
  if (!has_only_flush_mode(arguments, 1)) co_return reply.error(syntax_error);
  if (!session.identity.may_somewhere(Right::remove, flush.name)) co_return reply.error(no_permission_for_key);
  if (meets_guard(flush, session.services, session.identity.api_key())) {
    const Result<bool> is_used = co_await is_database_0_used(session);
    if (!is_used) co_return reply.error(store_error(session, is_used.error()));
    if (*is_used) co_return reply.error(database_0_is_shared);
    if (++flush.first_database > flush.last_database) co_return reply.ok();
  }
  if (session.has_given_up) co_return reply.error("TRYAGAIN the client has closed");
  session.identity.log_operation(flush.name);
  log_restore_hint(flush.name);
  co_await empty_databases(session, flush, reply);
}

}  // namespace

Task<void> flushdb(Session& session, Arguments arguments, Reply& reply) {
  return flush_alone(session, {"flushdb", session.database, session.database}, arguments, reply);
}

Task<void> flushall(Session& session, Arguments arguments, Reply& reply) {
  return flush_alone(session, {"flushall"}, arguments, reply);
}

void flushdb_in_transaction(Call& call) { flush_in_transaction(call, {"flushdb", call.database, call.database}); }

void flushall_in_transaction(Call& call) { flush_in_transaction(call, {"flushall"}); }

}  // namespace armazem::resp
