// Finds the keys that a run declares to the store.
//
// A large run can have millions of keys. Its work is done in slices, because a worker that times out behind a busy loop
// loses the job that it was taking.
//
// Thread rule: the connection's loop.
#pragma once

#include <cstddef>

#include "async/task.h"
#include "resp/execution/run.h"
#include "resp/session/session.h"

namespace armazem::resp {

inline constexpr std::size_t keys_per_slice = std::size_t{1} << 15;

// Appends the keys of `step`, which is the last command of `run`.
void declare_keys(const Session& session, Step& step, Run& run);
// Appends the keys of all commands of `run`.
Task<void> declare_keys_in_slices(Session& session, Run& run);
// It compares hashes, because a set of the keys would take much memory before any has been granted. So it can count one
// key of a thousand million too few.
Task<std::size_t> count_different_keys(const Run& run, Turn& turn);

}  // namespace armazem::resp
