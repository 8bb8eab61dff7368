// Operations of a batch as one transaction: an atomic batch, or the edits of one key.
//
// A request with an Idempotency-Key leaves a receipt, which answers its repetitions. When that has expired, the
// histories of its keys still recognise it, as they do any write, but they know less of its answer.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/transaction.h"
#include "service/store_operation.h"

namespace armazem {

// A digest of the request. Empty if `idempotency_key` is.
[[nodiscard]] std::string receipt_name(std::string_view idempotency_key, std::span<const StoreOperation> operations);

class OperationList final : public Transaction {
 public:
  enum class Mode : std::uint8_t {
    atomic,  // all or none, under one version for each key
    one_by_one,  // each succeeds or fails alone, and has its own version
  };

  // No restores. `receipt`: of `receipt_name`.
  OperationList(std::vector<StoreOperation> operations, Mode mode, OpId op_id, std::string_view receipt);

  void run(TransactionView& view) override;

  [[nodiscard]] const std::vector<StoreOperation>& operations() const noexcept { return operations_; }
  [[nodiscard]] bool only_reads() const noexcept;

  // The bytes of values that the answer may hold. If it needs more, nothing is done.
  std::size_t answer_bytes_max = 0;
  // A get assembles a paged collection up to this size.
  std::size_t collection_bytes_max = limits::value_bytes_default;

  struct Answer {
    enum class Kind : std::uint8_t {
      done,
      repeated,  // it had been done before
      // Nothing was changed:
      failed,  // atomic only: the last result says why
      needs_room,  // for `value_bytes` of its reads
      writes_too_much,
      assembles_too_much,
    };
    Kind kind = Kind::done;
    std::vector<OperationResult> results = {};
    std::size_t value_bytes = 0;
  };
  Answer answer;

 private:
  [[nodiscard]] bool recall_receipt(const TransactionView& view);
  [[nodiscard]] bool recall_history(const TransactionView& view);
  [[nodiscard]] OperationResult perform(TransactionView& view, std::size_t index);
  [[nodiscard]] OperationResult perform_get(TransactionView& view, std::size_t index);
  void leave_receipt(TransactionView& view) const;

  const std::vector<StoreOperation> operations_;  // operation i has key i; the receipt's key comes last
  const Mode mode_;
  const bool has_receipt_;
};

}  // namespace armazem
