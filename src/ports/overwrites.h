// A shortcut for a transaction that only replaces small values, whatever their keys hold. A store that need not read these
// keys can write them without slots or copies. It does so after all other transactions of the batch, or not at all.
#pragma once

#include <string_view>
#include <vector>

#include "core/mutation.h"
#include "core/transaction.h"

namespace armazem {

// It has the effect of an anonymous replacement without an expiry.
struct Overwrite {
  std::string_view key;  // It is Key::is_plain.
  std::string_view bytes;
  std::string_view content_type;
  ValueForm form = ValueForm::bytes;
};

// It declares no key while it has overwrites.
class OverwritingTransaction : public Transaction {
 public:
  // The store calls it when it has staged all of them. Otherwise the caller must submit them in the ordinary way.
  virtual void note_overwritten() = 0;

  std::vector<Overwrite> overwrites;
  bool wants_overwrites = false;  // Each call of `run` decides this.
};

}  // namespace armazem
