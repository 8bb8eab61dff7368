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

Task<void> save_until(Saver::Stage goal, Session& session, std::string_view command, Reply& reply) {
  if (!session.identity.may_somewhere(Right::admin, command)) {
    co_return reply.error(no_permission_for_command(command, "'admin'"));
  }
  const std::shared_ptr<const Saver::Progress> progress = session.services.saver->begin();
  if (!progress) co_return reply.error("ERR Background save already in progress");
  session.identity.log_operation(command);
  while (progress->stage < goal) {
    if (session.ending) co_return reply.error("ERR the connection ends before the dump is complete; check LASTSAVE");
    co_await sleep_until(MonotonicClock::now() + save_poll_interval);
  }
  if (progress->stage == Saver::Stage::failed) co_return reply.error("ERR " + progress->error);
  reply.status(goal == Saver::Stage::saved ? "OK" : "Background saving started");
}

Task<void> save_and_wait(Session& session, Arguments /*arguments*/, Reply& reply) {
  return save_until(Saver::Stage::saved, session, "save", reply);
}

// It is exclusive, so that the dump has the earlier writes of its pipeline, and none of the later ones.
Task<void> save_in_background(Session& session, Arguments arguments, Reply& reply) {
  const bool is_scheduled = arguments.size() == 2 && is_word(arguments[1], "schedule");
  if (arguments.size() > 1 && !is_scheduled) co_return reply.error(syntax_error);
  co_await save_until(Saver::Stage::writing, session, "bgsave", reply);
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
