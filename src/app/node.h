// The processes that run until a signal ends them: `armazem serve` and `armazem worker`.
#pragma once

#include <functional>

#include "app/settings.h"
#include "core/result.h"

namespace armazem {

// Called when the process serves; returns the signal that ends it. Until then it calls `look_after` about every second, with
// `force` after SIGHUP: that reloads certificate and API keys if they have changed, or always with `force`.
using WaitForEnd = std::function<int(const std::function<void(bool force)>& look_after)>;

// Both open the tiers, listen, wait and close everything. They fail if they cannot start, or cannot save at the stop.
[[nodiscard]] Result<void> serve(const Settings& settings, const WaitForEnd& wait_for_end);
// Applies the writes in the queue and purges the store. Its port serves only health and metrics.
[[nodiscard]] Result<void> work(const Settings& settings, const WaitForEnd& wait_for_end);

}  // namespace armazem
