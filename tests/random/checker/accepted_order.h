// A write that gets a 202 must have a higher version than every write of its key that was answered before it began.
// Otherwise the earlier write wins. The search cannot see that, because an accepted write may be superseded.
#pragma once

#include <optional>

#include "checker/key_history.h"

namespace armazem::checker {

[[nodiscard]] std::optional<Verdict> check_accepted_order(const KeyHistory& key);

}  // namespace armazem::checker
