#include "archive/chain_reader.h"

#include <utility>

namespace armazem::archive {
namespace {

// Small objects cost a round trip each, so many are read at once. Large ones cost memory, so only the next one is.
constexpr std::size_t objects_ahead = 16;
constexpr std::size_t small_object_bytes = std::size_t{256} << 10;

}  // namespace

ChainReader::ChainReader(Bucket& bucket, std::uint64_t first, std::uint64_t last, std::launch launch)
    : bucket_(bucket), last_(last), launch_(launch), unopened_(first) {
  read_ahead();
}

void ChainReader::read_ahead() {
  while (beginnings_.size() < objects_ahead && unopened_ + beginnings_.size() <= last_) {
    const std::uint64_t number = unopened_ + beginnings_.size();
    beginnings_.push_back(
        std::async(launch_, [&bucket = bucket_, number] { return bucket.read(number, small_object_bytes); }));
  }
  if (beginnings_.empty()) return;
  const auto open = [&bucket = bucket_, number = unopened_++](std::future<Bytes> beginning) -> Result<OpenedObject> {
    Bytes bytes = beginning.get();
    if (bytes && *bytes && (*bytes)->size() == small_object_bytes) bytes = bucket.read(number, Bucket::whole);
    if (!bytes) return fail(std::move(bytes.error()));
    if (!*bytes) return bad_object(number, "is missing");
    return open_object(number, **bytes);
  };
  opening_ = std::async(launch_, open, std::move(beginnings_.front()));
  beginnings_.pop_front();
}

Result<OpenedObject> ChainReader::next() {
  Result<OpenedObject> object = opening_.get();
  if (!object) return object;
  if (!previous_hash_.empty() && object->head.previous_hash != previous_hash_) {
    return bad_object(object->head.number, "does not continue the one before it");
  }
  previous_hash_ = object->head.hash;
  read_ahead();
  return object;
}

}  // namespace armazem::archive
