#include "archive/chain_reader.h"

#include <algorithm>
#include <utility>

namespace armazem::archive {
namespace {

// Each object costs a round trip, so many are read at once, as far as the memory allows.
constexpr std::size_t objects_ahead_max = 32;
constexpr std::uint64_t bytes_ahead_max = std::uint64_t{24} << 20;

}  // namespace

ChainReader::ChainReader(Bucket& bucket, std::uint64_t first, std::uint64_t last, std::launch launch)
    : bucket_(bucket), last_(last), launch_(launch), unopened_(first) {
  read_ahead();
}

// An object of unknown size is read alone. That read reports what is wrong.
std::uint64_t ChainReader::size_of(std::uint64_t number) {
  if (page_.empty() || page_.back().number < number) {
    const std::size_t count = std::min<std::size_t>(last_ - number + 1, Bucket::page_objects_max);
    page_ = bucket_.list(number - 1, count).value_or(std::vector<Bucket::Listed>());
  }
  const auto found = std::ranges::lower_bound(page_, number, {}, &Bucket::Listed::number);
  return found != page_.end() && found->number == number ? found->bytes : bytes_ahead_max;
}

void ChainReader::read_ahead() {
  while (downloads_.size() < objects_ahead_max && bytes_ahead_ < bytes_ahead_max &&
         unopened_ + downloads_.size() <= last_) {
    const std::uint64_t number = unopened_ + downloads_.size();
    const std::uint64_t bytes = size_of(number);
    if (!downloads_.empty() && bytes_ahead_ + bytes > bytes_ahead_max) break;
    bytes_ahead_ += bytes;
    const auto read = [&bucket = bucket_, number] { return bucket.read(number, Bucket::whole); };
    downloads_.push_back({std::async(launch_, read), bytes});
  }
  if (downloads_.empty()) return;
  const auto open = [number = unopened_++](std::future<Bytes> content) -> Result<OpenedObject> {
    Bytes bytes = content.get();
    if (!bytes) return fail(std::move(bytes.error()));
    if (!*bytes) return bad_object(number, "is missing");
    return open_object(number, **bytes);
  };
  opening_ = std::async(launch_, open, std::move(downloads_.front().content));
  bytes_ahead_ -= downloads_.front().bytes;
  downloads_.pop_front();
}

Result<OpenedObject> ChainReader::next() {
  Result<OpenedObject> object = opening_.get();
  const std::string expected = std::exchange(previous_hash_, object ? object->head.hash : "");
  if (!object && object.error().code != ErrorCode::data_damaged) return object;
  read_ahead();
  if (object && !expected.empty() && object->head.previous_hash != expected) {
    return bad_object(object->head.number, "does not continue the one before it");
  }
  return object;
}

}  // namespace armazem::archive
