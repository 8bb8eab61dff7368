// The last argument of RocksDB's functions that open a database. Old versions take the address of a plain pointer, and
// new ones only that of a unique_ptr.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/version.h>

#include <memory>

namespace armazem::rocks {

// For use as a temporary: `to` owns the database at the end of the expression.
class OpenedInto {
 public:
  explicit OpenedInto(rocksdb::DB*& to) noexcept : to_(to) {}
  OpenedInto(const OpenedInto&) = delete;
  OpenedInto& operator=(const OpenedInto&) = delete;

#if ROCKSDB_MAJOR >= 10
  ~OpenedInto() { to_ = opened_.release(); }
  operator std::unique_ptr<rocksdb::DB>*() noexcept { return &opened_; }

 private:
  std::unique_ptr<rocksdb::DB> opened_;
#else
  operator rocksdb::DB**() noexcept { return &to_; }

 private:
#endif
  rocksdb::DB*& to_;
};

}  // namespace armazem::rocks
