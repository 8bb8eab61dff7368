// Transactions: declared keys, and a function that the store runs on their records inside its write step.
//
// So a transaction needs no retry loop, and shares the sync of its batch. Transactions are strictly serializable among
// themselves and with every applied write (docs/adr/0017).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/client_tag.h"
#include "core/key.h"
#include "core/record.h"

namespace armazem {

struct DeclaredKey {
  Key key;
  bool with_value = true;  // false: the function neither looks at the value's bytes nor keeps them
  // The function does the same whatever the key holds, and writes it only by an anonymous replacement without an expiry.
  // So a store may show it no record.
  bool is_overwritten = false;
};

class TransactionView;

// Thread rule: one thread at a time. From its submission until its answer, it belongs to the store.
class Transaction {
 public:
  Transaction() = default;
  Transaction(const Transaction&) = delete;
  Transaction& operator=(const Transaction&) = delete;
  virtual ~Transaction() = default;

  // Pure: it has no effects but those on `view` and on the answer that it keeps in itself. After a certain rollback it
  // is called again, and must then begin that answer anew. It must not wait.
  virtual void run(TransactionView& view) = 0;

  // Bytes that count against batch limits.
  [[nodiscard]] std::size_t size_bytes() const noexcept;

  std::vector<DeclaredKey> keys;  // may repeat
  std::size_t argument_bytes = 0;  // of values that it brings along
  std::optional<OpId> op;  // nullopt: its writes are anonymous (core/stamps.h)
  Tick not_before;  // for its versions: the clock of its server, so that they are newer than that server's earlier ones
  Tick newest;  // No version that it has committed is higher.
  ClientTag client = ClientTag::none;  // It is charged with the store's time.
};

// What became of a transaction in a batch. Unless it is `done`, it has had no effect.
enum class Ending : std::uint8_t {
  done,
  postponed,  // earlier transactions of the batch used up its memory or its time: send it again
  reads_too_much,  // its values do not fit even alone
  refused,  // these three as in Verdict
  damaged,
  locked,
};

// One key while a batch is decided.
struct Slot {
  enum class State : std::uint8_t { not_loaded, loaded, damaged, locked };

  // For the store to read.
  const Key* key = nullptr;
  bool of_mutation = false;  // it must be loaded
  bool of_transaction = false;
  bool wants_value = false;
  bool wants_record = false;  // It is false if all that use the key only overwrite it.

  // For the store to fill in.
  State state = State::not_loaded;
  bool has_value = false;  // otherwise the bytes of a record's value are left out
  std::optional<Record> record;
  std::size_t unwanted_bytes = 0;  // of a value that the store had to read with its record, although nobody wants it
  // A store may leave out a record that is not wanted, if its history is anonymous. Its version is then not above this.
  std::optional<Tick> unread_up_to;

  // After the decision. The value's bytes are `bytes()`, because those of a mutation stay where they are.
  bool changed = false;
  bool changed_by_transaction = false;
  const std::string* borrowed = nullptr;
  std::uint32_t staged = 0;  // for TransactionView: 1 + the index of its uncommitted write

  [[nodiscard]] std::string_view bytes() const noexcept {
    return borrowed != nullptr ? std::string_view(*borrowed) : std::string_view(record->value.bytes);
  }
};

// Takes what a step adds to the change log (ports/changes.h), in order.
class ChangeSink {
 public:
  virtual ~ChangeSink() = default;
  // `bytes`: of the record's value.
  virtual void add_change(std::string_view key, const Record& record, std::string_view bytes) = 0;
  virtual void add_expiry(std::string_view key, const Version& version, std::uint64_t expired_at_ms) = 0;
};

// What a transaction sees and does. Keys are named by their index in Transaction::keys. It reads its own writes; they
// take effect with `commit`, and those that it leaves uncommitted are dropped.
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

  // `changes` null: nothing may be committed. `bytes_max`: of the values that one transaction writes.
  TransactionView(std::uint64_t now_ms, ChangeSink* changes, std::size_t bytes_max) noexcept
      : now_ms_(now_ms), changes_(changes), bytes_max_(bytes_max) {}

  // `slots[i]` is of `transaction.keys[i]`. Returns the bytes that it wrote.
  std::size_t run(Transaction& transaction, std::span<Slot* const> slots);

  // The store's time, in Unix milliseconds.
  [[nodiscard]] std::uint64_t now_ms() const noexcept { return now_ms_; }
  [[nodiscard]] Entry get(std::size_t key) const noexcept;
  // As committed, also if it is deleted or expired; not for its value. Null: there is none.
  [[nodiscard]] const Record* record(std::size_t key) const noexcept;
  [[nodiscard]] bool is_uncommitted(std::size_t key) const noexcept { return slots_[key]->staged != 0; }
  [[nodiscard]] bool is_same_key(std::size_t a, std::size_t b) const noexcept {
    return *slots_[a]->key == *slots_[b]->key;
  }
  // Returns the sum of Slot::unwanted_bytes. Each slot counts once, for the first transaction that asks.
  [[nodiscard]] std::size_t take_unwanted_bytes() noexcept;

  void put(std::size_t key, Value value, std::optional<std::uint64_t> expires_at_ms, Write write);
  // An edit of a live key that was declared with its value.
  void set_expiry(std::size_t key, std::optional<std::uint64_t> expires_at_ms);
  void remove(std::size_t key, Write write = Write::replacement);
  // An absent key gets no tombstone. An expired value does: a clock that is ahead may only hide it for a while.
  void remove_if_stored(std::size_t key);

  // Whether the transaction has written more than it may. Then it must not commit.
  [[nodiscard]] bool writes_too_much() const noexcept { return committed_bytes_ + staged_bytes_ > bytes_max_; }
  [[nodiscard]] std::size_t bytes_max() const noexcept { return bytes_max_; }
  // Gives each key that was written one new version and one entry in the change log. A transaction may commit several
  // times; others see all of it at once.
  void commit();
  void roll_back() noexcept;

 private:
  struct Staged {
    Slot* slot = nullptr;
    bool removes = false;
    bool replaces = false;
    std::optional<Value> value;  // nullopt: it stays
    std::optional<std::uint64_t> expires_at_ms;
    std::size_t bytes = 0;  // that it adds to what the store has to write
  };
  Staged& stage(std::size_t key, Write write, std::size_t bytes);
  void commit(Staged& staged);

  const std::uint64_t now_ms_;
  ChangeSink* const changes_;
  const std::size_t bytes_max_;
  Transaction* transaction_ = nullptr;
  std::span<Slot* const> slots_;
  std::vector<Staged> staged_;
  std::size_t staged_bytes_ = 0;
  std::size_t committed_bytes_ = 0;
};

// The end of a value that has a time to live.
struct Expiry {
  Version version;
  std::uint64_t at_ms = 0;
};
[[nodiscard]] std::optional<Expiry> expiry_of(const std::optional<Record>& record) noexcept;

// Adds to `changes` what a write with this effect did to the slot. `before`: of the record that it replaced. A delete
// of an expired value logs the expiry, because the sweep will not find that value any more.
void log_write(ChangeSink& changes, const Slot& slot, Effect effect, const std::optional<Expiry>& before);

}  // namespace armazem
