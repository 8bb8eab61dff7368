// What a store with a full disk and the sender of a transaction tell each other about jobs (docs/adr/0047). A library
// moves a job in two transactions: one takes it out of the store, and a later one puts it or its successor back.
//
// A store without a reserve ignores all of this.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/transaction.h"

namespace armazem {

enum class PutsBack : std::uint8_t { no, perhaps, yes };

enum class Taken : std::uint8_t {
  nothing,
  within_store,  // A job has left its queue, but the same transaction has stored it elsewhere or has ended it.
  out_of_store,
};

struct Taking {
  Taken taken = Taken::nothing;  // The transaction guesses it, and a store that uses its reserve corrects it.
  bool is_certain = false;  // It is no guess, whatever the other commands of the pipeline have done.
  std::size_t bytes = 0;  // The jobs have about this size. It is 0 if the transaction cannot have taken any.
  bool is_in_answer = false;  // Otherwise the client has named the job, as it also does to delete one.

  [[nodiscard]] bool hands_out() const noexcept { return is_in_answer && taken == Taken::out_of_store; }
};

class JobTransaction : public Transaction {
 public:
  PutsBack puts_back = PutsBack::no;
  Taking taking;  // Each pass sets it.
};

}  // namespace armazem
