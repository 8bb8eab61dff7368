#include "adapters/postgres/row_hints.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "core/limits.h"

namespace armazem {
namespace {

constexpr std::size_t hinted_subjects_max = 256;  // folders, and collections
constexpr std::size_t hints_of_subject_max = 12;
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
  const MutexLock lock(mutex_);
  for (const Slot& slot : declared) {
    if (!slot.wants_value || rows.keys.size() + rows.pages.size() >= hinted_rows_max) continue;
    guess_keys(declared, slot.key->text(), rows);
    if (slot.record) guess_pages(slot.record->value, rows);
  }
  return rows;
}

void RowHints::guess_keys(std::span<const Slot> declared, const std::string& key, Rows& rows) {
  const std::optional<std::string_view> folder = folder_of_id(key);
  const auto known = folder ? suffixes_.find(*folder) : suffixes_.end();
  if (known == suffixes_.end()) return;
  for (const std::string& suffix : known->second) {
    Result<Key> guessed = Key::parse(key + suffix);
    if (guessed && !is_among(declared, guessed->text())) rows.keys.push_back(std::move(*guessed));
  }
}

void RowHints::guess_pages(const Value& value, Rows& rows) {
  const std::optional<Head> head = value.form == ValueForm::paged ? Head::decode(value.bytes) : std::nullopt;
  if (!head) return;
  const auto known = pages_.find(head->id);
  if (known == pages_.end()) return;
  // Another process may have added it.
  if (!known->second.contains(head->next_page - 1)) rows.pages.push_back({head->id, head->next_page - 1});
  for (const std::uint64_t number : known->second) rows.pages.push_back({head->id, number});
}

void RowHints::learn(std::span<const Slot> declared, Workspace& workspace) {
  std::map<CollectionId, std::set<std::uint64_t>> used;
  workspace.for_each_page([&used](const PageSlot& page) {
    const bool is_small = page.bytes.size() <= 2 * limits::page_bytes_default;
    if (page.is_usable() && is_small) used[page.name.collection].insert(page.name.number);
  });
  const MutexLock lock(mutex_);
  if (++batches_ % hint_life_batches == 0) {
    suffixes_.clear();
    pages_.clear();
  }
  for (auto& [id, numbers] : used) {
    pages_.erase(id);
    if (pages_.size() < hinted_subjects_max && numbers.size() <= hints_of_subject_max) pages_[id] = std::move(numbers);
  }
  workspace.for_each_slot([&](const Slot& slot) {
    mutex_.assert_held();
    const bool is_small = !slot.record || slot.bytes().size() <= limits::page_bytes_default;
    if (is_small && slot.index >= declared.size()) learn_key(declared, slot.key->text());
  });
}

void RowHints::learn_key(std::span<const Slot> declared, std::string_view opened) {
  const std::string_view parent = opened.substr(0, opened.rfind(':'));
  const std::optional<std::string_view> folder = folder_of_id(parent);
  if (!folder || folder_of_id(opened) || suffixes_.size() >= hinted_subjects_max || !is_among(declared, parent)) return;
  std::set<std::string>& suffixes = suffixes_[std::string(*folder)];
  if (suffixes.size() < hints_of_subject_max) suffixes.emplace(opened.substr(parent.size()));
}

}  // namespace armazem
