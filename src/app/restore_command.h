// `armazem restore`: makes a data directory of a backup or an archive, as a new one or in place of the server's.
#pragma once

#include <string>

#include "app/settings.h"
#include "archive/restore.h"

namespace armazem {

struct RestoreRequest {
  std::string from;  // A backup, or an archive, which is then also in the settings. Empty: the archive of the settings.
  std::string to;  // Empty: the data directory of the settings is replaced.
  archive::RestorePoint point;
};

// Returns whether the directory has files of a database, as a backup does. They may be damaged.
[[nodiscard]] bool is_data_directory(const std::string& path);

// invalid_argument: the request does not say what to restore, or where.
[[nodiscard]] Result<void> check_restore(const RestoreRequest& request, const Settings& settings, bool is_data_given);

// Prints its progress and its result. The data directory changes only when the new one is complete. The old one is
// renamed, and never deleted.
[[nodiscard]] Result<void> run_restore(const Settings& settings, const RestoreRequest& request);

}  // namespace armazem
