#include "resp/execution/plain_sets.h"

#include <algorithm>
#include <array>

#include "resp/execution/plain_requests.h"
#include "resp/execution/run_keys.h"
#include "resp/permissions.h"

namespace armazem::resp {
namespace {

Step& add_set(const Session& session, const Overwrite& set, Run& run) {
  static const Command* const command = find_command("set");
  Step& step = run.steps.emplace_back(Step{Step::Kind::command, command, session.dialect, session.database});
  const std::array<std::string_view, 3> arguments = {"SET", set.key, set.bytes};
  step.request.assign(arguments);
  return step;
}

// Returns the bytes of the whole SETs at the front, or 0 if the input has anything else before its end.
std::size_t take_sets(const Session& session, std::string_view input, std::size_t sets_max,
                      std::vector<Overwrite>& sets) {
  const std::size_t value_bytes_max = std::min(session.services.value_bytes_max, limits::change_value_bytes_max);
  std::size_t used = 0;
  for (PlainReader in(input); used < input.size() && sets.size() < sets_max; used = input.size() - in.rest().size()) {
    in.take_either("*3\r\n$3\r\nSET\r\n", "*3\r\n$3\r\nset\r\n");
    const std::string_view key = in.take_bulk();
    const std::string_view bytes = in.take_bulk();
    if (in.state() == PlainReader::State::cut_off) break;
    if (in.state() == PlainReader::State::other || !Key::is_plain(key) || bytes.size() > value_bytes_max) return 0;
    if (missing_right(session.identity.api_key(), needs::overwrite, key)) return 0;
    const StringType type = type_of_string(bytes);
    sets.push_back({key, bytes, type.content_type, type.form});
  }
  return sets.size() > 1 ? used : 0;
}

}  // namespace

std::size_t plan_plain_sets(Session& session, std::string_view input, std::size_t sets_max, Run& run) {
  if (!input.starts_with("*3\r\n$3\r\n") || session.database != 0 || !may_take_shortcuts(session)) return 0;
  if (session.plain_sets_rest > 0) {
    --session.plain_sets_rest;
    return 0;
  }
  const std::size_t used = take_sets(session, input, sets_max, run.overwrites);
  if (used == 0) {
    run.overwrites.clear();
    return 0;
  }
  // The connection reads on while the store has the run.
  run.overwritten_text = input.substr(0, used);
  for (Overwrite& set : run.overwrites) {
    for (std::string_view* const text : {&set.key, &set.bytes}) {
      *text = {run.overwritten_text.data() + (text->data() - input.data()), text->size()};
    }
  }
  run.argument_bytes = used + run.overwrites.size() * limits::declared_key_bytes;
  const Step& first = add_set(session, run.overwrites.front(), run);  // The slow log shows it.
  session.activity.note(first.command, first.request.arguments());
  return used;
}

void plan_sets_singly(Session& session, Run& run) {
  session.plain_sets_rest = rest_after_vain_shortcut;
  const int database = run.steps.front().database;
  const Dialect dialect = run.steps.front().dialect;
  run.steps.clear();
  run.argument_bytes = 0;
  for (const Overwrite& set : run.overwrites) {
    Step& step = add_set(session, set, run);
    step.database = database;  // A run that is repeated may be older than a SELECT or a HELLO.
    step.dialect = dialect;
    run.argument_bytes += step.request.size_bytes();
    declare_keys(session, step, run);
  }
  run.overwrites.clear();
}

}  // namespace armazem::resp
