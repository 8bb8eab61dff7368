#include "service/lister.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "service/failover_wait.h"
#include "service/trusted_cache.h"

namespace armazem {
namespace {

void append(ScanPage& page, ScanPage more) {
  page.next_after = std::move(more.next_after);
  page.read_bytes += more.read_bytes;
  if (page.entries.empty()) {
    page.entries = std::move(more.entries);
  } else {
    std::ranges::move(more.entries, std::back_inserter(page.entries));
  }
}

std::size_t bytes_of(const ScanEntry& entry) noexcept {
  return entry.key.text().size() + entry.record.value.bytes.size();
}

std::size_t bytes_of(const ScanPage& page) noexcept {
  std::size_t bytes = 0;
  for (const ScanEntry& entry : page.entries) bytes += bytes_of(entry);
  return bytes;
}

// The beginning of a key up to the first delimiter after the prefix, and that; empty if there is none.
std::string group_of(const std::string& key, const ListRequest& request) {
  const std::size_t at = key.find(request.delimiter, request.prefix.size());
  return at == key.npos ? std::string() : key.substr(0, at + request.delimiter.size());
}

bool names_group(const std::optional<std::string>& position, const ListRequest& request) {
  return position && !position->empty() && group_of(*position, request) == *position;
}

}  // namespace

std::size_t bytes_of(const ListPage& page) noexcept {
  std::size_t bytes = bytes_of(static_cast<const ScanPage&>(page));
  for (const std::string& prefix : page.prefixes) bytes += prefix.size();
  return bytes;
}

Task<Result<ListPage>> Lister::page(ListRequest request, Deadline deadline) {
  const Semaphore::Place place(pages_);
  if (!place) co_return fail(ErrorCode::overloaded, "too many lists are being made");
  if (!request.delimiter.empty()) co_return co_await grouped_page(std::move(request), deadline);
  const MonotonicTime stop = time_.now() + std::min(request.time_max, options_.page_time);
  const std::uint64_t now_ms = request.is_for_deleting ? 0 : time_.wall_ms();
  ScanRequest scan{std::move(request.prefix), std::move(request.after), request.entries_max,
                   request.bytes_max,         request.keys_only,        now_ms};
  ListPage page;
  // A store looks at a bounded number of records at a time, dead ones included; so its pages may be short.
  while (true) {
    scan.read_bytes_max = request.read_bytes_max - page.read_bytes;
    auto scanning = request.moment != nullptr ? request.moment->scan(scan, deadline) : scan_store(scan, deadline);
    Result<ScanPage> found = co_await std::move(scanning);
    if (!found) co_return fail(std::move(found.error()));
    if (request.is_for_deleting && cache_ != nullptr) {
      Result<void> removed = co_await remove_from_cache(std::move(found->passed));
      if (!removed) co_return fail(std::move(removed.error()));
    }
    const std::size_t bytes = bytes_of(*found);
    const std::size_t entries = found->entries.size();
    append(page, std::move(*found));
    const bool full = entries == scan.limit || bytes >= scan.bytes_max || page.read_bytes >= request.read_bytes_max;
    if (full || !page.next_after || time_.now() >= stop) co_return page;
    scan.limit -= entries;
    scan.bytes_max -= bytes;
    scan.after = page.next_after;
  }
}

Task<Result<ScanPage>> Lister::scan_store(const ScanRequest& request, Deadline deadline) {
  FailoverWait wait(time_, options_.failover_wait, deadline);
  co_return co_await wait.repeat([&] { return store_.scan(request, deadline); });
}

Task<Result<void>> Lister::remove_from_cache(std::vector<Key> keys) {
  std::vector<CacheWrite> removals;
  removals.reserve(keys.size());
  for (Key& key : keys) removals.push_back({std::move(key)});
  co_return co_await cache_->update(removals);
}

// One scan for each group: the next one begins after all keys of the group.
//
// A position that is the name of a group says that the group was listed. Any other is a key. A scan may end on a dead
// key inside a group; that group is still to be listed. If such a key is the name of its group, a NUL follows it.
Task<Result<ListPage>> Lister::grouped_page(ListRequest request, Deadline deadline) {
  const MonotonicTime stop = time_.now() + std::min(request.time_max, options_.page_time);
  const bool keys_only = request.keys_only || request.prefixes_only;
  ScanRequest scan{request.prefix, {}, 1, request.bytes_max, keys_only, time_.wall_ms()};
  ListPage page;
  page.next_after = request.after;
  std::size_t room = request.entries_max;
  while (true) {
    scan.after = page.next_after;
    if (names_group(scan.after, request)) {
      scan.after->push_back('\xFF');  // keys are UTF-8, so none of the group is greater
    } else if (scan.after && scan.after->ends_with('\0')) {
      scan.after->pop_back();
    }
    scan.read_bytes_max = request.read_bytes_max - page.read_bytes;
    Result<ScanPage> found = co_await scan_store(scan, deadline);
    if (!found) co_return fail(std::move(found.error()));
    page.read_bytes += found->read_bytes;
    std::string group;
    for (ScanEntry& entry : found->entries) {
      group = group_of(entry.key.text(), request);
      const bool wanted = !group.empty() || !request.prefixes_only;
      if (wanted && room == 0) co_return page;  // only now, so that the last page knows that it is the last
      page.next_after = group.empty() ? entry.key.text() : group;
      if (!group.empty()) page.prefixes.push_back(group);
      if (wanted) --room;
      if (!group.empty()) break;
      if (wanted) page.entries.push_back(std::move(entry));
    }
    if (group.empty()) {
      page.next_after = std::move(found->next_after);
      if (names_group(page.next_after, request)) page.next_after->push_back('\0');
    }
    const std::size_t bytes = bytes_of(page);
    const bool full = bytes >= request.bytes_max || page.read_bytes >= request.read_bytes_max;
    if (full || !page.next_after || time_.now() >= stop) co_return page;
    scan.bytes_max = request.bytes_max - bytes;
    // After a group there is probably another one.
    scan.limit = group.empty() ? std::min(2 * scan.limit, limits::scan_entries_max) : 1;
  }
}

}  // namespace armazem
