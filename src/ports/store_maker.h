// Makes and opens embedded stores that no client uses yet.
//
// Thread rule: one thread at a time. Calls block.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "ports/changes.h"
#include "ports/store.h"

namespace armazem {

// It takes records and pages in any order.
using AddRecord = std::function<Result<void>(std::string_view key, const Record& record)>;
using GiveRecords = std::function<Result<void>(const AddRecord& add)>;

struct OpenedStore {
  std::unique_ptr<Store> store;
  ChangeLog* changes = nullptr;  // It belongs to the store.
};

struct StoreMaker {
  // It writes a durable store into the empty folder, which is useless after a failure. A key that comes twice is
  // data_damaged.
  std::function<Result<void>(const std::string& folder, const GiveRecords& give)> create;
  // `time` must outlive the store.
  std::function<Result<OpenedStore>(const std::string& folder, const TimeSource& time)> open;
};

}  // namespace armazem
