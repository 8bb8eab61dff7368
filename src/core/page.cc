#include "core/page.h"

#include <algorithm>
#include <array>
#include <optional>

#include "core/byte_codec.h"

namespace armazem {
namespace {

// An inner page is only split when it has eight children, so no tree can grow this high.
constexpr unsigned page_level_max = 40;
constexpr std::uint64_t child_count_max = std::uint64_t{1} << 48;
constexpr std::size_t spare_page_bytes = 256;
constexpr std::size_t short_length_end = 0x80;

void store_page_number(char* at, std::size_t number) noexcept {
  const auto stored = static_cast<std::uint32_t>(number);
  std::memcpy(at, &stored, sizeof stored);
}

char* end_of_entry(std::string& page, std::size_t i) noexcept {
  return page.data() + PageView::header_bytes + i * PageView::end_bytes;
}

// `difference` wraps around if the entries have moved to the front.
void shift_ends(std::string& page, std::size_t first, std::size_t end, std::size_t difference) noexcept {
  const char* const stop = end_of_entry(page, end);
  for (char* at = end_of_entry(page, first); at != stop; at += PageView::end_bytes) {
    std::uint32_t number = 0;
    std::memcpy(&number, at, sizeof number);
    store_page_number(at, number + difference);
  }
}

std::size_t length_bytes(std::size_t length) noexcept {
  std::size_t bytes = 1;
  for (; length >= short_length_end; length /= short_length_end) ++bytes;
  return bytes;
}

// Returns the first eight bytes of a key as a number, filled up with zeros. Keys with different numbers have their order.
std::uint64_t leading_number(std::string_view key, const char* page_end) noexcept {
  std::uint64_t word = 0;
  if (page_end - key.begin() < std::ptrdiff_t{sizeof word}) {
    key.copy(reinterpret_cast<char*>(&word), sizeof word);
    return std::byteswap(word);
  }
  std::memcpy(&word, key.begin(), sizeof word);
  if (key.size() < sizeof word) word &= (std::uint64_t{1} << (8 * key.size())) - 1;
  return std::byteswap(word);
}

// Returns nullopt if the key does not fit into the entry.
std::optional<std::string_view> checked_key(std::string_view entry) noexcept {
  ByteReader in(entry);
  const std::string_view key = in.text(entry.size());
  return in.ok() ? std::optional(key) : std::nullopt;
}

// Each transaction checks the pages that it loads, so this takes one pass and rarely calls memcmp.
[[gnu::flatten]] bool has_well_formed_entries(const PageView& page, std::string_view entries) noexcept {
  if (page.offset(page.size()) != entries.size()) return false;
  const bool is_leaf = page.is_leaf();
  const std::size_t first_ordered = is_leaf ? 0 : 1;
  std::string_view last;
  std::uint64_t last_number = 0;
  std::size_t begin = 0;
  for (std::size_t i = 0; i < page.size(); ++i) {
    const std::size_t end = page.offset(i + 1);
    if (end <= begin || end > entries.size()) return false;
    const std::string_view entry(entries.begin() + begin, entries.begin() + end);
    const std::optional<std::string_view> key = checked_key(entry);
    if (!key) return false;
    if (!is_leaf && (entry.end() - key->end() != sizeof(PageChild) || page.child(i).count > child_count_max)) {
      return false;
    }
    const std::uint64_t number = leading_number(*key, entries.end());
    if (i > first_ordered) {
      const bool is_by_position = last.empty();
      const bool follows = is_by_position ? key->empty() : number != last_number ? number > last_number : *key > last;
      if (!follows) return false;
    }
    last = *key;
    last_number = number;
    begin = end;
  }
  return true;
}

}  // namespace

PageEntry PageView::entry(std::size_t i) const noexcept {
  const char* const begin = entries_ + offset(i);
  const char* const end = entries_ + offset(i + 1);
  const std::size_t length = static_cast<unsigned char>(*begin);
  if (length < short_length_end) return {{begin + 1, length}, {begin + 1 + length, end}};
  ByteReader in({begin, end});
  const std::string_view key = in.take(in.varint());
  return {key, in.rest()};
}

std::uint64_t PageView::total() const noexcept {
  if (is_leaf()) return size_;
  std::uint64_t sum = 0;
  for (std::size_t i = 0; i < size_; ++i) sum += child(i).count;
  return sum;
}

std::size_t PageView::lower_bound(std::string_view key) const noexcept {
  if (size_ > 0 && entry(size_ - 1).key < key) return size_;  // Streams and schedules grow at their end.
  std::size_t low = 0;
  for (std::size_t high = size_; low < high;) {
    const std::size_t middle = (low + high) / 2;
    if (entry(middle).key < key) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

std::size_t PageView::child_for(std::string_view key) const noexcept {
  if (size_ > 1 && entry(size_ - 1).key <= key) return size_ - 1;
  std::size_t low = 0;
  for (std::size_t high = size_; high - low > 1;) {
    const std::size_t middle = (low + high) / 2;
    (entry(middle).key <= key ? low : high) = middle;
  }
  return low;
}

std::string PageView::part(std::size_t first, std::size_t end) const {
  std::string page = empty_page(level());
  page.reserve(bytes_of(first, end));
  store_page_number(page.data() + 1, end - first);
  page.append(bytes_ + header_bytes + first * end_bytes, (end - first) * end_bytes);
  shift_ends(page, 0, end - first, 0 - offset(first));
  page.append(entries_ + offset(first), offset(end) - offset(first));
  return page;
}

bool is_well_formed_page(std::string_view bytes) noexcept {
  if (bytes.size() < PageView::header_bytes) return false;
  std::uint32_t size = 0;
  std::memcpy(&size, bytes.data() + 1, sizeof size);
  const std::size_t entries_at = PageView::header_bytes + size * PageView::end_bytes;
  if (size == 0 || entries_at > bytes.size()) return false;
  const PageView page(bytes);
  return page.level() <= page_level_max && has_well_formed_entries(page, bytes.substr(entries_at));
}

std::string empty_page(unsigned level) {
  std::string page(PageView::header_bytes, '\0');
  page.front() = static_cast<char>(level);
  return page;
}

std::size_t stored_bytes(PageEntry entry) noexcept {
  return PageView::end_bytes + length_bytes(entry.key.size()) + entry.key.size() + entry.value.size();
}

// The entries after `at` move first, and then all that lies between the new end and the new entry.
void insert_entry(std::string& page, std::size_t at, PageEntry entry) {
  const PageView before(page);
  const std::size_t size = before.size();
  const std::size_t offset = before.offset(at);
  const std::size_t old_bytes = page.size();
  const std::size_t growth = stored_bytes(entry);
  // A string would double its memory, and pages are kept in memory by the thousand.
  if (old_bytes + growth > page.capacity()) {
    std::string larger;
    larger.reserve(old_bytes + growth + spare_page_bytes);
    page.swap(larger.append(page));
  }
  page.resize(old_bytes + growth);
  char* const place = end_of_entry(page, size) + offset;
  std::memmove(place + growth, place, static_cast<std::size_t>(page.data() + old_bytes - place));
  char* const new_end = end_of_entry(page, at);
  std::memmove(new_end + PageView::end_bytes, new_end, static_cast<std::size_t>(place - new_end));
  store_page_number(page.data() + 1, size + 1);
  store_page_number(new_end, offset);
  shift_ends(page, at, size + 1, growth - PageView::end_bytes);
  std::string length;
  put_varint(length, entry.key.size());
  char* out = place + PageView::end_bytes;
  for (const std::string_view part : {std::string_view(length), entry.key, entry.value}) {
    out += part.copy(out, part.size());
  }
}

void insert_child(std::string& page, std::size_t at, std::string_view key, PageChild child) {
  const auto value = std::bit_cast<std::array<char, sizeof(PageChild)>>(child);
  insert_entry(page, at, {key, {value.data(), value.size()}});
}

void set_child(std::string& page, std::size_t at, PageChild child) noexcept {
  const PageView view(page);
  std::memcpy(end_of_entry(page, view.size()) + view.offset(at + 1) - sizeof child, &child, sizeof child);
}

void erase_entries(std::string& page, std::size_t first, std::size_t count) {
  const PageView before(page);
  const std::size_t size = before.size();
  const std::size_t bytes = before.offset(first + count) - before.offset(first);
  page.erase(PageView::header_bytes + size * PageView::end_bytes + before.offset(first), bytes);
  page.erase(PageView::header_bytes + first * PageView::end_bytes, count * PageView::end_bytes);
  store_page_number(page.data() + 1, size - count);
  shift_ends(page, first, size - count, 0 - bytes);
}

}  // namespace armazem
