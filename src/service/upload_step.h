// One transaction of an upload, which stores a collection of any size.
//
// The members gather in a collection under an internal key, and the last step moves that to its key. So nobody sees half
// of it. A second internal record has the position of the next step, which makes repetitions harmless. Both expire if
// the client gives up, and the sweep then removes the pages.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/collection.h"
#include "core/transaction.h"
#include "service/store_operation.h"

namespace armazem {

class UploadStep final : public Transaction {
 public:
  // Steps begin with position 0, and each names the position of the next one, which is higher.
  struct Piece {
    std::int64_t position = 0;
    std::int64_t next_position = 0;
    Shape shape = Shape::string;
    Collection members;
    std::shared_ptr<const std::string> bytes;  // The members point into these.
  };

  // `completion` is set in the last step. It has the condition and the expiry of the write, and the version of a restore.
  // If the key stays as it is because of its version, the result is `replaced` and has that version.
  UploadStep(const Key& key, std::string_view upload_id, Piece piece, std::optional<StoreOperation> completion);

  void run(TransactionView& view) override;

  enum class Answer : std::uint8_t {
    added,  // This step has been applied, now or earlier.
    decided,  // It was the last step. See `result`.
    // After these, nothing was changed.
    partly_added,  // An earlier attempt had shorter steps. `result.number` is the position at which to continue.
    out_of_order,  // An earlier step is missing or has expired, or the upload has another shape or is complete.
    // A member of a stream may also have come before its group or its consumer.
    writes_too_much,
  };
  Answer answer = Answer::added;
  OperationResult result;

 private:
  [[nodiscard]] std::optional<Answer> recall(const TransactionView& view);
  void complete(TransactionView& view, const StoreOperation& completion);
  [[nodiscard]] bool may_complete(const TransactionView& view, const StoreOperation& completion);

  const Piece piece_;
  const std::optional<StoreOperation> completion_;
};

}  // namespace armazem
