#include "adapters/rocksdb/write/writer_pages.h"

#include <utility>

#include "core/limits.h"

namespace armazem::rocks {
namespace {

constexpr std::size_t kept_entry_bytes = 96;  // This is the table's node and bucket.
// A page with one large element is not read again soon.
constexpr std::size_t kept_page_bytes_max = 4 * limits::page_bytes_max;

std::size_t memory_of(const std::string& bytes) noexcept { return kept_entry_bytes + bytes.capacity(); }

}  // namespace

bool WriterPages::take(PageSlot& page) {
  const auto found = pages_.find(page.name);
  if (found == pages_.end() || found->second.empty()) return false;
  bytes_ -= memory_of(found->second);
  page.bytes.swap(found->second);
  bytes_ += memory_of(found->second);
  page.state = Slot::State::loaded;
  page.is_checked = true;
  return true;
}

void WriterPages::give_back(PageSlot& page) {
  const auto [found, is_new] = pages_.try_emplace(page.name);
  if (!is_new) bytes_ -= memory_of(found->second);
  if (!page.is_usable() || !page.is_checked || page.bytes.capacity() > kept_page_bytes_max) {
    pages_.erase(found);
    return;
  }
  found->second.swap(page.bytes);
  bytes_ += memory_of(found->second);
  while (bytes_ > bytes_max_) forget_some();
}

// Going round the buckets chooses pages at random, and costs nothing while they are used.
void WriterPages::forget_some() {
  next_bucket_ = (next_bucket_ + 1) % pages_.bucket_count();
  if (pages_.begin(next_bucket_) == pages_.end(next_bucket_)) return;
  const auto forgotten = pages_.find(pages_.begin(next_bucket_)->first);
  bytes_ -= memory_of(forgotten->second);
  pages_.erase(forgotten);
}

}  // namespace armazem::rocks
