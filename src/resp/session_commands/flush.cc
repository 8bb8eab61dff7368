#include "resp/session_commands/flush.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "access/restore_hint.h"
#include "core/redis_names.h"
#include "core/running_flushes.h"
#include "core/workspace.h"
#include "io/log.h"
#include "resp/commands/options.h"
#include "resp/introspection/introspection.h"
#include "resp/permissions.h"
#include "resp/scripts/key_listing.h"
#include "resp/scripts/script.h"
#include "resp/session/store_wait.h"
#include "resp/session_commands/key_pages.h"
#include "resp/session_commands/paged_flush.h"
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

FlushedKeys flushed_keys(const Flush& flush, const ApiKey* api_key) {
  FlushedKeys keys;
  for (int database = flush.first_database; database <= flush.last_database; ++database) {
    for (std::string& prefix : permitted_prefixes(api_key, needs::removal, database, "")) {
      if (missing_right(api_key, needs::removal, redis_name_of_key(database, prefix))) {
        keys.are_all = false;
      } else {
        keys.ranges.push_back(range_of_redis_keys(std::move(prefix)));
      }
    }
  }
  return keys;
}

// Returns false, and does nothing, if the keys must be deleted one by one.
bool remove_ranges(TransactionView& view, const FlushedKeys& keys) {
  if (!view.workspace().removes_ranges() || !keys.are_all) return false;
  for (const KeyRange& range : keys.ranges) view.remove_range(range);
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
  for (int database = flush.first_database; database <= flush.last_database; ++database) {
    script.flushed_databases.set(static_cast<std::size_t>(database));
  }
  if (!remove_ranges(call.view, flushed_keys(flush, api_key))) {
    remove_key_by_key(call, flush.first_database, flush.last_database);
  }
  call.reply.ok();
}

// ---- as a command of its own

struct RangeFlush final : Transaction {
  FlushedKeys flushed;
  bool is_done = false;

  void run(TransactionView& view) override {
    is_done = remove_ranges(view, flushed);
    if (!is_done) announce_flush(view, flushed.ranges, not_before);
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
  at_once->keys.push_back({RunningFlushes::key()});
  at_once->flushed = flushed_keys(flush, session.identity.api_key());
  at_once->client = tag_of(session.shares.client().get());
  const auto write = [&](Deadline until) { return write_transaction(session.services.transactor, at_once, until); };
  Result<void> done = co_await call_store(session, write);
  if (!done) co_return reply.error(store_error(session, done.error()));
  if (!at_once->is_done) {
    PagedFlush in_pages(session, at_once->flushed, at_once->not_before);
    done = co_await in_pages.run(flush.first_database, flush.last_database);
  }
  for (int database = flush.first_database; database <= flush.last_database; ++database) {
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
