#include "adapters/rocksdb/hash_memtable.h"

#include <rocksdb/comparator.h>
#include <rocksdb/options.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <limits>
#include <new>
#include <optional>
#include <utility>

#include "adapters/rocksdb/entry_index.h"

namespace armazem::rocks {
namespace {

using MemtableIterator = rocksdb::MemTableRep::Iterator;

// RocksDB wants most iterators in its arena, which is not public, and then calls only their destructor. So an iterator
// frees its own memory. The first base class is destroyed last, when nothing touches the object any more.
class OwnMemory {
 public:
  explicit OwnMemory(void* memory) noexcept : memory_(memory) {}
  OwnMemory(const OwnMemory&) = delete;
  OwnMemory& operator=(const OwnMemory&) = delete;
  ~OwnMemory() { ::operator delete(memory_); }

 private:
  void* memory_;
};

// It sees the entries that were there at its first seek. RocksDB takes a scan's sequence number before that.
class SortedEntries final : private OwnMemory, public MemtableIterator {
 public:
  static SortedEntries* create(EntryIndex& index) {
    void* const memory = ::operator new(sizeof(SortedEntries));
    return ::new (memory) SortedEntries(memory, index);
  }
  static void* operator new(std::size_t) = delete;
  static void operator delete(void* /*memory*/) noexcept {}  // The destructor has done it.

  [[nodiscard]] bool Valid() const override { return order_ && at_ < order_->size(); }
  [[nodiscard]] const char* key() const override { return (*order_)[at_]; }
  void Next() override {
    constexpr std::size_t distance = 8;
    constexpr std::size_t cache_line_bytes = 64;
    if (++at_ + distance >= order_->size()) return;
    __builtin_prefetch((*order_)[at_ + distance]);
    __builtin_prefetch((*order_)[at_ + distance] + cache_line_bytes);
  }
  void Prev() override { --at_; }
  void Seek(const rocksdb::Slice& internal_key, const char* /*memtable_key*/) override {
    const InternalKey wanted = InternalKey::parse(internal_key.ToStringView());
    at_ = count_while([&](const char* entry) { return InternalKey::of_entry(entry).is_before(wanted); });
  }
  void SeekForPrev(const rocksdb::Slice& internal_key, const char* /*memtable_key*/) override {
    const InternalKey wanted = InternalKey::parse(internal_key.ToStringView());
    at_ = count_while([&](const char* entry) { return !wanted.is_before(InternalKey::of_entry(entry)); }) - 1;
  }
  void SeekToFirst() override { at_ = order().empty() ? nowhere : 0; }
  void SeekToLast() override { at_ = order().size() - 1; }

 private:
  static constexpr std::size_t nowhere = std::numeric_limits<std::size_t>::max();  // It is one before the first.

  SortedEntries(void* memory, EntryIndex& index) noexcept : OwnMemory(memory), index_(index) {}

  const EntryIndex::Order& order() {
    if (!order_) order_ = index_.order();
    return *order_;
  }
  template <class Holds>
  std::size_t count_while(Holds holds) {
    const EntryIndex::Order& entries = order();
    return static_cast<std::size_t>(std::ranges::partition_point(entries, holds) - entries.begin());
  }

  EntryIndex& index_;
  std::shared_ptr<const EntryIndex::Order> order_;
  std::size_t at_ = nowhere;
};

// The class of the key that `Get` is asked for is not public. But the default `Get` passes the key's bytes to the `Seek`
// of an iterator, as memtablerep.h says. This iterator notes them, and has no entries.
class KeyProbe final : public MemtableIterator {
 public:
  explicit KeyProbe(std::optional<InternalKey>& seen) noexcept : seen_(seen) {}
  static void* operator new(std::size_t) = delete;
  static void operator delete(void* /*memory*/) noexcept {}  // It lives on the stack of `Get`.

