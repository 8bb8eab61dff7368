#include "adapters/postgres/row_hints.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "adapters/postgres/fetched_rows.h"
#include "core/limits.h"

namespace armazem {
namespace {

constexpr std::size_t hinted_subjects_max = 256;  // folders, and collections
constexpr std::size_t hints_of_subject_max = 12;
constexpr std::size_t hinted_pages_max = 20;  // of one collection
constexpr int unused_batches_max = 2;
constexpr std::size_t hinted_rows_max = 1'024;  // of one batch
constexpr std::size_t hint_life_batches = 1'000;

// Returns `jobs:` for `jobs:17`. A last part without a digit, as in `jobs:wait`, is no id.
std::optional<std::string_view> folder_of_id(std::string_view key) noexcept {
  const std::size_t id_at = key.rfind(':') + 1;
  if (key.find_first_of("0123456789", id_at) == std::string_view::npos) return std::nullopt;
  return key.substr(0, id_at);
}

bool is_among(std::span<const Slot> sorted, std::string_view key) {
  return std::ranges::binary_search(sorted, key, {},
                                    [](const Slot& slot) { return std::string_view(slot.key->text()); });
}

}  // namespace

RowHints::Rows RowHints::guess(std::span<const Slot> declared) {
  Rows rows;
  std::vector<std::string> names;
  MutexLock lock(mutex_);
  counted_.guess(declared, hinted_rows_max / 2, names);
  for (const Slot& slot : declared) {
    if (!slot.wants_value || names.size() + rows.pages.size() >= hinted_rows_max) continue;
    guess_keys(slot.key->text(), names);
    const auto used = pages_.find(slot.key->text());
    if (used == pages_.end()) continue;
    for (const auto& [number, age] : used->second.ages) rows.pages.push_back({used->second.collection, number});
  }
  lock.unlock();
  for (std::string& name : names) {
    if (is_among(declared, name)) continue;
    if (Result<Key> key = Key::parse(std::move(name))) rows.keys.push_back(std::move(*key));
  }
  return rows;
}

void RowHints::guess_keys(const std::string& key, std::vector<std::string>& names) {
  const std::optional<std::string_view> folder = folder_of_id(key);
  const auto known = folder ? suffixes_.find(*folder) : suffixes_.end();
  if (known == suffixes_.end()) return;
  for (const std::string& suffix : known->second) names.push_back(key + suffix);
}

std::vector<PageName> RowHints::newest_pages(std::span<const Slot> declared) {
  std::vector<PageName> pages;
  const MutexLock lock(mutex_);
  for (const Slot& slot : declared) {
    const std::optional<Head> head = head_in(slot);
    const auto used = head ? pages_.find(slot.key->text()) : pages_.end();
    if (used != pages_.end() && used->second.next_page != head->next_page) {
      pages.push_back({head->id, head->next_page - 1});
    }
  }
  return pages;
}

void RowHints::learn(std::span<const Slot> declared, Workspace& workspace) {
  std::map<CollectionId, std::vector<const PageSlot*>> used;
  workspace.for_each_page([&used](const PageSlot& page) {
    const bool is_small = page.bytes.size() <= 2 * limits::page_bytes_default;
    if (is_small) used[page.name.collection].push_back(&page);
  });
  std::vector<std::string_view> opened;
  workspace.for_each_slot([&](const Slot& slot) {
    const bool is_small = !slot.record || slot.bytes().size() <= limits::page_bytes_default;
    if (is_small && slot.index >= declared.size()) opened.emplace_back(slot.key->text());
  });
  const MutexLock lock(mutex_);
  if (++batches_ % hint_life_batches == 0) {
    suffixes_.clear();
    pages_.clear();
  }
  for (const Slot& slot : declared) {
    const std::optional<Head> head = head_in(slot);
    if (head) {
      learn_pages(*slot.key, *head, used[head->id]);
    } else {
      pages_.erase(slot.key->text());
    }
  }
  for (const std::string_view key : opened) learn_key(declared, key);
  counted_.learn(opened);
}

void RowHints::learn_pages(const Key& key, const Head& head, std::span<const PageSlot* const> pages) {
  if (pages_.size() >= hinted_subjects_max && !pages_.contains(key.text())) return;
  UsedPages& used = pages_[key.text()];
  if (std::exchange(used.collection, head.id) != head.id) used.ages.clear();
  used.next_page = head.next_page;
  for (auto& [number, age] : used.ages) ++age;
  std::erase_if(used.ages, [](const auto& page) { return page.second > unused_batches_max; });
  std::uint64_t removed = 0;
  std::uint64_t last_removed = 0;
  for (const PageSlot* const page : pages) {
    if (page->is_usable()) used.ages[page->name.number] = 0;
    if (page->fate == PageSlot::Fate::stays) continue;
    used.ages.erase(page->name.number);
    last_removed = std::max(last_removed, page->name.number);
    ++removed;
  }
  const std::uint64_t following = removed == 0 ? 0 : std::min<std::uint64_t>(removed + 2, hints_of_subject_max);
  for (std::uint64_t i = 1; i <= following && last_removed + i < head.next_page; ++i) used.ages[last_removed + i] = 0;
  if (used.ages.size() > hinted_pages_max) pages_.erase(key.text());
}

void RowHints::learn_key(std::span<const Slot> declared, std::string_view opened) {
  const std::string_view parent = opened.substr(0, opened.rfind(':'));
  const std::optional<std::string_view> folder = folder_of_id(parent);
  if (!folder || folder_of_id(opened) || suffixes_.size() >= hinted_subjects_max || !is_among(declared, parent)) return;
  std::set<std::string>& suffixes = suffixes_[std::string(*folder)];
  if (suffixes.size() < hints_of_subject_max) suffixes.emplace(opened.substr(parent.size()));
}

}  // namespace armazem
