// Transactions: declared keys, and a function that the store runs on their records inside its write step. The function
// can open further keys, and the pages of collections (docs/design/collections.md).
//
// So a transaction needs no retry loop, and shares the sync of its batch. Transactions are strictly serializable among
// themselves and with every applied write (docs/design/writes.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/client_tag.h"
#include "core/commit_ticket.h"
#include "core/key.h"
#include "core/key_range.h"
#include "core/memory_meter.h"
#include "core/message.h"
#include "core/record.h"
#include "core/reserve_claim.h"
#include "core/slot.h"

namespace armazem {

struct DeclaredKey {
  Key key;
  bool with_value = true;  // false: the function neither looks at the value's bytes nor keeps them
  // The function does the same whatever the key holds, and writes it only by an anonymous replacement without an expiry.
  // So a store may show it no record.
  bool is_overwritten = false;
  // The function reads only a part of the value, and meters that itself. So a store may lend it (Snapshot::loans).
  bool reads_part = false;
};

class TransactionView;
class Workspace;

// Thread rule: one thread at a time. From its submission until its answer, it belongs to the store.
class Transaction {
 public:
  Transaction() = default;
  Transaction(const Transaction&) = delete;
  Transaction& operator=(const Transaction&) = delete;
  virtual ~Transaction() = default;

  // Pure: it has no effects but those on `view` and on the answer that it keeps in itself. After a certain rollback or
  // a void pass it is called again, and must then begin that answer anew. It must not wait.
  virtual void run(TransactionView& view) = 0;

  // Returns false if `keys` does not tell what it is about, as with a flush. Then it keeps its order with all others.
  [[nodiscard]] virtual bool names_its_keys() const noexcept { return !keys.empty(); }
  // It is asked after the decision. If it returns true, the caller may be resumed before the sync, with `ticket`.
  [[nodiscard]] virtual bool takes_ticket() const noexcept { return false; }

  // Bytes that count against batch limits.
  [[nodiscard]] std::size_t size_bytes() const noexcept;

  std::vector<DeclaredKey> keys;  // may repeat
  std::size_t argument_bytes = 0;  // of values that it brings along
  std::optional<OpId> op;  // nullopt: its writes are anonymous (core/stamps.h)
  Tick not_before;  // for its versions: the clock of its server, so that they are newer than that server's earlier ones
  Tick newest;  // No version that it has committed is higher.
  ClientTag client = ClientTag::none;  // It is charged with the store's time.
  // It may load and write `large_bytes_max`, and may run for long. So it has its own batch, away from the I/O loops.
  bool is_large = false;
  std::size_t large_bytes_max = limits::large_transaction_bytes_max;
  MemoryMeter* memory = nullptr;  // If it is set, it must live as long as the transaction.
  // The SQL store sets this if it postpones the transaction for its many passes. Only the first of a batch gets more.
  bool goes_first = false;
  bool goes_last = false;  // It wants to see what the others of its batch write.
  bool is_pipelined = false;  // Its client seems to send more without waiting for the answer.
  bool is_sent_ahead = false;  // It arrived while its client waited for an earlier answer.
  bool may_pop = false;  // Its answer may be the only copy of what it removes.
  ReserveClaim reserve;
  CommitTicket ticket;
  std::uint64_t seed = 0;  // All its passes draw the same random numbers from this. If it is 0, the first draw sets it.
};

// What became of a transaction in a batch. Unless it is `done`, it has had no effect.
enum class Ending : std::uint8_t {
  done,
  postponed,  // earlier transactions of the batch used up its memory or its time: send it again
  reads_too_much,  // its values or pages do not fit even alone
  refused,  // these three as in Verdict
  damaged,
  locked,
};

// Takes what a step adds to the change log (ports/changes.h) and to the feed (ports/feed.h), in order.
class ChangeSink {
 public:
  virtual ~ChangeSink() = default;
  // `bytes`: of the record's value.
  virtual void add_change(std::string_view key, const Record& record, std::string_view bytes) = 0;
  virtual void add_expiry(std::string_view key, const Version& version, std::uint64_t expired_at_ms) = 0;
  virtual void add_message(const ChannelMessage& message) = 0;
};

// What a transaction sees and does. Keys are named by their index in Transaction::keys, or by what `open` returns. It
// reads its own writes; they take effect with `commit`, and those that it leaves uncommitted are dropped.
//
// Opening a key or a page can meet an obstacle (core/workspace.h). Then nothing can be committed until `roll_back`. An
// obstacle that is left at the end becomes the transaction's Ending, unless it has committed something before.
class TransactionView {
 public:
  // Points into the view, until the next write of this key.
  struct Entry {
    bool live = false;  // otherwise the rest is empty
    std::string_view bytes;
    std::string_view content_type;
    ValueForm form = ValueForm::bytes;
    std::optional<std::uint64_t> expires_at_ms;
    Version version;  // nil while the key has an uncommitted write

