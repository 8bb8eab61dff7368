#include "adapters/postgres/scan_rows.h"

#include <algorithm>
#include <utility>

#include "adapters/common/store_rules.h"

namespace armazem {

std::size_t rows_to_scan(const ScanRequest& request) noexcept {
  constexpr std::size_t extra_rows = 100;
  return request.limit + extra_rows;
}

const PgStatement& scan_statement(const ScanRequest& request) noexcept {
  return request.keys_only ? sql::scan_keys : sql::scan_rows;
}

std::vector<std::string> scan_parameters(const ScanRequest& request, KeyRange range, std::size_t rows_max) {
  std::vector<std::string> parameters{std::move(range.first), std::move(range.end), pg_bigint(rows_max),
                                      pg_bigint(request.now_ms)};
  if (request.keys_only) return parameters;
  parameters.push_back(pg_bigint(request.limit));
  parameters.push_back(pg_bigint(std::max<std::size_t>(request.bytes_max, 1)));
  return parameters;
}

Result<ScanPage> decode_scan_page(const PgResult& rows, const ScanRequest& request, std::size_t rows_max) {
  enum ScanColumn : std::uint8_t { is_live = RecordColumn::others, rows_seen, value_bytes };
  ScanPage page;
  page.entries.reserve(std::min(static_cast<std::size_t>(rows.rows()), request.limit));
  std::size_t key_bytes = 0;
  for (int row = 0; row < rows.rows(); ++row) {
    if (page.entries.size() == request.limit || key_bytes >= std::max<std::size_t>(request.bytes_max, 1)) return page;
    Result<Key> name = listed_key(std::string(rows.bytes(row, RecordColumn::key)));
    if (!name) return fail(ErrorCode::data_damaged, "stored row: wrong key");
    page.next_after = name->text();
    if (!rows.boolean(row, ScanColumn::is_live)) {
      page.passed.push_back(std::move(*name));
      continue;
    }
    Result<Record> record = decode_record(rows, row);
    if (!record) return fail(std::move(record.error()));
    key_bytes += name->text().size();
    page.entries.push_back({std::move(*name), std::move(*record), rows.integer(row, ScanColumn::value_bytes)});
  }
  const auto taken = static_cast<std::size_t>(rows.rows());
  const bool page_was_cut = taken > 0 && taken < rows.integer(0, ScanColumn::rows_seen);
  if (!page_was_cut && taken < rows_max) page.next_after.reset();  // the end of the range
  return page;
}

}  // namespace armazem
