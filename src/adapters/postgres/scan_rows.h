// The parameters and the result of sql::scan_rows and sql::scan_keys.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "adapters/postgres/statements.h"
#include "adapters/postgres/wire.h"
#include "ports/store.h"

namespace armazem {

// Returns a few more than the page may have, so that a few deletes do not make it short.
[[nodiscard]] std::size_t rows_to_scan(const ScanRequest& request) noexcept;
[[nodiscard]] const PgStatement& scan_statement(const ScanRequest& request) noexcept;
[[nodiscard]] std::vector<std::string> scan_parameters(const ScanRequest& request, KeyRange range,
                                                       std::size_t rows_max);
[[nodiscard]] Result<ScanPage> decode_scan_page(const PgResult& rows, const ScanRequest& request, std::size_t rows_max);

}  // namespace armazem