    [[nodiscard]] Value value() const { return {std::string(bytes), std::string(content_type), form}; }
  };
  // An edit is made from the value that was there. A write that waits in the queue is applied after it, whereas it
  // yields to a replacement.
  enum class Write : std::uint8_t { edit, replacement };

  // `changes` null: nothing may be committed.
  TransactionView(Workspace& workspace, std::uint64_t now_ms, ChangeSink* changes,
                  std::size_t page_bytes = limits::page_bytes_default) noexcept
      : workspace_(workspace), now_ms_(now_ms), changes_(changes), page_bytes_(page_bytes) {}

  // `slots[i]` is of `transaction.keys[i]`. It may write `bytes_max`, and load as much besides these slots.
  Ending run(Transaction& transaction, std::span<Slot* const> slots, std::size_t bytes_max);
  // Returns the bytes that the last transaction has loaded or written, whichever is more.
  [[nodiscard]] std::size_t used_bytes() const noexcept;
  // Call it after the last transaction. Lists, sorted sets and heads get one entry in the change log for all commits.
  void log_collections();

  // The store's time, in Unix milliseconds.
  [[nodiscard]] std::uint64_t now_ms() const noexcept { return now_ms_; }
  // Returns the next microsecond of a shared store's clock. The versions that follow are not older.
  [[nodiscard]] std::uint64_t next_microsecond() noexcept;
  // Returns the index of any key, which is loaded with its value.
  [[nodiscard]] std::size_t open(Key key);
  // The same for a text that is Key::is_plain. It is copied only if the key is new to the batch.
  [[nodiscard]] std::size_t open_plain(std::string_view key);
  // Ends all indexes that `open` has returned, so that a long transaction need not keep every key that it has passed.
  void close_opened();
  [[nodiscard]] Entry get(std::size_t key) const noexcept { return entry_of(slot_at(key)); }
  [[nodiscard]] const Key& key_at(std::size_t key) const noexcept { return *slot_at(key).key; }
  // Returns the next page of live keys, with the writes of this batch. The range is not locked.
  [[nodiscard]] KeyListing list_keys(std::string prefix, std::string after);
  // As committed, also if it is deleted or expired; not for its value. Null: there is none.
  [[nodiscard]] const Record* record(std::size_t key) const noexcept;
  [[nodiscard]] bool is_uncommitted(std::size_t key) const noexcept { return slot_at(key).staged != 0; }
  [[nodiscard]] bool has_uncommitted_keys() const noexcept { return staged_count_ != 0; }
  [[nodiscard]] bool is_same_key(std::size_t a, std::size_t b) const noexcept {
    return *slot_at(a).key == *slot_at(b).key;
  }

  [[nodiscard]] Workspace& workspace() const noexcept { return workspace_; }
  [[nodiscard]] std::size_t page_bytes() const noexcept { return page_bytes_; }
  [[nodiscard]] std::uint64_t random();
  [[nodiscard]] CollectionId new_collection_id();

