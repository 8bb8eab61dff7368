#include "service/value_lengths.h"

#include <algorithm>

#include "collections/any_shape.h"

namespace armazem {
namespace {

// The members of flat collections are counted on the caller's loop. This many bytes take about a millisecond.
constexpr std::size_t counted_bytes_max = std::size_t{512} << 10;

class LengthsRead final : public Transaction {
 public:
  void run(TransactionView& view) override {
    lengths.assign(keys.size(), {});
    for (std::size_t i = 0; i < keys.size(); ++i) {
      const TransactionView::Entry entry = view.get(i);
      if (!entry.live) continue;
      lengths[i] = {shape_of(entry.content_type), std::nullopt};
      if (keys[i].with_value) lengths[i].count = count_of_members(entry.bytes, entry.content_type, entry.form);
    }
  }

  std::vector<ValueLength> lengths;
};

}  // namespace

Task<Result<std::vector<ValueLength>>> LengthReader::read(std::span<const Key> keys) const {
  if (keys.empty()) co_return std::vector<ValueLength>();
  LengthsRead shapes;
  shapes.client = client;
  for (const Key& key : keys) shapes.keys.push_back({key, false});
  Result<Transactor::Done> done = co_await transactor.read(shapes, transactor.bytes_max(), deadline);
  if (!done) co_return fail(done.error());
  if (*done != Transactor::Done::yes) co_return fail(ErrorCode::internal, "the keys do not fit into one read");

  std::vector<std::size_t> left;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (shapes.lengths[i].shape.value_or(Shape::string) != Shape::string) left.push_back(i);
  }
  // Usually one read has them all. If they are too large for that, half as many are tried.
  for (std::size_t at_once = left.size(); !left.empty(); at_once = std::min(at_once, left.size())) {
    if (deadline.expired(MonotonicClock::now())) co_return fail(ErrorCode::overloaded, "counting took too long");
    const std::size_t first = left.size() - at_once;
    LengthsRead counts;
    counts.client = client;
    for (std::size_t i = first; i < left.size(); ++i) counts.keys.push_back({keys[left[i]], true});
    const std::size_t bytes_max = at_once == 1 ? transactor.bytes_max() : counted_bytes_max;
    done = co_await transactor.read(counts, bytes_max, deadline);
    if (!done) co_return fail(done.error());
    if (*done == Transactor::Done::yes) {
      for (std::size_t i = 0; i < at_once; ++i) shapes.lengths[left[first + i]] = counts.lengths[i];
      left.resize(first);
    } else if (at_once == 1) {
      left.pop_back();  // It was stored with a higher --value-max, and stays without a count.
    } else {
      at_once /= 2;
    }
    if (!left.empty()) co_await others_first(turn);
  }
  co_return std::move(shapes.lengths);
}

}  // namespace armazem
