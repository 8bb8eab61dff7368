// What a transaction tells a store whose data is at its limit (ports/key_ledger.h). It does so by deriving from this.
#pragma once

namespace armazem {

struct LimitClaim {
  // Its writes begin by taking something out, as those of a worker do. It may then add up to the whole limit.
  // Each pass sets it.
  bool drains = false;
};

}  // namespace armazem
