// MULTI and WATCH. Queued commands wait in the session; EXEC makes them steps of a run (resp/planner.cc).
#include <algorithm>
#include <array>
#include <utility>

#include "resp/commands/command.h"
#include "resp/permissions.h"
#include "resp/session/session.h"
#include "resp/store_calls.h"

namespace armazem::resp {
namespace {

void multi(Session& session, Arguments /*arguments*/, Reply& reply) {
  if (session.multi) return reply.error("ERR MULTI calls can not be nested");
  session.multi.emplace();
  reply.ok();
}

// The planner takes an EXEC that has its MULTI.
void exec(Session& /*session*/, Arguments /*arguments*/, Reply& reply) { reply.error("ERR EXEC without MULTI"); }

void discard(Session& session, Arguments /*arguments*/, Reply& reply) {
  if (!session.multi) return reply.error("ERR DISCARD without MULTI");
  session.multi.reset();
  session.unwatch();
  reply.ok();
}

void unwatch(Session& session, Arguments /*arguments*/, Reply& reply) {
  session.unwatch();
  reply.ok();
}

// Nothing is registered anywhere: EXEC compares the versions.
Task<void> watch(Session& session, Arguments arguments, Reply& reply) {
  if (session.multi) co_return reply.error("ERR WATCH inside MULTI is not allowed");
  // A client that misses an error must not get its EXEC.
  const bool failed_before = std::exchange(session.watch_failed, true);
  if (session.watched.size() + arguments.size() - 1 > watched_keys_max) {
    co_return reply.error("ERR a connection may watch " + std::to_string(watched_keys_max) + " keys");
  }
  std::vector<DeclaredKey> keys;
  for (const std::string_view name : arguments.subspan(1)) {
    if (!session.may(needs::sight, name, "watch")) co_return reply.error(no_permission_for_key);
    keys.push_back({session.key_of(name), false});
  }
  if (const auto error = session.make_room_to_watch(keys)) co_return reply.error(*error);
  const MonotonicTime since = MonotonicClock::now();
  const Result<std::vector<Sighting>> seen = co_await look_at(session.services.transactor, keys, session.deadline());
  if (!seen) co_return reply.error(store_error(seen.error()));
  const MonotonicTime looked = MonotonicClock::now();
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (std::ranges::find(session.watched, keys[i].key, &Watched::key) != session.watched.end()) continue;
    session.watched.push_back({std::move(keys[i].key), (*seen)[i].version, (*seen)[i].live, since});
  }
  session.turn->spend(MonotonicClock::now() - looked);
  session.watch_failed = failed_before;
  reply.ok();
}

constexpr auto transaction_rows = std::to_array<Command>({
    {.name = "discard", .arity = 1, .on_session = discard, .flags = flags::not_queued},
    {.name = "exec", .arity = 1, .on_session = exec, .flags = flags::not_queued | flags::runs_queue},
    {.name = "multi", .arity = 1, .on_session = multi, .flags = flags::not_queued},
    {.name = "unwatch", .arity = 1, .on_session = unwatch},
    {.name = "watch", .arity = -2, .keys = all_keys(needs::sight), .exclusive = watch, .flags = flags::not_queued},
});

}  // namespace

std::span<const Command> transaction_commands() { return transaction_rows; }

}  // namespace armazem::resp