  // These drop the pages of a collection whose head they replace. A head must never be put under a second key.
  void put(std::size_t key, Value value, std::optional<std::uint64_t> expires_at_ms, Write write);
  // An edit of a live key that was declared with its value, opened, or put since the last commit.
  void set_expiry(std::size_t key, std::optional<std::uint64_t> expires_at_ms);
  // Edits such a key, whose value is not paged. It costs only the part, and the zeros that fill a gap before it.
  // The type and the expiry stay. `part` must not point into the value.
  void overwrite(std::size_t key, std::size_t offset, std::string_view part);
  void remove(std::size_t key, Write write = Write::replacement);
  // An absent key gets no tombstone. An expired value does: a clock that is ahead may only hide it for a while.
  void remove_if_stored(std::size_t key);
  // Removes all keys of the range without reading them. It needs Workspace::removes_ranges.
  void remove_range(const KeyRange& range);
  // Replaces `to` by the value and the expiry of another key, which is live, and removes that. Pages stay as they are.
  void move(std::size_t from, std::size_t to);
  // Gives the uncommitted value of a key this expiry and an old version, which `apply` must have accepted as a restore.
  void restore_as(std::size_t key, const Version& version, std::optional<std::uint64_t> expires_at_ms);
  // Stages a message like a write: the feed delivers it after the commit, and `roll_back` drops it. Its bytes count as
  // written. Only a transaction in the write step may commit one.
  void publish(const ChannelMessage& message);

  // Whether the transaction has written more than it may. Then it must not commit.
  [[nodiscard]] bool writes_too_much() const noexcept;
  [[nodiscard]] std::size_t bytes_max() const noexcept { return bytes_max_; }
  // Gives each key that was written one new version and one entry in the change log. A transaction may commit several
  // times; others see all of it at once.
  void commit();
  void roll_back();

 private:
  // What `overwrite` has found in a slot's own value.
  struct Overwritten {
    std::size_t value_bytes = 0;
    std::size_t offset = 0;
    std::string part;
  };
  struct Staged {
    Slot* slot = nullptr;
    bool removes = false;
    bool replaces = false;
    std::optional<Value> value;  // nullopt: it stays
    std::optional<std::uint64_t> expires_at_ms;
    std::optional<Version> restored;
    std::size_t bytes = 0;  // that it adds to what the store has to write
    std::vector<Overwritten> journal;  // The oldest is first.
    std::size_t journal_bytes = 0;
  };
  [[nodiscard]] Slot& slot_at(std::size_t key) const noexcept {
    return key < slots_.size() ? *slots_[key] : *opened_[key - slots_.size()];
  }
  [[nodiscard]] Staged* staged_of(const Slot& slot) const noexcept {
    return slot.staged != 0 ? staged_[slot.staged - 1].get() : nullptr;
  }
  [[nodiscard]] Entry entry_of(const Slot& slot) const noexcept;
  using SlotsByKey = std::map<std::string_view, Slot*>;
  [[nodiscard]] const SlotsByKey& written_slots();
  void drop_replaced_pages(const Slot& slot, const Value& next);
  Staged& stage(std::size_t key, Write write, std::size_t bytes);
  void load_declared();
  void count_staged() noexcept;
  void stage_removal(std::size_t key, Write write);
  void commit(Staged& staged);
  static void undo_overwrites(const Staged& staged);
  void commit_messages();
  void clear_staged() noexcept;

  Workspace& workspace_;
  const std::uint64_t now_ms_;
  Tick seen_time_;
  ChangeSink* const changes_;
  const std::size_t page_bytes_;
  std::size_t bytes_max_ = 0;
  Transaction* transaction_ = nullptr;
  std::span<Slot* const> slots_;
  std::vector<Slot*> opened_;
  std::vector<Slot*> awaiting_log_;
  std::optional<SlotsByKey> written_;  // It has the changed and the staged slots, once somebody has needed their order.
  std::uint64_t draws_ = 0;
  // An Entry points into these, also into a short string, so they never move. The first `staged_count_` are in use.
  std::vector<std::unique_ptr<Staged>> staged_;
  std::size_t staged_count_ = 0;
  std::size_t staged_bytes_ = 0;
  std::size_t committed_bytes_ = 0;
  std::size_t written_records_ = 0;
  std::size_t written_key_bytes_ = 0;
  std::string staged_messages_;  // They follow each other as `put_message` writes them.
  bool has_published_ = false;
};

// The end of a value that has a time to live.
struct Expiry {
  Version version;
  std::uint64_t at_ms = 0;
};
[[nodiscard]] std::optional<Expiry> unannounced_expiry_of(const Slot& slot) noexcept;

// Call these two in this order after a write. `before` is of the record that it replaced. A write that found the value
// expired logs that, because the sweep will not find this value any more.
void log_expiry(ChangeSink& changes, Slot& slot, Effect effect, const std::optional<Expiry>& before);
void log_write(ChangeSink& changes, const Slot& slot, Effect effect);

}  // namespace armazem
