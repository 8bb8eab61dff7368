// Transactions that move elements between lists and sorted sets, as scripts with undeclared keys do. The first one that
// writes fills the collections. From then on, each element must be in exactly one of them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "core/transaction.h"

namespace armazem::sim {

struct ElementJob {
  enum class Kind : std::uint8_t {
    move,
    rebuild,  // It replaces a collection by a new one with the same elements.
    audit,  // It only reads.
  };
  Kind kind = Kind::audit;
  std::uint64_t seed = 1;  // All its choices follow from this.
};

struct ElementAnswer {
  std::int64_t moves = 0;  // This many have been made so far.
  std::optional<std::string> fault = {};  // An audit has found elements that are lost or doubled.
};

class ElementTransaction final : public Transaction {
 public:
  explicit ElementTransaction(ElementJob job);
  void run(TransactionView& view) override;

  ElementAnswer answer;

 private:
  const ElementJob job_;
};

}  // namespace armazem::sim
