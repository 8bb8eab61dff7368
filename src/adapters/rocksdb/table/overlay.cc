#include "adapters/rocksdb/table/overlay.h"

#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "core/assert.h"

namespace armazem::rocks {
namespace {

class OverlaidIterator final : public rocksdb::Iterator {
 public:
  OverlaidIterator(std::unique_ptr<rocksdb::Iterator> stored, std::span<const Overlay::Item> items) noexcept
      : stored_(std::move(stored)), all_(items) {}

  void SeekToFirst() override { Seek({}); }
  void Seek(const rocksdb::Slice& key) override {
    stored_->Seek(key);
    rest_ = {std::ranges::lower_bound(all_, key.ToStringView(), {}, &Overlay::Item::key), all_.end()};
    settle();
  }
  void Next() override {
    if (is_at_item_) {
      rest_ = rest_.subspan(1);
    } else {
      stored_->Next();
    }
    settle();
  }
  [[nodiscard]] bool Valid() const override { return is_at_item_ || stored_->Valid(); }
  [[nodiscard]] rocksdb::Slice key() const override { return is_at_item_ ? rest_.front().key : stored_->key(); }
  [[nodiscard]] rocksdb::Slice value() const override {
    return is_at_item_ ? rest_.front().value.value_or("") : stored_->value();
  }
  [[nodiscard]] rocksdb::Status status() const override { return stored_->status(); }
  rocksdb::Status GetProperty(std::string name, std::string* value) override {
    return stored_->GetProperty(std::move(name), value);
  }

  void SeekToLast() override { Prev(); }
  void SeekForPrev(const rocksdb::Slice& /*key*/) override { Prev(); }
  void Prev() override { ARMAZEM_ASSERT(false && "an overlay only moves forward"); }

 private:
  // Passes deleted keys, and the stored entries that items replace.
  void settle() {
    is_at_item_ = false;
    for (; !rest_.empty() && stored_->status().ok(); rest_ = rest_.subspan(1)) {
      const int order = stored_->Valid() ? stored_->key().ToStringView().compare(rest_.front().key) : 1;
      if (order < 0) return;
      if (order == 0) stored_->Next();
      is_at_item_ = rest_.front().value.has_value() && stored_->status().ok();
      if (is_at_item_) return;
    }
  }

  const std::unique_ptr<rocksdb::Iterator> stored_;
  const std::span<const Overlay::Item> all_;
  std::span<const Overlay::Item> rest_;
  bool is_at_item_ = false;
};

}  // namespace

Overlay::Overlay(RecordTable& table) {
  table.for_each_dirty([this](const TableEntry& entry) {
    for_each_effect(entry.kind, entry.key(), entry.value(),
                    [this](FamilyIndex family, std::string_view key, std::optional<std::string_view> value) {
                      items_[family].push_back({key, value});
                    });
  });
  for (std::vector<Item>& items : items_) std::ranges::sort(items, {}, &Item::key);
}

std::unique_ptr<rocksdb::Iterator> Overlay::over(std::unique_ptr<rocksdb::Iterator> stored, FamilyIndex family,
                                                 const rocksdb::Slice* end) const {
  std::span<const Item> items = items_[family];
  if (end != nullptr) items = {items.begin(), std::ranges::lower_bound(items, end->ToStringView(), {}, &Item::key)};
  return items.empty() ? std::move(stored) : std::make_unique<OverlaidIterator>(std::move(stored), items);
}

}  // namespace armazem::rocks
