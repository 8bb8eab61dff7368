// The commands MULTI and WATCH and their relatives. session/multi.h describes how they work.
#include <array>
#include <utility>

#include "resp/commands/command.h"
#include "resp/execution/run_keys.h"
#include "resp/permissions.h"
#include "resp/session/session.h"
#include "resp/session/store_wait.h"
#include "resp/store_calls.h"

namespace armazem::resp {
namespace {

void multi(Session& session, Arguments /*arguments*/, Reply& reply) {
  if (session.multi.is_open()) return reply.error("ERR MULTI calls can not be nested");
  session.multi.open();
  reply.ok();
}

// The planner takes an EXEC that has its MULTI.
void exec(Session& /*session*/, Arguments /*arguments*/, Reply& reply) { reply.error("ERR EXEC without MULTI"); }

void discard(Session& session, Arguments /*arguments*/, Reply& reply) {
  if (!session.multi.is_open()) return reply.error("ERR DISCARD without MULTI");
  session.multi.discard();
  reply.ok();
}

void unwatch(Session& session, Arguments /*arguments*/, Reply& reply) {
  session.multi.unwatch();
  reply.ok();
}

// Returns the error if the keys cannot be watched.
Task<std::optional<std::string>> watch_slice(Session& session, Arguments names) {
  std::vector<DeclaredKey> keys;
  for (const std::string_view name : names) {
    if (!session.identity.may(needs::sight, name, "watch")) co_return std::string(no_permission_for_key);
    keys.push_back({session.key_of(name), false});
  }
  const MonotonicTime since = MonotonicClock::now();
  const Result<std::vector<Observation>> seen =
      co_await call_store(session, [&](Deadline until) { return observe(session.services.transactor, keys, until); });
  if (!seen) co_return store_error(seen.error());
  const MonotonicTime observed = MonotonicClock::now();
  for (std::size_t i = 0; i < keys.size(); ++i) {
    session.multi.watch({std::move(keys[i].key), (*seen)[i].version, (*seen)[i].live, since});
  }
  session.shares.turn().spend(MonotonicClock::now() - observed);
  co_return std::optional<std::string>();
}

// A key that changes after its slice makes EXEC fail, so the slices need not be of one moment.
Task<std::optional<std::string>> add_watches(Session& session, Arguments names) {
  if (const std::size_t bytes = session.multi.bytes_with_watches(names); bytes > uncounted_bytes_max) {
    const bool has_memory = co_await session.shares.wait_for(session.shares.watches, bytes);
    if (!has_memory) co_return memory_error(session.shares.watches);
  }
  for (; names.size() > keys_per_slice; names = names.subspan(keys_per_slice)) {
    std::optional<std::string> error = co_await watch_slice(session, names.first(keys_per_slice));
    if (error) co_return error;
    co_await others_first(&session.shares.turn());
  }
  co_return co_await watch_slice(session, names);
}

Task<void> watch(Session& session, Arguments arguments, Reply& reply) {
  if (session.multi.is_open()) co_return reply.error("ERR WATCH inside MULTI is not allowed");
  const std::optional<std::string> error = co_await add_watches(session, arguments.subspan(1));
  if (!error) co_return reply.ok();
  // A client that overlooks the error must not get its EXEC.
  session.multi.fail_watch();
  reply.error(*error);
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
