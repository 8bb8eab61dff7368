// Turns the parts of a dump into the records and pages of a new store.
//
// A tree gets its entries in their order, so a page that one step has not touched is final. Thus each page is given once,
// nothing is read back, and the cost of a member does not grow with its collection.
//
// Thread rule: one thread at a time. Calls block.
#pragma once

#include <filesystem>
#include <memory>

#include "ports/store_maker.h"
#include "redis_files/dump_part.h"

namespace armazem::drop_in {

class RecordMaker {
 public:
  struct Options {
    std::filesystem::path folder;  // Large collections are sorted there.
    std::uint64_t now_ms = 0;
    std::size_t page_bytes = limits::page_bytes_default;
  };

  RecordMaker(AddRecord add, Options options);
  ~RecordMaker();

  Result<void> add(const redis_files::DumpPart& part);

 private:
  class LargeCollection;

  AddRecord add_;
  Options options_;
  Record record_;  // All keys get its version.
  std::unique_ptr<LargeCollection> large_;
};

}  // namespace armazem::drop_in
