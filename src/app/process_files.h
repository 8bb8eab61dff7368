// The files by which other programs follow `armazem redis-server`: its `logfile` and its `pidfile`.
#pragma once

#include <filesystem>

#include "core/result.h"

namespace armazem {

// Appends standard error to this file from now on, unless the path is empty or names the present one. So a further call
// follows a rotation.
[[nodiscard]] Result<void> log_to_file(const std::filesystem::path& path);

// The file has the id of this process while the object lives. As in Redis, a failure is only logged.
class [[nodiscard]] PidFile {
 public:
  // With an empty path, it does nothing.
  explicit PidFile(std::filesystem::path path);
  PidFile(const PidFile&) = delete;
  PidFile& operator=(const PidFile&) = delete;
  ~PidFile();

 private:
  std::filesystem::path path_;  // It is empty if nothing was written.
};

}  // namespace armazem
