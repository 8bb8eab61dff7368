// The rows that transactions ask for while they run, within one SQL transaction.
//
// It answers from what it has fetched, and notes the rest. `fetch` gets all of that in one round trip. For a write, it
// locks the keys without waiting. Pages need no lock: their head was locked by an earlier statement.
//
// Thread rule: one thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "adapters/postgres/connection.h"
#include "core/slot.h"

namespace armazem {

// Returns nullopt unless the slot has a paged collection.
[[nodiscard]] std::optional<Head> head_in(const Slot& slot);

class FetchedRows final : public RecordSource {
 public:
  enum class Use : std::uint8_t { read, write };

  // `bytes_max` is what one transaction may load.
  FetchedRows(Use use, std::size_t bytes_max) noexcept : use_(use), bytes_max_(bytes_max) {}

  void load_record(Slot& slot) override;
  void load_page(PageSlot& page) override;
  std::optional<KeyListing> list_keys(const KeyQuery& query) override;
  [[nodiscard]] std::optional<std::uint64_t> clock_us() const noexcept override { return pass_us; }

  std::uint64_t pass_us = 0;  // It is the database's time that the passes get.
  [[nodiscard]] std::uint64_t pass_ms() const noexcept { return pass_us / 1000; }

  struct Round {
    std::optional<PgFailure> failure = {};
    std::uint64_t now_us = 0;  // It is the database's time after the rows were read.
    bool met_lock = false;  // Somebody else holds a key. It is loaded as `locked`.
    bool took_lock = false;  // It has locked a further row.
    bool met_change = false;  // A value was written or has expired between `pass_us` and `now_us`.
  };
  // Also sends what the connection has gathered.
  Task<Round> fetch(PgConnection& connection, Deadline deadline);
  // These are the halves of a fetch that shares the round trip of a batch's declared keys. The first gathers its
  // statements, and returns their number. The second takes their results. It leaves out the rows that others hold.
  [[nodiscard]] std::size_t ask_ahead(PgConnection& connection) const;
  void take_ahead(std::span<const PgResult> results);
  // Forgets the pages that none of these heads covers with its lock.
  void keep_pages_of(std::span<const Slot> declared);
  void want(Key key) { wanted_keys_.push_back(std::move(key)); }
  void want(const PageName& page) { wanted_pages_.push_back(page.key()); }
  void forget_misses() noexcept;
  // This is for a new SQL transaction.
  void clear() noexcept;

  // Returns whether it holds more than one transaction can need.
  [[nodiscard]] bool is_full() const noexcept { return bytes_ > bytes_max_; }
  // Returns whether the passes ask for ever new keys and pages.
  [[nodiscard]] bool is_overfull() const noexcept;
  // Returns the keys whose values are expired for the passes, and that the sweep has not released yet.
  [[nodiscard]] std::vector<const Key*> expired_keys() const;
  void move_opened_keys_to(std::vector<Key>& keys);

  std::vector<Key> passed_keys;  // The listings of a write have left out these, because they are deleted or expired.

 private:
  struct Row {
    Slot::State state = Slot::State::loaded;
    std::optional<Record> record = {};
    bool is_expiry_announced = false;
  };

  void ask_for_rows(PgConnection& connection, std::size_t bytes_max) const;
  [[nodiscard]] std::size_t round_bytes_max() const noexcept;
  [[nodiscard]] static bool has_changed(const Record& record, std::uint64_t since_ms, std::uint64_t now_ms) noexcept;
  void take_rows(const PgResult& rows, const PgResult* locked, Round& round);
  void keep(std::size_t wanted, Row row);
  Task<void> fetch_listings(PgConnection& connection, KeyQuery query, Deadline deadline, Round& round);

  const Use use_;
  const std::size_t bytes_max_;
  std::map<Key, Row> records_;
  std::unordered_map<std::string, Row> pages_;
  std::map<std::pair<std::string, std::string>, KeyListing> listings_;  // by prefix and position
  std::size_t bytes_ = 0;
  bool has_stalled_ = false;

  std::vector<Key> wanted_keys_;
  std::vector<Key> wanted_pages_;
  std::optional<KeyQuery> wanted_listing_;
};

}  // namespace armazem
