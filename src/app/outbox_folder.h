// What a data directory knows about its archive, beside the objects in its folder `outbox`.
#pragma once

#include <string>
#include <string_view>

#include "archive/marks.h"
#include "archive/ownership.h"
#include "archive/start_notes.h"

namespace armazem {

// A container is started again whatever its exit code. With this file, it serves only after a successful check.
inline constexpr std::string_view replaced_flag = "REPLACED";
// A server has stopped with unsent writes, or has run without --archive.
inline constexpr std::string_view unsent_flag = "UNSENT";
// The operator creates it, and it counts for one start. See Identity::is_confirmed.
inline constexpr std::string_view continue_flag = "CONTINUE";

// The files are empty, so that they fit on a full disk. A failure is logged.
void set_outbox_flag(const std::string& data, std::string_view flag, bool is_set);
[[nodiscard]] bool has_outbox_flag(const std::string& data, std::string_view flag);

[[nodiscard]] std::uint64_t random_archive_id();
// The folder must exist.
[[nodiscard]] archive::Identity identity_of_outbox(const std::string& data, const std::string& archive_place);
// The file is never synced, so a flush does not wait for it. A failure is logged.
[[nodiscard]] archive::MarkFile open_mark_file(const std::string& data);
// A failure is logged.
[[nodiscard]] archive::StartNotes open_start_notes(const std::string& data);

}  // namespace armazem
