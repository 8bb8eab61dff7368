// Reads the clock of a shared store, for the time of this server and for the bounds of its versions.
#pragma once

#include "core/agreed_time.h"
#include "core/time_bounds.h"
#include "ports/store.h"

namespace armazem {

// It takes one reading, or all first readings of `bounds`. It changes nothing if the store does not answer in time, or
// runs in this process. All arguments must stay alive until the task has ended.
Task<void> read_store_clock(Store& store, AgreedTime& time, TimeBounds& bounds, std::chrono::milliseconds timeout);

}  // namespace armazem
