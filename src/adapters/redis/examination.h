// The checks of `armazem doctor` for the cache. They change no entry.
#pragma once

#include <chrono>
#include <string>

#include "adapters/common/findings.h"
#include "core/result.h"

namespace armazem {

// Asks the nodes of the URL, and those that they name. Blocks, for at most `timeout` per call. Fails if the URL or its
// file of certificate authorities is wrong.
[[nodiscard]] Result<Findings> examine_redis(const std::string& url, std::chrono::milliseconds timeout);

}  // namespace armazem
