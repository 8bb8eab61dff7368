#include "resp/execution/run_keys.h"

#include <cstdint>
#include <vector>

#include "core/seeded_hash.h"

namespace armazem::resp {
namespace {

KeyUses uses_of(const Session& session, const Step& step) {
  KeyUses uses = step.command->key_uses(step.request.arguments());
  // Scripts name many keys that they do not use, and only a store with round trips gains from loading them early. The
  // first one stays, for the slow log.
  const bool is_writing_script = step.command->runs_script() && step.command->writes();
  if (is_writing_script && session.services.is_alone && uses.size() > 1) uses.resize(1);
  return uses;
}

DeclaredKey declaration_of(const Session& session, const Step& step, const KeyUse& use) {
  return {session.key_of(step.request.arguments()[use.argument], use.database.value_or(step.database)),
          (use.needs & needs::value) != 0, use.needs == needs::overwrite, use.needs == needs::part};
}

}  // namespace

void declare_keys(const Session& session, Step& step, Run& run) {
  const KeyUses uses = uses_of(session, step);
  step.key_count = uses.size();
  for (const KeyUse& use : uses) run.keys.push_back(declaration_of(session, step, use));
}

Task<void> declare_keys_in_slices(Session& session, Run& run) {
  run.keys.reserve(run.keys.size() + run.steps.size());
  for (Step& step : run.steps) {
    if (step.kind != Step::Kind::command) continue;
    if (step.request.arguments().size() > keys_per_slice) co_await others_first(&session.shares.turn());
    const KeyUses uses = uses_of(session, step);
    step.key_count = uses.size();
    if (uses.size() > run.keys.size()) run.keys.reserve(run.keys.size() + uses.size());
    for (const KeyUse& use : uses) {
      run.keys.push_back(declaration_of(session, step, use));
      if (run.keys.size() % keys_per_slice == 0) co_await others_first(&session.shares.turn());
    }
  }
}

// The table has open addressing. An entry is the upper half of a hash, and 0 marks a free one.
Task<std::size_t> count_different_keys(const Run& run, Turn& turn) {
  std::vector<std::uint32_t> table(2 * run.keys.size());
  std::size_t different = 0;
  std::size_t seen = 0;
  for (const DeclaredKey& declared : run.keys) {
    const std::uint64_t hash = TextHash()(declared.key.text());
    const auto entry = static_cast<std::uint32_t>(hash >> 32U) | 1U;
    std::size_t place = hash % table.size();
    while (table[place] != 0 && table[place] != entry) place = (place + 1) % table.size();
    if (table[place] == 0) ++different;
    table[place] = entry;
    if (++seen % keys_per_slice == 0) co_await others_first(&turn);
  }
  co_return different;
}

}  // namespace armazem::resp
