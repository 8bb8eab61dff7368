#include "io/sorter.h"

#include <endian.h>
#include <fcntl.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>

#include "core/text.h"

namespace armazem::io {
namespace {

constexpr std::size_t run_read_bytes = std::size_t{16} << 10;
constexpr std::size_t run_write_bytes = std::size_t{256} << 10;

// An entry is these sizes, its key and its value.
struct EntrySizes {
  std::uint32_t key;
  std::uint32_t value;

  [[nodiscard]] std::size_t total() const noexcept { return sizeof(EntrySizes) + key + value; }
};

EntrySizes sizes_at(const char* entry) noexcept {
  EntrySizes sizes{};
  std::memcpy(&sizes, entry, sizeof sizes);
  return sizes;
}

std::string_view key_at(const char* entry) noexcept { return {entry + sizeof(EntrySizes), sizes_at(entry).key}; }

Result<void> visit_entry(const Sorter::Visitor& visit, const char* entry) {
  return visit(key_at(entry), {key_at(entry).end(), sizes_at(entry).value});
}

std::pair<std::uint64_t, std::uint64_t> start_of_key(std::string_view key) noexcept {
  std::array<std::uint64_t, 2> words{};
  std::memcpy(words.data(), key.data(), std::min(key.size(), sizeof words));
  return {be64toh(words[0]), be64toh(words[1])};
}

}  // namespace

// It holds the key of its first entry, but a large value only while that is visited.
class Sorter::Run {
 public:
  Run(const File& file, std::uint64_t begin, std::uint64_t end) noexcept : file_(&file), offset_(begin), end_(end) {}

  [[nodiscard]] bool is_at_end() const noexcept { return offset_ + at_ == end_; }
  [[nodiscard]] bool is_after(const Run& other) const noexcept {
    return start_ != other.start_ ? start_ > other.start_ : key_at(entry()) > key_at(other.entry());
  }

  Result<void> read_key() {
    if (auto read = hold(sizeof(EntrySizes)); !read) return read;
    if (auto read = hold(sizeof(EntrySizes) + sizes_at(entry()).key); !read) return read;
    start_ = start_of_key(key_at(entry()));
    return {};
  }

  Result<void> pass_entry(const Visitor& visit) {
    const std::size_t bytes = sizes_at(entry()).total();
    if (auto read = hold(bytes); !read) return read;
    if (auto visited = visit_entry(visit, entry()); !visited) return visited;
    at_ += bytes;
    if (bytes > run_read_bytes) free_buffer(buffer_);
    return is_at_end() ? Result<void>() : read_key();
  }

 private:
  [[nodiscard]] const char* entry() const noexcept { return &buffer_[at_]; }

  Result<void> hold(std::size_t bytes) {
    if (at_ + bytes <= buffer_.size()) return {};
    offset_ += std::exchange(at_, 0);
    Result<void> read = file_->read(offset_, std::max(bytes, run_read_bytes), buffer_);
    return !read || buffer_.size() >= bytes ? read : fail(ErrorCode::internal, "a file for sorting is too short");
  }

  const File* file_;
  std::uint64_t offset_;  // The buffer begins here.
  std::uint64_t end_;
  std::string buffer_;
  std::size_t at_ = 0;
  std::pair<std::uint64_t, std::uint64_t> start_;
};

Result<void> Sorter::add(std::string_view key, std::string_view value) {
  const EntrySizes sizes{static_cast<std::uint32_t>(key.size()), static_cast<std::uint32_t>(value.size())};
  places_.push_back({start_of_key(key), static_cast<std::uint32_t>(held_.size())});
  held_.append(std::bit_cast<std::array<char, sizeof sizes>>(sizes).data(), sizeof sizes).append(key).append(value);
  return held_.size() + places_.size() * sizeof(Place) < run_bytes_ ? Result<void>() : write_run();
}

Result<void> Sorter::drain(const Visitor& visit) {
  if (file_) {
    if (auto written = places_.empty() ? Result<void>() : write_run(); !written) return written;
    free_buffer(held_);
  }
  if (const std::optional<File> file = std::exchange(file_, {})) return merge_runs(*file, visit);
  sort_held();
  for (const Place& place : places_) {
    if (auto visited = visit_entry(visit, &held_[place.at]); !visited) return visited;
  }
  return {};
}

void Sorter::sort_held() {
  std::ranges::sort(places_, [this](const Place& a, const Place& b) {
    return a.start != b.start ? a.start < b.start : key_at(&held_[a.at]) < key_at(&held_[b.at]);
  });
}

Result<void> Sorter::write_run() {
  if (!file_) {
    const std::filesystem::path path = folder_ / "sorting";
    Result<File> opened = File::open(path, O_RDWR | O_CREAT | O_EXCL);
    if (!opened) return fail(opened.error());
    ::unlink(path.c_str());
    file_ = std::move(*opened);
  }
  const File& file = *file_;
  sort_held();
  std::string sorted;
  for (const Place& place : places_) {
    sorted.append(held_, place.at, sizes_at(&held_[place.at]).total());
    if (sorted.size() < run_write_bytes && &place != &places_.back()) continue;
    if (auto written = file.write(sorted); !written) return written;
    sorted.clear();
  }
  run_ends_.push_back((run_ends_.empty() ? 0 : run_ends_.back()) + held_.size());
  held_.clear();
  places_.clear();
  return {};
}

Result<void> Sorter::merge_runs(const File& file, const Visitor& visit) const {
  std::vector<Run> runs;
  runs.reserve(run_ends_.size());
  std::vector<Run*> heap;
  for (std::uint64_t begin = 0; const std::uint64_t end : run_ends_) {
    heap.push_back(&runs.emplace_back(file, std::exchange(begin, end), end));
    if (auto read = heap.back()->read_key(); !read) return read;
  }
  const auto is_later = [](const Run* a, const Run* b) { return a->is_after(*b); };
  std::ranges::make_heap(heap, is_later);
  while (!heap.empty()) {
    std::ranges::pop_heap(heap, is_later);
    if (auto passed = heap.back()->pass_entry(visit); !passed) return passed;
    if (heap.back()->is_at_end()) heap.pop_back();
    else std::ranges::push_heap(heap, is_later);
  }
  return {};
}

}  // namespace armazem::io
