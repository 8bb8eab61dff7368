// The rows that one SQL transaction writes, gathered for the statements that take them as arrays.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "adapters/common/feed_events.h"
#include "adapters/postgres/connection.h"
#include "core/transaction.h"

namespace armazem {

class RowWrites final : public ChangeSink {
 public:
  // `bytes`: of the record's value. `place`: core/sweep.h. Keys come in their order, so that no two writers wait for
  // each other.
  void update(std::string_view key, const Record& record, std::string_view bytes, std::optional<std::uint64_t> place);
  void insert(std::string_view key, const Record& record, std::string_view bytes, std::optional<std::uint64_t> place);
  // An absent key has no row to lock. So a row is inserted and deleted again: that fails if somebody has created the key
  // since it was read, and makes those wait who try it now.
  void hold_absent(std::string_view key);
  void move(std::string_view key, std::optional<std::uint64_t> place);
  void remove(std::string_view key);
  void add_change(std::string_view key, const Record& record, std::string_view bytes) override;
  void add_expiry(std::string_view key, const Version& version, std::uint64_t expired_at_ms) override;
  void add_message(const ChannelMessage& message) override;

  // Returns the lists, sorted sets and streams that were written, because clients may wait for them.
  [[nodiscard]] FeedEvents& awaitable_keys() noexcept { return awaitable_keys_; }
  // Whether other processes should read the change log at once after the commit.
  [[nodiscard]] bool is_urgent() const noexcept { return has_messages_ || !awaitable_keys_.empty(); }

  [[nodiscard]] bool empty() const noexcept {
    return updates_.count + inserts_.count + moves_.count + removals_.count + changes_.count == 0;
  }
  [[nodiscard]] std::size_t updated() const noexcept { return updates_.count; }
  [[nodiscard]] std::size_t inserted() const noexcept { return inserts_.count - held_; }

  // Gathers the statements. Returns how many rows each must change. Any number may be moved: the page of a damaged
  // collection can be missing.
  std::vector<std::optional<std::size_t>> send(PgConnection& connection);
  // Whether the statement at this index of those is the INSERT of records.
  [[nodiscard]] bool inserts_at(std::size_t index) const noexcept {
    return inserts_.count > 0 && index == inserts_index_;
  }

 private:
  // For a statement that reads them by unnest(): one array parameter for each column.
  struct Rows {
    std::vector<PgArray> columns;
    std::size_t count = 0;

    template <class... Cells>
    void add(const Cells&... cells) {
      columns.resize(sizeof...(cells));
      std::size_t column = 0;
      (columns[column++].add(cells), ...);
      ++count;
    }
    void add_record(std::string_view key, const Record& record, std::string_view bytes,
                    std::optional<std::uint64_t> place);
  };

  Rows updates_;
  Rows inserts_;
  Rows moves_;
  Rows removals_;
  Rows changes_;
  std::size_t held_ = 0;
  std::size_t inserts_index_ = 0;
  FeedEvents awaitable_keys_;
  bool has_messages_ = false;
};

}  // namespace armazem
