#include "adapters/postgres/collections_check.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <optional>
#include <string>

#include "adapters/common/tree_findings.h"
#include "core/text.h"

namespace armazem {
namespace {

// Each of the two questions goes before and behind a condition on the key. Its first column is the key.
struct TreeQuestion {
  const char* before;
  const char* behind;
};

// The heads among the next rows, and the last of these rows. 3 is ValueForm::paged.
constexpr TreeQuestion ask_heads{
    "WITH looked AS (SELECT key, form, content_type, CASE WHEN form = 3 THEN value END AS head FROM armazem_records "
    "WHERE ",
    " ORDER BY key LIMIT 10000) SELECT encode(key, 'hex'), form = 3, encode(content_type, 'hex'), encode(head, 'hex') "
    "FROM looked WHERE form = 3 OR key = (SELECT key FROM looked ORDER BY key DESC LIMIT 1) ORDER BY key"};
static_assert(static_cast<int>(ValueForm::paged) == 3);

// The next pages, up to the one that reaches 4 MiB.
constexpr TreeQuestion ask_pages{
    "SELECT encode(key, 'hex'), purge_at_ms IS NOT NULL, encode(value, 'hex') FROM (SELECT *, "
    "sum(octet_length(value)) OVER (ORDER BY key) - octet_length(value) AS bytes_before "
    "FROM (SELECT key, value, purge_at_ms FROM armazem_records WHERE ",
    " ORDER BY key LIMIT 2000) AS looked) AS summed WHERE bytes_before < 4194304 ORDER BY key"};

std::string bytes_in_sql(std::string_view bytes) {
  std::string text = "decode('";
  append_hex(text, bytes);
  return text + "', 'hex')";
}

std::string bytes_of_hex(std::string_view hex) {
  std::string bytes(hex.size() / 2, '\0');
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    bytes[i] = static_cast<char>(hex_value(hex[2 * i]) * 16 + hex_value(hex[2 * i + 1]));
  }
  return bytes;
}

// Feeds a TreeCheck inside a transaction of the probe.
class TreeRows {
 public:
  TreeRows(PgProbe& probe, const TimeSource& time, Deadline deadline) noexcept
      : probe_(probe), time_(time), deadline_(deadline) {}

  // Returns nullopt if the time runs out.
  Result<std::optional<TreeReport>> check() {
    std::string after_pages(page_key_prefix);
    ++after_pages.back();
    Result<void> done = scan(ask_heads, "", page_key_prefix, &TreeRows::take_head);
    if (done) done = scan(ask_heads, after_pages, "\xFF\xFF", &TreeRows::take_head);
    if (done) done = scan(ask_pages, std::string(page_key_prefix), after_pages, &TreeRows::take_page);
    if (!done) return fail(done.error());
    return is_late_ ? std::nullopt : std::optional(check_.finish());
  }

 private:
  using Take = void (TreeRows::*)(std::string_view key, const PgProbe::Row& row);

  Result<void> scan(const TreeQuestion& question, std::string after, std::string_view end, Take take) {
    while (!is_late_) {
      const std::string range = "key > " + bytes_in_sql(after) + " AND key < " + bytes_in_sql(end);
      const Result<std::vector<PgProbe::Row>> rows = probe_.rows(question.before + range + question.behind, 4);
      if (!rows) return fail(rows.error());
      if (rows->empty()) break;
      for (const PgProbe::Row& row : *rows) {
        after = bytes_of_hex(row[0]);
        std::invoke(take, this, after, row);
      }
      is_late_ = deadline_.expired(time_.now());
    }
    return {};
  }

  void take_head(std::string_view key, const PgProbe::Row& row) {
    if (row[1] == "t") check_.add_head(key, bytes_of_hex(row[2]), bytes_of_hex(row[3]));
  }
  void take_page(std::string_view key, const PgProbe::Row& row) {
    if (row[1] == "t") check_.add_place(key);
    check_.add_page(key, bytes_of_hex(row[2]));
  }

  PgProbe& probe_;
  const TimeSource& time_;
  const Deadline deadline_;
  TreeCheck check_;
  bool is_late_ = false;
};

}  // namespace

Result<void> check_collections(PgProbe& probe, const TimeSource& time, std::chrono::milliseconds timeout,
                               Findings& findings) {
  // The server stops waiting for a lock before the probe gives up, so that no session is left behind.
  const auto lock_ms = std::clamp<std::int64_t>(timeout.count() / 2, 1, std::numeric_limits<std::int32_t>::max());
  const auto begun = probe.rows(
      "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL enable_seqscan = off; "
      "SET LOCAL enable_bitmapscan = off; SET LOCAL jit = off; SET LOCAL lock_timeout = " +
          std::to_string(lock_ms),
      0);
  if (!begun) return fail(begun.error());
  const Deadline deadline = Deadline::after(time.now(), timeouts_for_collections * timeout);
  const Result<std::optional<TreeReport>> report = TreeRows(probe, time, deadline).check();
  const auto ended = probe.rows("ROLLBACK", 0);
  if (!report || !ended) return fail(report ? ended.error() : report.error());
  add_tree_findings(*report, findings);
  return {};
}

}  // namespace armazem
