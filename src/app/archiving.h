// The archive as the commands `serve` and `restore` use it (docs/operate/archive.md).
#pragma once

#include <memory>
#include <string>

#include "app/settings.h"
#include "archive/archiver.h"
#include "archive/restore.h"

namespace armazem {

// Call it before the embedded store is opened. A data directory that does not continue a chain needs an empty archive,
// or must be empty itself and is then restored.
[[nodiscard]] Result<void> prepare_for_archive(const Settings& settings, const TimeSource& time);

// Call it before the store takes a write. The result is null without --archive. If another server continues the
// archive, now or later, the process ends with `exit_usage`, after which systemd does not start it again.
[[nodiscard]] Result<std::unique_ptr<archive::Archiver>> start_archiver(const Settings& settings, ArchiveSource& source,
                                                                        const TimeSource& time);

// It is `armazem restore`, and prints its progress and its result.
[[nodiscard]] Result<void> restore_data(const Settings& settings, const std::string& to,
                                        const archive::RestorePoint& point);

}  // namespace armazem
