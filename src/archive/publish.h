// Adds one object to an archive. Only one server can create each number, so the loser knows that it was replaced.
#pragma once

#include <cstdint>

#include "archive/object.h"
#include "ports/bucket.h"

namespace armazem::archive {

// The error of a server that must stop, because the archive continues without it.
[[nodiscard]] inline bool means_replaced(const Error& error) noexcept { return error.code == ErrorCode::precondition; }
[[nodiscard]] std::unexpected<Error> replaced_at(std::uint64_t number);

// It may be repeated after any failure. Only a whole object proves a rival, so it replaces a torn one.
[[nodiscard]] Result<void> publish(Bucket& bucket, const SealedObject& object);

// Finds out whether the storage ignores what the archive relies on. The object must have been published.
[[nodiscard]] Result<void> probe(Bucket& bucket, const SealedObject& object);

}  // namespace armazem::archive
