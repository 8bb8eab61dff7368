#include "core/record.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "core/assert.h"
#include "core/stamps.h"

namespace armazem {
namespace {

bool out_of_window(const HistoryEntry& entry, const HistoryEntry& newest) noexcept {
  constexpr auto window_ms = static_cast<std::uint64_t>(limits::history_window.count());
  return entry.version.ms() + window_ms < newest.version.ms();
}

template <class Matches>
const HistoryEntry* newest_of(std::span<const HistoryEntry> entries, Matches matches) noexcept {
  const auto found = std::find_if(entries.rbegin(), entries.rend(), matches);
  return found == entries.rend() ? nullptr : &*found;
}

}  // namespace

const HistoryEntry* History::find(OpId op) const noexcept {
  // The op id is the second half of a version, so it can be looked for as it lies there.
  constexpr std::size_t at = 8;
  const Version wanted = Version::make(Tick(), op);
  const auto has_op = [&](const HistoryEntry& entry) {
    return std::memcmp(entry.version.bytes().data() + at, wanted.bytes().data() + at, sizeof(Version) - at) == 0;
  };
  const auto all = entries();
  const auto found = std::ranges::find_if(all, has_op);
  return found == all.end() ? nullptr : &*found;
}

const HistoryEntry* History::find_write(const Version& sent) const noexcept {
  if (stamps::by_store(sent.op())) {  // several may share their op id
    return newest_of(entries(), [&](const HistoryEntry& entry) { return entry.version == sent; });
  }
  const HistoryEntry* const found = find(sent.op());
  const HistoryEntry* const after_edits = found != nullptr ? find_transaction(sent.op()) : nullptr;
  return after_edits != nullptr ? after_edits : found;
}

const HistoryEntry* History::find_transaction(OpId request) const noexcept {
  return newest_of(entries(),
                   [&](const HistoryEntry& entry) { return stamps::stands_for(entry.version.op(), request); });
}

const HistoryEntry* History::last_replacement() const noexcept {
  return newest_of(entries(), [](const HistoryEntry& entry) { return !stamps::is_edit(entry.version.op()); });
}

bool History::is_anonymous() const noexcept {
  const auto anonymous = [](const HistoryEntry& entry) { return stamps::is_anonymous(entry.version.op()); };
  return !has_dropped_ && std::ranges::all_of(entries(), anonymous);
}

void History::push(HistoryEntry entry) {
  const auto old = entries();
  ARMAZEM_ASSERT(old.empty() || old.back().version < entry.version);
  if (stamps::by_store(entry.version.op())) return push_stamped(entry);
  const std::size_t size = old.size() + 1;
  std::size_t drop = 0;
  for (; size - drop > limits::history_entries_min; ++drop) {
    // The first entry may go while the second proves as much.
    if (size - drop <= limits::history_entries_max && !out_of_window(old[drop + 1], entry)) break;
  }
  has_dropped_ = has_dropped_ || drop > 0;
  if (many_.empty() && size - drop <= few_.size()) {
    std::shift_left(few_.begin(), few_.begin() + few_count_, static_cast<std::ptrdiff_t>(drop));
    few_count_ = static_cast<std::uint8_t>(size - drop);
    few_[few_count_ - 1U] = entry;
    return;
  }
  if (many_.empty()) many_.assign(few_.begin(), few_.begin() + std::exchange(few_count_, 0));
  many_.erase(many_.begin(), many_.begin() + static_cast<std::ptrdiff_t>(drop));
  many_.push_back(entry);
}

// Keeps the last replacement, the last few named entries, and no anonymous entry that the new one can stand for.
void History::push_stamped(HistoryEntry entry) {
  const OpId op = entry.version.op();
  bool has_replacement = !stamps::is_edit(op);
  std::size_t kept = 1;
  // They are at the end, or between the few plain entries that came since.
  const std::size_t size = entries().size();
  for (std::size_t i = size; i-- > size - std::min(size, 4 * limits::history_entries_min);) {
    const OpId old = entries()[i].version.op();
    const bool is_last_replacement = !stamps::is_edit(old) && !std::exchange(has_replacement, true);
    if (!stamps::by_store(old) || is_last_replacement) continue;
    const bool needless = stamps::is_anonymous(old) || ++kept > limits::history_entries_min;
    // The stored form of a history that has dropped entries has at least that many.
    if (needless && (!has_dropped_ || entries().size() >= limits::history_entries_min)) erase(i);
  }
  if (entries().size() == limits::history_entries_max) {
    erase(0);
    has_dropped_ = true;
  }
  append(entry);
}

void History::insert_before_edits(HistoryEntry entry) {
  std::vector<HistoryEntry> edits;
  while (!empty() && entries().back().version > entry.version) {
    edits.push_back(entries().back());
    erase(entries().size() - 1);
  }
  push(entry);
  for (; !edits.empty(); edits.pop_back()) push(edits.back());
}

void History::append(HistoryEntry entry) {
  if (many_.empty() && few_count_ < few_.size()) {
    few_[few_count_++] = entry;
    return;
  }
  if (many_.empty()) many_.assign(few_.begin(), few_.begin() + std::exchange(few_count_, 0));
  many_.push_back(entry);
}

void History::erase(std::size_t index) {
  const auto at = static_cast<std::ptrdiff_t>(index);
  if (many_.empty()) {
    std::shift_left(few_.begin() + at, few_.begin() + few_count_--, 1);
  } else {
    many_.erase(many_.begin() + at);
  }
}

std::string_view History::bytes() const noexcept {
  const auto all = entries();
  return {reinterpret_cast<const char*>(all.data()), all.size_bytes()};
}

std::optional<History> History::from_bytes(std::string_view bytes, bool has_dropped) {
  const std::size_t count = bytes.size() / sizeof(HistoryEntry);
  if (bytes.size() % sizeof(HistoryEntry) != 0 || count > limits::history_entries_max) return std::nullopt;
  if (has_dropped && count < limits::history_entries_min) return std::nullopt;
  std::optional<History> history(std::in_place);
  history->has_dropped_ = has_dropped;
  if (count == 0) return history;
  for (std::size_t at = 0; at < bytes.size(); at += sizeof(HistoryEntry)) {
    const std::string_view version = bytes.substr(at, sizeof(Version));
    const auto effect = static_cast<std::uint8_t>(bytes[at + sizeof(Version)]);
    if (!Version::is_well_formed(version)) return std::nullopt;
    if (effect > static_cast<std::uint8_t>(Effect::created_or_replaced)) return std::nullopt;
    if (at > 0 && bytes.substr(at - sizeof(HistoryEntry), sizeof(Version)) >= version) return std::nullopt;
  }
  if (count <= history->few_.size()) {
    history->few_count_ = static_cast<std::uint8_t>(count);
    std::memcpy(history->few_.data(), bytes.data(), bytes.size());
  } else {
    history->many_.reserve(count + 1);  // for the write that usually follows
    history->many_.resize(count);
    std::memcpy(history->many_.data(), bytes.data(), bytes.size());
  }
  return history;
}

bool operator==(const History& a, const History& b) noexcept {
  return a.has_dropped_ == b.has_dropped_ && std::ranges::equal(a.entries(), b.entries());
}

bool Record::includes(const Version& token) const noexcept {
  if (version < token) return false;
  if (!stamps::is_edit(version.op()) || stamps::by_store(token.op())) return true;
  const HistoryEntry* const replaced = history.last_replacement();
  return replaced != nullptr && replaced->version >= token;
}

bool Record::check() const noexcept {
  const auto entries = history.entries();
  if (entries.empty() || entries.back().version != version) return false;
  return !tombstone || (value.bytes.empty() && value.content_type.empty() && !expires_at_ms);
}

}  // namespace armazem
