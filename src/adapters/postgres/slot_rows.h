// Fills the slots of a write step from the database's rows, and turns what the step has changed into rows again.
#pragma once

#include <cstdint>
#include <vector>

#include "adapters/postgres/row_writes.h"
#include "adapters/postgres/wire.h"
#include "core/write_step.h"

namespace armazem {

// These are the answers of a batch's first round trip. They point into its reply.
struct DeclaredRows {
  const PgResult* rows = nullptr;
  const PgResult* all_keys = nullptr;  // It is only asked for if locked rows are skipped.
  const PgResult* values = nullptr;
  std::vector<std::size_t> withheld;  // These slots are loaded as locked.

  [[nodiscard]] Result<void> load_into(WriteStep& step) const;
};

// Returns the slots whose values the step needs, in the order in which `DeclaredRows::values` numbers them.
[[nodiscard]] std::vector<Slot*> slots_with_values(const WriteStep& step);

void gather_rows(WriteStep& step, std::uint64_t now_ms, RowWrites& writes);

}  // namespace armazem
