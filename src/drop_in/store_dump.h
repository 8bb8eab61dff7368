// Reads one moment of a store as the bytes of a dump.
#pragma once

#include <functional>
#include <string_view>

#include "ports/store.h"
#include "redis_files/packed_items.h"

namespace armazem::drop_in {

inline constexpr std::size_t dump_step_bytes = std::size_t{1} << 20;

// It gets at least `dump_step_bytes` at a time, except at the end. An error ends the dump.
using WriteBytes = std::function<Result<void>(std::string_view bytes)>;

Task<Result<void>> dump_store(StoreMoment& moment, redis_files::ItemSizes sizes, const WriteBytes& write);

}  // namespace armazem::drop_in
