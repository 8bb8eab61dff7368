#include "core/workspace.h"

#include <algorithm>
#include <utility>

#include "core/limits.h"
#include "core/page.h"
#include "core/text.h"

namespace armazem {
namespace {

// This is about what a page takes in memory besides its bytes.
constexpr std::size_t page_slot_bytes = 128;
// What is written is also in the store's batch, whose buffer doubles, and then in a write buffer or a socket's.
constexpr std::size_t copies_of_written = 4;
constexpr std::size_t copies_of_commit = 2;  // These are in the batch and the write buffer.
// What a remote source loads is also in its answer and in the rows that it keeps for the next pass.
constexpr std::size_t copies_of_fetched = 3;
// A written record has a header, and entries in the change log and the feed.
constexpr std::size_t written_record_bytes = 128;
// Below this, the next command will probably want the same keys and pages.
constexpr std::size_t unreleased_bytes_max = std::size_t{1} << 20;

bool lacks_record_or_value(const Slot& slot) noexcept {
  if (slot.changed) return false;
  if (slot.state != Slot::State::loaded) return slot.state == Slot::State::not_loaded;
  if (slot.unread_up_to) return true;
  // A write can be staged without the stored value only if it replaces that.
  return slot.record && !slot.record->tombstone && !slot.has_value && slot.staged == 0;
}

}  // namespace

void Workspace::begin_transaction(std::size_t bytes_max, MemoryMeter* meter) noexcept {
  bytes_max_ = bytes_max;
  meter_ = meter;
  loaded_bytes_ = written_bytes_ = kept_written_bytes_ = record_bytes_ = repeated_misses_ = work = 0;
  logged_bytes_ = 0;
  added_.clear();
  large_pages_.clear();
}

void Workspace::count_records(std::size_t bytes, std::size_t records) noexcept {
  record_bytes_ = bytes + records * written_record_bytes;
  logged_bytes_ = std::min(bytes, records * limits::change_value_bytes_max);
  meter_memory();
}

void Workspace::meter_memory() noexcept {
  if (meter_ == nullptr) return;
  const std::size_t loaded = (declared_bytes_ + loaded_bytes_) * (source_.is_local() ? 1 : copies_of_fetched);
  const std::size_t written = (written_bytes_ + record_bytes_) * copies_of_written;
  const std::size_t commit = (written_bytes_ + record_bytes_ + logged_bytes_) * copies_of_commit;
  if (!meter_->hold_data(loaded + written + 2 * saved_bytes_.size(), commit)) note(Obstacle::reads_too_much);
}

// ---- reading

Slot* Workspace::open_again(std::string_view key) {
  if (!std::exchange(has_opened_keys_, true)) {
    by_key_.reserve(2 * declared_.size());
    for (Slot& slot : declared_) by_key_.emplace(slot.key->text(), &slot);
  }
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return nullptr;
  load(*found->second);
  return found->second;
}

Slot& Workspace::open(Key key) {
  if (Slot* const known = open_again(key.text())) return *known;
  Opened& added = *added_.emplace_back(&add_slot(std::move(key)));
  by_key_.emplace(added.key.text(), &added.slot);
  load(added.slot);
  return added.slot;
}

Workspace::Opened& Workspace::add_slot(Key key) {
  if (released_.empty()) {
    Opened& added = opened_.emplace_back(std::move(key));
    added.slot.index = static_cast<std::uint32_t>(declared_.size() + opened_.size() - 1);
    return added;
  }
  Opened& added = *released_.back();
  released_.pop_back();
  added.key = std::move(key);
  added.slot.state = Slot::State::not_loaded;
  return added;
}

void Workspace::load(Slot& slot) {
  slot.of_transaction = true;
  if (lacks_record_or_value(slot) && obstacle_ == Obstacle::none) {
    if (!slot.was_missed) {
      slot.wants_record = slot.wants_value = true;
      source_.load_record(slot);
      const std::size_t value_bytes = slot.record ? slot.record->value.bytes.size() : 0;
      count_loaded(slot.key->text().size() + limits::declared_key_bytes + value_bytes);
    }
    if (lacks_record_or_value(slot)) count_miss(!std::exchange(slot.was_missed, true));
  }
  if (slot.state == Slot::State::damaged) note(Obstacle::damaged);
  if (slot.state == Slot::State::locked) note(Obstacle::locked);
}

PageSlot& Workspace::slot_of(const PageName& name) {
  const auto [found, is_new] = pages_.try_emplace(name);
  if (is_new) found->second.name = name;
  return found->second;
}

PageSlot& Workspace::page(const PageName& name) {
  PageSlot& found = slot_of(name);
  if (found.is_usable() || obstacle_ != Obstacle::none) return found;
  if (found.state == Slot::State::not_loaded && found.fate == PageSlot::Fate::stays) fetch(found);
  if (found.state == Slot::State::damaged || found.fate != PageSlot::Fate::stays) note(Obstacle::damaged);
  return found;
}

void Workspace::read_ahead(const PageName& name) {
  PageSlot& found = slot_of(name);
  const bool has_room = loaded_bytes_ < bytes_max_ / 2;
  if (found.state == Slot::State::not_loaded && found.misses == 0 && has_room) fetch(found);
}

void Workspace::fetch(PageSlot& page) {
  if (page.misses == 0) {
    source_.load_page(page);
    count_loaded(page_slot_bytes + page.bytes.size());
    if (page.bytes.size() > limits::page_bytes_max) large_pages_.push_back(page.name);
  }
  if (page.state == Slot::State::not_loaded) count_miss(page.misses++ == 0);
}

std::optional<KeyListing> Workspace::list_stored_keys(const KeyQuery& query) {
  if (obstacle_ != Obstacle::none) return std::nullopt;
  std::optional<KeyListing> listing = source_.list_keys(query);
  std::size_t bytes = limits::declared_key_bytes;
  if (listing) {
    if (listing->is_damaged) note(Obstacle::damaged);
    std::erase_if(listing->entries, [this](const KeyListing::Entry& entry) { return is_hidden(entry.key); });
    for (const KeyListing::Entry& entry : listing->entries) bytes += sizeof entry + entry.key.size();
  } else {
    count_miss(false);
  }
  count_loaded(bytes);
  return listing;
}

void Workspace::count_loaded(std::size_t bytes) noexcept {
  loaded_bytes_ += bytes;
  if (loaded_bytes_ > bytes_max_) note(Obstacle::reads_too_much);
  meter_memory();
}

std::uint64_t Workspace::next_microsecond() noexcept {
  const std::optional<std::uint64_t> clock_us = source_.clock_us();
  if (!clock_us) count_miss(true);
  return clock_us.value_or(0) + microseconds_given_++;
}

void Workspace::count_miss(bool is_new) noexcept {
  is_void_ = true;
  repeated_misses_ = is_new ? 0 : repeated_misses_ + 1;
}

// ---- releasing

bool Workspace::releases() const noexcept { return loaded_bytes_ > unreleased_bytes_max && source_.is_local(); }

void Workspace::release_absent_keys() {
  for (Opened* const one : added_) {
    const bool is_absent = one->slot.state == Slot::State::loaded && !one->slot.record && one->slot.staged == 0;
    if (!is_absent || !releases()) continue;
    by_key_.erase(one->key.text());
    loaded_bytes_ -= one->key.text().size() + limits::declared_key_bytes;
    released_.push_back(one);
  }
  added_.clear();
}

void Workspace::release_deleted(Slot& slot) {
  if (!releases() || slot.index < declared_.size() || slot.changed || !slot.record) return;
  Value& value = slot.record->value;
  if (value.form != ValueForm::paged) {
    release_bytes(value.bytes);
    slot.has_value = false;
  } else if (const std::optional<Head> head = Head::decode(value.bytes)) {
    release_large_leaves(head->id);
  }
}

// A script reads a job just before it deletes it, so only the last pages are looked at.
void Workspace::release_large_leaves(const CollectionId& deleted) {
  for (; !large_pages_.empty() && large_pages_.back().collection == deleted; large_pages_.pop_back()) {
    PageSlot& page = slot_of(large_pages_.back());
    if (page.changed || !page.is_checked || !PageView(page.bytes).is_leaf()) continue;
    release_bytes(page.bytes);
    page.state = Slot::State::not_loaded;
    page.is_checked = false;
    // The store must learn how much the removal frees. The sweep reads the page, and so counts it.
    if (page.fate == PageSlot::Fate::removed) page.fate = PageSlot::Fate::dropped;
  }
}

void Workspace::release_bytes(std::string& bytes) noexcept {
  loaded_bytes_ -= std::min(loaded_bytes_, bytes.size());
  free_buffer(bytes);
}

void Workspace::release(const PageSlot& page) {
  if (page.changed || !page.is_usable() || !releases()) return;
  loaded_bytes_ -= std::min(loaded_bytes_, page_slot_bytes + page.bytes.size());
  pages_.erase(PageName(page.name));
}

// ---- removing ranges

void Workspace::remove_range(RemovedRange range) {
  work += removed_ranges_.size() * sizeof(RemovedRange);
  if (std::ranges::count(removed_ranges_, range.keys, &RemovedRange::keys) > 0) return;
  removed_ranges_.push_back(std::move(range));
}

// ---- changing pages

PageSlot& Workspace::add_page(const PageName& name, std::string bytes) {
  PageSlot& added = slot_of(name);
  added.state = Slot::State::loaded;
  added.is_new = added.is_checked = true;
  added.fate = PageSlot::Fate::removed;  // That is what `undo` restores.
  save(added, true);
  added.fate = PageSlot::Fate::stays;
  added.changed = true;
  added.bytes = std::move(bytes);
  written_bytes_ += page_slot_bytes + added.bytes.size();
  meter_memory();
  return added;
}

std::string& Workspace::edit(PageSlot& page, std::size_t growth) {
  save(page, true);
  written_bytes_ += growth + (std::exchange(page.changed, true) ? 0 : page.bytes.size());
  meter_memory();
  return page.bytes;
}

void Workspace::remove(PageSlot& page) {
  save(page, false);
  page.fate = PageSlot::Fate::removed;
}

void Workspace::drop(const PageName& name) {
  PageSlot& page = slot_of(name);
  save(page, false);
  const bool is_known_leaf = page.is_checked && page.is_usable() && PageView(page.bytes).is_leaf();
  page.fate = is_known_leaf ? PageSlot::Fate::removed : PageSlot::Fate::dropped;
}

// The pages of a damaged head cannot be found. It must still be possible to delete it.
void Workspace::drop_collection(std::string_view head_bytes) {
  const std::optional<Head> head = Head::decode(head_bytes);
  if (!head) return;
  for (const TreeRoot& tree : head->trees) {
    if (tree.page != 0) drop({head->id, tree.page});
  }
}

void Workspace::note_head(std::string_view head_bytes) {
  if (without_head_.empty()) return;
  if (const std::optional<Head> head = Head::decode(head_bytes)) std::erase(without_head_, head->id);
}

// In a void pass, commands stop half-way.
void Workspace::check_heads() noexcept {
  if (!without_head_.empty() && !is_void_) note(Obstacle::damaged);
}

// A page that is removed or dropped is not edited afterwards, so its bytes need no copy.
void Workspace::save(PageSlot& page, bool is_edited) {
  const CollectionId& collection = page.name.collection;
  if (is_edited && std::ranges::find(without_head_, collection) == without_head_.end()) {
    without_head_.push_back(collection);
  }
  if (std::exchange(page.saved_for, journal_number_) == journal_number_) return;
  const std::optional<std::size_t> size = is_edited ? std::optional(page.bytes.size()) : std::nullopt;
  journal_.push_back({&page, saved_bytes_.size(), size, page.changed, page.fate});
  if (is_edited) saved_bytes_.append(page.bytes);
}

void Workspace::keep() noexcept {
  journal_.clear();
  saved_bytes_.clear();
  without_head_.clear();
  ++journal_number_;
  kept_written_bytes_ = written_bytes_;
  kept_ranges_ = removed_ranges_.size();
}

void Workspace::undo() {
  for (const Saved& saved : journal_) {
    if (saved.size) saved.page->bytes.assign(saved_bytes_, saved.bytes_at, *saved.size);
    saved.page->changed = saved.changed;
    saved.page->fate = saved.fate;
  }
  written_bytes_ = kept_written_bytes_;
  removed_ranges_.resize(kept_ranges_);
  obstacle_ = Obstacle::none;
  keep();
}

}  // namespace armazem
