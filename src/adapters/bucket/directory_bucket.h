// A bucket in a directory, also on NFS. Each object is a file.
#pragma once

#include <memory>
#include <string>

#include "ports/bucket.h"

namespace armazem {

// It never creates the directory, and every call fails while that is missing. So a disk that is not mounted does not
// look like an empty archive.
[[nodiscard]] std::unique_ptr<Bucket> make_directory_bucket(std::string path);
// The same, but it first creates the directory durably, unless that exists.
[[nodiscard]] Result<std::unique_ptr<Bucket>> create_directory_bucket(const std::string& path);

}  // namespace armazem