  void Seek(const rocksdb::Slice& internal_key, const char* /*memtable_key*/) override {
    seen_ = InternalKey::parse(internal_key.ToStringView());
  }
  [[nodiscard]] bool Valid() const override { return false; }
  [[nodiscard]] const char* key() const override { return nullptr; }
  void Next() override {}
  void Prev() override {}
  void SeekForPrev(const rocksdb::Slice& /*internal_key*/, const char* /*memtable_key*/) override {}
  void SeekToFirst() override {}
  void SeekToLast() override {}

 private:
  std::optional<InternalKey>& seen_;
};

// While it is set, the next iterator that this thread asks for is the probe.
constinit thread_local MemtableIterator* waiting_probe = nullptr;

class HashMemtable final : public rocksdb::MemTableRep {
 public:
  // The index takes its memory where the entries are, so it counts against the bound of all write buffers.
  HashMemtable(rocksdb::Allocator* allocator, const SeededHash& hash)
      : MemTableRep(allocator), index_(hash, [this](std::size_t bytes) {
          char* memory = nullptr;
          Allocate(bytes, &memory);
          return memory;
        }) {}

  void Insert(rocksdb::KeyHandle handle) override { index_.insert(static_cast<const char*>(handle)); }

  void Get(const rocksdb::LookupKey& lookup, void* argument, bool (*visit)(void*, const char*)) override {
    std::optional<InternalKey> wanted;
    // The probe is never destroyed here, because RocksDB may or may not delete it. It owns nothing.
    alignas(KeyProbe) std::array<std::byte, sizeof(KeyProbe)> memory;
    waiting_probe = ::new (memory.data()) KeyProbe(wanted);
    MemTableRep::Get(lookup, argument, visit);
    waiting_probe = nullptr;
    // A RocksDB that has not asked the probe has found the key through a sorted iterator, which is slower but right.
    if (wanted) index_.find(*wanted, [&](const char* entry) { return visit(argument, entry); });
  }

  [[nodiscard]] bool Contains(const char* entry) const override {
    const InternalKey wanted = InternalKey::of_entry(entry);
    bool found = false;
    index_.find(wanted, [&](const char* newest) {
      found = InternalKey::of_entry(newest).tag == wanted.tag;
      return false;
    });
    return found;
  }

  // RocksDB aborts if this figure changes after the last insert.
  std::size_t ApproximateMemoryUsage() override { return index_.sorting_bytes(); }

  Iterator* GetIterator(rocksdb::Arena* /*arena*/) override { return SortedEntries::create(index_); }
  Iterator* GetDynamicPrefixIterator(rocksdb::Arena* arena) override {
    return waiting_probe != nullptr ? std::exchange(waiting_probe, nullptr) : GetIterator(arena);
  }

 private:
  EntryIndex index_;
};

class HashMemtables final : public rocksdb::MemTableRepFactory {
 public:
  [[nodiscard]] const char* Name() const override { return "HashMemtables"; }

  [[nodiscard]] rocksdb::Status ValidateOptions(const rocksdb::DBOptions& /*database*/,
                                                const rocksdb::ColumnFamilyOptions& family) const override {
    if (family.comparator == rocksdb::BytewiseComparator() && !family.prefix_extractor) return rocksdb::Status::OK();
    return rocksdb::Status::InvalidArgument(
        "the hash write buffer needs the bytewise comparator and no prefix extractor");
  }

  using MemTableRepFactory::CreateMemTableRep;
  rocksdb::MemTableRep* CreateMemTableRep(const rocksdb::MemTableRep::KeyComparator& /*order*/,
                                          rocksdb::Allocator* allocator, const rocksdb::SliceTransform* /*prefixes*/,
                                          rocksdb::Logger* /*logger*/) override {
    return new HashMemtable(allocator, hash_);
  }

 private:
  const SeededHash hash_;
};

}  // namespace

std::shared_ptr<rocksdb::MemTableRepFactory> hash_memtables() { return std::make_shared<HashMemtables>(); }

}  // namespace armazem::rocks
