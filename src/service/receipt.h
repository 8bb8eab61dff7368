// The answer of a transaction, as it is kept in the store for a repetition of its request (docs/internals/formats.md).
//
// A key's history cannot do that: a busy counter fills it within milliseconds, and it has neither sums nor reads.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "service/store_operation.h"

namespace armazem {

// Values of reads are kept up to limits::receipt_value_bytes_max in total. The others become `forgotten`.
[[nodiscard]] std::string encode_receipt(std::span<const OperationResult> results);
// nullopt: these bytes are not a receipt.
[[nodiscard]] std::optional<std::vector<OperationResult>> decode_receipt(std::string_view bytes);

}  // namespace armazem
