// One batch in the form that the log gives it: its changes for watches, and its operations.
//
// Thread rule: one thread fills it. From then on, several may read it.
#pragma once

#include <boost/unordered/unordered_flat_set.hpp>

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "adapters/rocksdb/log/operations.h"
#include "core/record.h"

namespace armazem::rocks {

class LogBatch {
 public:
  // The changes of one frame.
  struct Chunk {
    std::size_t end = 0;
    std::uint32_t count = 0;
    std::uint32_t last_check = 0;
  };

  // As in ChangeSink. change_log.cc has their form.
  void add_change(std::string_view key, const Record& record, std::string_view bytes);
  void add_expiry(std::string_view key, const Version& version, std::uint64_t expired_at_ms);

  void add(const Operation& operation);
  // It does not repeat a key and a value that a change has.
  void add_record(std::string_view key, std::string_view head, std::string_view bytes);
  // The log gets only the edit. Its base must be what earlier batches have left, so `has_touched` must be false.
  void add_edited_record(std::string_view key, std::string_view head, std::string_view bytes, std::string_view edit);
  // The same, but it borrows the value's bytes. So the batch must be written before they change.
  void add_borrowed_record(std::string_view key, std::string_view head, std::string_view bytes, std::string_view edit);
  // Returns true if an operation has this key. Very rarely, it is true otherwise.
  [[nodiscard]] bool has_touched(std::string_view key);

  void clear() noexcept;

  [[nodiscard]] bool empty() const noexcept { return operations_.empty() && changes_.empty(); }
  // It includes the whole records of edits, which the tables will get.
  [[nodiscard]] std::size_t bytes() const noexcept { return changes_.size() + operations_.size() + edited_bytes(); }
  [[nodiscard]] std::size_t edited_bytes() const noexcept { return edited_.size() + borrowed_bytes_; }
  [[nodiscard]] bool borrows() const noexcept { return !borrowed_.empty(); }
  [[nodiscard]] std::size_t capacity() const noexcept {
    return changes_.capacity() + operations_.capacity() + edited_.capacity();
  }
  [[nodiscard]] std::string_view changes() const noexcept { return changes_; }
  [[nodiscard]] std::span<const Chunk> chunks() const noexcept { return chunks_; }
  [[nodiscard]] std::string_view operations() const noexcept { return operations_; }

  // Calls `use` with each operation. An edit comes as its whole record.
  template <class Use>
  void for_each(const Use& use) const {
    OperationReader reader(changes_, operations_);
    ByteReader edited(edited_);
    auto borrowed = borrowed_.begin();
    for (Operation one; reader.next(one); use(one)) {
      if (one.kind != OperationKind::edit) continue;
      const std::string_view edit = one.head;
      one = {OperationKind::record, one.key, edited.take(edited.varint())};
      if (edited.byte() == 0) continue;
      one.rest = *borrowed++;
      one.edit = edit;
    }
  }

  std::uint64_t position = 0;  // The log sets it before it tries to write the batch.
  bool must_sync = false;  // It is synced before its answer, even if other batches are not.

 private:
  // Where a change has its key and its value. Each begins with its length.
  struct ChangedRecord {
    std::uint32_t key_at;
    std::uint32_t value_at;
    std::uint32_t value_bytes;
  };

  void count_change(const Version& version);
  [[nodiscard]] const ChangedRecord* find_changed(std::string_view key, std::string_view bytes) noexcept;

  std::string changes_;
  std::vector<Chunk> chunks_;
  std::vector<ChangedRecord> changed_;
  std::size_t next_changed_ = 0;
  std::string operations_;
  std::string edited_;  // For each edit, it has the record as a text, and a byte that is 1 if its value is borrowed.
  std::vector<std::string_view> borrowed_;
  std::size_t borrowed_bytes_ = 0;
  // Only `has_touched` fills these, so most batches pay nothing for them.
  boost::unordered_flat_set<std::size_t> touched_;
  std::size_t touched_until_ = 0;
};

}  // namespace armazem::rocks
