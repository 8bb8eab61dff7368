// Makes a data directory of an archive, for `armazem restore` and for `serve --restore-if-empty`.
#pragma once

#include <string>

#include "app/settings.h"
#include "archive/restore.h"

namespace armazem {

// It only reads the archive, and prints its progress. Returns which state it has restored, for the user.
[[nodiscard]] Result<std::string> restore_archive(const Settings& settings, const std::string& to,
                                                  const archive::RestorePoint& point);

// Fills the unused data directory, and makes it the archive's owner. An owner that still runs causes `archive::refusal`.
[[nodiscard]] Result<void> restore_and_take_over(const Settings& settings, const TimeSource& time);

}  // namespace armazem
