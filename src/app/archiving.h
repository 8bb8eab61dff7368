// The archive as the command `serve` uses it (docs/operate/archive.md).
#pragma once

#include <memory>

#include "app/settings.h"
#include "archive/second_copy.h"

namespace armazem {

class ArchiveSource;

// Returns true also if there is no archive.
[[nodiscard]] Result<bool> is_archive_empty(const Settings& settings);

// Call it before the embedded store is opened. A data directory that does not continue a chain needs an empty archive,
// or must be empty itself and is then restored. One that a running owner has refused needs an empty archive, too, until
// the operator removes its `refused_file`. Otherwise the process ends with `exit_usage`.
[[nodiscard]] Result<void> prepare_for_archive(const Settings& settings, const TimeSource& time);

// Call it before the store takes a write. The result is null if it has no archive. If another server continues the
// archive, now or later, the process ends with `exit_usage`, after which systemd does not start it again.
[[nodiscard]] Result<std::unique_ptr<archive::SecondCopy>> start_archiver(const Settings& settings,
                                                                          ArchiveSource& source,
                                                                          const TimeSource& time);

}  // namespace armazem
