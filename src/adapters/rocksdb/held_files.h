// The files of a data directory at one moment, held open so that a server can no longer take them away
// (docs/design/backups.md).
//
// A table or a log is deleted only after the manifest says that a start no longer needs it. So if
// the manifest stays the same while the files are opened, they are all that a start would find after a crash.
#pragma once

#include <rocksdb/file_system.h>

#include <memory>
#include <string>

#include "core/result.h"

namespace armazem::rocks {

// A file system for reading, in which `directory` has these files under their own names. The manifest ends where it
// ended at that moment. The newest log may still grow, so it has at least the writes that were acknowledged before
// the call. No content is checked. Fails when a file cannot be opened, and as unavailable when the manifest changed
// during each try.
[[nodiscard]] Result<std::shared_ptr<rocksdb::FileSystem>> hold_files(const std::string& directory);

}  // namespace armazem::rocks
