#include "resp/session_commands/flush.h"

#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "access/restore_hint.h"
#include "core/redis_names.h"
#include "core/workspace.h"
#include "resp/commands/options.h"
#include "resp/flushes/client_flush.h"
#include "resp/flushes/paged_flush.h"
#include "resp/introspection/introspection.h"
#include "resp/name_digest.h"
#include "resp/permissions.h"
#include "resp/scripts/key_listing.h"
#include "resp/scripts/script.h"
#include "resp/session/store_wait.h"
#include "resp/session_commands/key_pages.h"
#include "resp/store_calls.h"
#include "resp/tracking/tracking_hub.h"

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

// Returns the beginnings of the names that the API key may delete, without those that a shorter one covers.
std::vector<std::string_view> removable_beginnings(const ApiKey* api_key) {
  if (api_key == nullptr) return {""};
  std::set<std::string_view> sorted;
  for (const Scope& scope : api_key->scopes) {
    if (scope.rights.contains(Right::remove)) sorted.insert(scope.prefix);
  }
  std::vector<std::string_view> beginnings;
  for (const std::string_view one : sorted) {
    if (beginnings.empty() || !one.starts_with(beginnings.back())) beginnings.push_back(one);
  }
  return beginnings;
}

std::vector<KeyRange> flushed_ranges(const Flush& flush, const ApiKey* api_key) {
  const std::vector<std::string_view> beginnings = removable_beginnings(api_key);
  std::vector<KeyRange> ranges;
  for (int database = flush.first_database; database <= flush.last_database; ++database) {
    for (const std::string_view beginning : beginnings) {
      std::string prefix = beginning.empty() ? redis_database_prefix(database)
                                             : key_of_redis_name(database, beginning, name_digest).text();
      // A beginning that is too long for a key has been shortened, and its range would have keys of others.
      if (redis_name_of_key(database, prefix) == beginning) ranges.push_back(range_of_redis_keys(std::move(prefix)));
    }
  }
  return ranges;
}

void hide_ranges(TransactionView& view, const std::vector<KeyRange>& ranges) {
  for (const KeyRange& range : ranges) view.remove_range(range);
  view.publish(flush_announcement);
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
    if (has_removable_key(call, 0)) return call.decline(database_0_is_shared);
    if (++flush.first_database > flush.last_database) return call.reply.ok();
  }
  script.audited_command = flush.name;
  log_restore_hint(flush.name, script.services->mark_restore_point);
  for (int database = flush.first_database; database <= flush.last_database; ++database) {
    script.flushed_databases.set(static_cast<std::size_t>(database));
  }
  if (call.view.workspace().removes_ranges()) {
    hide_ranges(call.view, flushed_ranges(flush, api_key));
  } else {
    remove_key_by_key(call, flush.first_database, flush.last_database);
  }
  call.reply.ok();
}

// ---- as a command of its own

struct RangeFlush final : Transaction {
  std::vector<KeyRange> ranges;
  std::shared_ptr<const std::atomic<Dropped>> dropped;
  bool was_skipped = false;

  void run(TransactionView& view) override {
    was_skipped = *dropped == Dropped::writes;
    if (was_skipped) return;
    hide_ranges(view, ranges);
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

Task<void> flush_at_once(Session& session, std::vector<KeyRange> ranges, Reply& reply) {
  const auto removal = std::make_shared<RangeFlush>();
  removal->ranges = std::move(ranges);
  removal->dropped = session.presence.shared_dropped();
  removal->client = tag_of(session.shares.client().get());
  const auto write = [&](Deadline until) { return write_transaction(session.services.transactor, removal, until); };
  Result<void> done = co_await call_store(session, write);
  if (done && removal->was_skipped) done = fail(ErrorCode::unavailable, std::string(client_has_closed));
  if (!done) co_return refuse_flush(session, done.error(), reply);
  reply.ok();
}

Task<void> empty_databases(Session& session, Flush flush, Reply& reply) {
  std::vector<KeyRange> ranges = flushed_ranges(flush, session.identity.api_key());
  if (session.services.flush_relay != nullptr) {
    co_await flush_in_pages(session, std::move(ranges), reply);
  } else {
    co_await flush_at_once(session, std::move(ranges), reply);
  }
  for (int database = flush.first_database; database <= flush.last_database; ++database) {
    session.services.introspection->census.note_flush(database);
  }
}

Task<void> flush_alone(Session& session, Flush flush, Arguments arguments, Reply& reply) {
  if (!has_only_flush_mode(arguments, 1)) co_return reply.error(syntax_error);
  if (!session.identity.may_somewhere(Right::remove, flush.name)) co_return reply.error(no_permission_for_key);
  if (session.requester.place.must_wait()) {
    StoreWait wait(session);
    const Result<void> turn = co_await wait.await_turn(session.requester.place);
    if (!turn) co_return refuse_flush(session, turn.error(), reply);
  }
  if (meets_guard(flush, session.services, session.identity.api_key())) {
    const Result<bool> is_used = co_await is_database_0_used(session);
    if (!is_used) co_return refuse_flush(session, is_used.error(), reply);
    if (*is_used) co_return reply.error(database_0_is_shared);
    if (++flush.first_database > flush.last_database) co_return reply.ok();
  }
  if (session.presence.dropped() == Dropped::writes)
    co_return reply.error("TRYAGAIN " + std::string(client_has_closed));
  session.identity.log_operation(flush.name);
  log_restore_hint(flush.name, session.services.mark_restore_point);
  co_await empty_databases(session, flush, reply);
  // The feed of a SQL store would tell this client only after its answer.
  if (session.tracker && !session.services.is_alone) session.tracker->invalidate_everything();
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
