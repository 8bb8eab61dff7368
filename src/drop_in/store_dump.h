// Reads one moment of a store as the bytes of a dump.
#pragma once

#include <functional>
#include <string_view>

#include "ports/store.h"
#include "redis_files/packed_items.h"

namespace armazem::drop_in {

// It gets about a MiB at a time. An error ends the dump.
using WriteBytes = std::function<Result<void>(std::string_view bytes)>;

Task<Result<void>> dump_store(StoreMoment& moment, redis_files::ItemSizes sizes, const WriteBytes& write);

}  // namespace armazem::drop_in
