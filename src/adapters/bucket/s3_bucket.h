// A bucket in storage that speaks the protocol of S3.
#pragma once

#include <memory>

#include "adapters/bucket/s3_options.h"
#include "ports/bucket.h"

namespace armazem {

// It connects at its first call.
[[nodiscard]] std::unique_ptr<Bucket> make_s3_bucket(S3Options options);

}  // namespace armazem
