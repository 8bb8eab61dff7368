#include "resp/session_commands/saving.h"

#include <algorithm>
#include <array>

#include "resp/commands/call.h"
#include "resp/permissions.h"
#include "resp/protocol/words.h"
#include "resp/session/saver.h"
#include "resp/session/session.h"

namespace armazem::resp {
namespace {

constexpr std::chrono::milliseconds save_poll_interval{5};

// Returns false if it has answered with an error.
bool begin_save(Session& session, std::string_view command, Reply& reply) {
  if (!session.identity.may_somewhere(Right::admin, command)) {
    reply.error(no_permission_for_command(command, "'admin'"));
    return false;
  }
  const bool has_begun = session.services.saver->begin();
  has_begun ? session.identity.log_operation(command) : reply.error("ERR Background save already in progress");
  return has_begun;
}

Task<void> save_and_wait(Session& session, Arguments /*arguments*/, Reply& reply) {
  if (!begin_save(session, "save", reply)) co_return;
  Saver::State state = session.services.saver->state();
  for (const std::uint64_t before = state.saves; state.is_saving && state.saves == before;) {
    if (session.ending) co_return reply.error("ERR the connection ends before the dump is complete; check LASTSAVE");
    co_await sleep_until(MonotonicClock::now() + save_poll_interval);
    state = session.services.saver->state();
  }
  state.last_error.empty() ? reply.ok() : reply.error("ERR " + state.last_error);
}

// It is exclusive, so that the dump has the earlier writes of its pipeline.
Task<void> save_in_background(Session& session, Arguments arguments, Reply& reply) {
  const bool is_scheduled = arguments.size() == 2 && is_word(arguments[1], "schedule");
  if (arguments.size() > 1 && !is_scheduled) co_return reply.error(syntax_error);
  if (begin_save(session, "bgsave", reply)) reply.status("Background saving started");
}

void lastsave(Session& session, Arguments /*arguments*/, Reply& reply) {
  reply.integer(session.services.saver->state().saved_at_seconds);
}

}  // namespace

const Command* find_served_command(const Services& services, std::string_view name) {
  const Command* const usual = find_command(name);
  if (usual != nullptr || services.saver == nullptr) return usual;
  const std::size_t other = all_commands().size();  // The metrics count them under this name.
  static const auto rows = std::to_array<Command>({
      {.name = "bgsave", .arity = -1, .exclusive = save_in_background, .flags = flags::not_in_multi, .index = other},
      {.name = "lastsave", .arity = 1, .on_session = lastsave, .index = other},
      {.name = "save", .arity = 1, .exclusive = save_and_wait, .flags = flags::not_in_multi, .index = other},
  });
  const auto* const found = std::ranges::find_if(rows, [name](const Command& row) { return is_word(name, row.name); });
  return found == rows.end() ? nullptr : found;
}

}  // namespace armazem::resp
