// What `armazem doctor` says about the archive.
#pragma once

#include "adapters/common/findings.h"
#include "app/settings.h"
#include "core/time.h"

namespace armazem {

// Says whether the data directory has writes that its archive lacks. It does not touch the archive.
[[nodiscard]] Findings examine_outbox(const Settings& settings, const TimeSource& time);

// It is quick, unless the archive hangs.
[[nodiscard]] Findings examine_archive_place(const Settings& settings);

// It reads all that the newest state needs, however long that takes. Then it reads older objects for `time_for_older`.
[[nodiscard]] Findings examine_archive(const Settings& settings, const TimeSource& time,
                                       std::chrono::milliseconds time_for_older);

}  // namespace armazem
