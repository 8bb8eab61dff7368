// A transaction that deletes the values of its keys, expired ones included. Absent keys get no tombstone.
#pragma once

#include <cstddef>

#include "core/transaction.h"

namespace armazem {

struct Deletion final : Transaction {
  std::size_t live_keys = 0;  // This many had a value that had not expired.

  void run(TransactionView& view) override {
    live_keys = 0;
    for (std::size_t i = 0; i < keys.size(); ++i) {
      live_keys += view.get(i).live ? 1 : 0;
      view.remove_if_stored(i);
    }
    view.commit();
  }
};

}  // namespace armazem
