// A ledger as a file (docs/internals/histories.md, 'Ledgers').
#pragma once

#include <string_view>

#include "checker/ledger.h"
#include "core/result.h"

namespace armazem::checker {

// invalid_argument: a member is missing or has the wrong type.
[[nodiscard]] Result<Ledger> parse_ledger(std::string_view text);

}  // namespace armazem::checker
