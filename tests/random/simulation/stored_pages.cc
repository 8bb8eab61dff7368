#include "simulation/stored_pages.h"

#include <utility>
#include <vector>

#include "core/page.h"
#include "core/sweep.h"
#include "core/write_step.h"

namespace armazem::sim {
namespace {

std::string page_fault(const Key& key, const std::string& what) {
  return "page " + std::to_string(PageName::of_key(key.text()).value_or(PageName()).number) + " " + what;
}

}  // namespace

void StoredPages::load(PageSlot& page) const {
  const auto found = records_.find(page.name.key());
  page.state = found != records_.end() ? Slot::State::loaded : Slot::State::damaged;
  if (found != records_.end()) page.bytes = found->second.value.bytes;
}

void StoredPages::write(const PageSlot& page, std::uint64_t now_ms) {
  if (page.fate == PageSlot::Fate::removed) {
    records_.erase(page.name.key());
    return;
  }
  if (page.changed) {
    Record record = record_of_page(page, now_ms);
    record.value.bytes = page.bytes;
    records_.insert_or_assign(page.name.key(), std::move(record));
  }
  if (page.fate == PageSlot::Fate::dropped) dropped_.insert(page.name.key());
}

bool StoredPages::sweep_one(std::uint64_t now_ms) {
  if (dropped_.empty()) return false;
  const Key key = std::move(dropped_.extract(dropped_.begin()).value());
  const auto found = records_.find(key);
  if (found == records_.end()) return true;
  const Swept swept = sweep(key.text(), found->second, place_of_dropped_page(now_ms), {now_ms, now_ms});
  if (swept.action == Swept::Action::remove) records_.erase(found);
  for (const Key& leaf : swept.removed_pages) records_.erase(leaf);
  dropped_.insert(swept.dropped_pages.begin(), swept.dropped_pages.end());
  return true;
}

std::optional<std::string> StoredPages::fault_of_owners(std::span<const Head> heads) const {
  std::vector<Key> claimed(dropped_.begin(), dropped_.end());
  for (const Head& head : heads) {
    for (const TreeRoot& tree : head.trees) claimed.push_back(PageName{head.id, tree.page}.key());
  }
  std::set<Key> owned;
  while (!claimed.empty()) {
    const Key key = std::move(claimed.back());
    claimed.pop_back();
    const auto found = records_.find(key);
    if (found == records_.end()) return page_fault(key, "is missing");
    if (!owned.insert(key).second) return page_fault(key, "has two owners");
    if (!is_well_formed_page(found->second.value.bytes)) return page_fault(key, "is malformed");
    const PageView page(found->second.value.bytes);
    const CollectionId id = PageName::of_key(key.text()).value_or(PageName()).collection;
    for (std::size_t i = 0; i < page.size() && !page.is_leaf(); ++i) {
      claimed.push_back(PageName{id, page.child(i).number}.key());
    }
  }
  for (const auto& [key, record] : records_) {
    if (!owned.contains(key)) return page_fault(key, "has no owner");
  }
  return std::nullopt;
}

}  // namespace armazem::sim
