// Reads the value of `armazem restore --at`.
#pragma once

#include <cstdint>
#include <string_view>

#include "archive/restore.h"

namespace armazem {

// docs/operate/archive.md lists the spellings. A time without a zone is local. One in the future is refused, because a
// wrong zone would otherwise restore the newest state.
[[nodiscard]] Result<archive::RestorePoint> parse_restore_point(std::string_view text, std::uint64_t now_ms);

}  // namespace armazem
