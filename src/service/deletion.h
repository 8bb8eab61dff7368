// A transaction that deletes the values of its keys, expired ones included. Absent keys get no tombstone.
#pragma once

#include <cstddef>

#include "core/transaction.h"

namespace armazem {

struct Deletion final : Transaction {
  void run(TransactionView& view) override {
    for (std::size_t i = 0; i < keys.size(); ++i) view.remove_if_stored(i);
    view.commit();
  }
};

}  // namespace armazem
