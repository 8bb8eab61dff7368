// The changes for watches, which are frames of the log. change_log.cc has their form.
//
// Thread rule: any thread that has access to the engine (database.h). All functions may touch the disk.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/result.h"
#include "ports/changes.h"

namespace armazem::rocks {

struct Engine;

// The key in `meta` of the log's random name. A copy of the store gets another one, because it reuses the positions.
inline constexpr const char* change_log_id_key = "change_log";
// This flag of a change says that its value is left out.
inline constexpr unsigned left_out_flag = 16;

// Returns the place after the last of these changes.
[[nodiscard]] Result<LogPoint> last_point_in(std::string_view changes, std::uint64_t first, std::uint64_t last);

[[nodiscard]] Result<ChangeLogState> log_state(const Engine& engine);
[[nodiscard]] Result<ChangePage> read_log(const Engine& engine, const ChangesRequest& request);

}  // namespace armazem::rocks
