#include "simulation/element_jobs.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <utility>
#include <vector>

#include "collections/list.h"
#include "collections/sorted_set.h"
#include "core/counter_text.h"

namespace armazem::sim {
namespace {

using Elements = std::vector<std::string>;
using Start = Container::Start;

// The places with an even number are lists, and the others are sorted sets.
constexpr std::uint64_t place_count = 4;
constexpr std::uint64_t elements_of_a_place = 12;

Key element_key(const std::string& name, std::uint64_t number = 0) {
  return Key::parse(name + " " + std::to_string(number)).value();
}

Elements first_elements(std::uint64_t place) {
  Elements elements;
  for (std::uint64_t i = 0; i < elements_of_a_place; ++i) {
    elements.push_back("element " + std::to_string(place * elements_of_a_place + i));
  }
  return elements;
}

Elements copies_of(const Collection& members) {
  Elements elements;
  for (const CollectionMember& member : members) elements.emplace_back(member.name);
  return elements;
}

// Returns the number that the key has, and stores `next` of it.
template <class Next>
std::int64_t exchange_number(TransactionView& view, Key name, const Next& next) {
  const std::size_t key = view.open(std::move(name));
  const std::int64_t number = parse_counter(view.get(key).bytes).value_or(0);
  Value value{std::to_string(next(number)), "text/plain", ValueForm::text};
  view.put(key, std::move(value), std::nullopt, TransactionView::Write::edit);
  return number;
}

template <class ListOrSet>
Elements read_elements(ListOrSet collection) {
  return copies_of(collection.read({0, collection.size()}));
}

Elements elements_in(TransactionView& view, std::uint64_t place) {
  const std::size_t key = view.open(element_key("place", place));
  return place % 2 == 0 ? read_elements(List(view, key)) : read_elements(SortedSet(view, key));
}

// Takes a range at the front, at the back or in the middle. It may be everything.
template <class ListOrSet>
Elements take_range(ListOrSet collection, std::uint64_t where, std::uint64_t length) {
  const std::uint64_t count = std::min(length, collection.size());
  const RankRange range{(collection.size() - count) * (where % 3) / 2, count};
  Elements elements = copies_of(collection.read(range));
  if (count > 0) collection.erase(range);
  collection.save();
  return elements;
}

Elements take_from(TransactionView& view, std::uint64_t place, std::uint64_t where, std::uint64_t length) {
  const std::size_t key = view.open(element_key("place", place));
  return place % 2 == 0 ? take_range(List(view, key), where, length) : take_range(SortedSet(view, key), where, length);
}

void add_to(TransactionView& view, std::size_t key, std::uint64_t place, const Elements& elements, Start start) {
  if (place % 2 == 0) {
    List list(view, key, start);
    for (const std::string& element : elements) list.insert(list.size() * (view.random() % 3) / 2, element);
    list.save();
  } else {
    SortedSet set(view, key, start);
    for (const std::string& element : elements) {
      set.put(element, set.score(element), static_cast<double>(view.random() % 10));
    }
    set.save();
  }
}

// The target is known only after a key has been read.
void move_elements(TransactionView& view) {
  const std::uint64_t source = view.random() % place_count;
  const std::uint64_t next_target = view.random() % place_count;
  const std::uint64_t where = view.random();
  const std::uint64_t length = std::uint64_t{1} << view.random() % 5;
  const auto target = static_cast<std::uint64_t>(
      exchange_number(view, element_key("target of", source), [&](std::int64_t) { return next_target; }));
  const Elements elements = take_from(view, source, where, length);
  add_to(view, view.open(element_key("place", target)), target, elements, Start::stored);
}

// The new collection is made in its place, or under another key and then renamed.
void rebuild_place(TransactionView& view) {
  const std::uint64_t place = view.random() % place_count;
  const bool renames = view.random() % 2 == 0;
  const Elements elements = elements_in(view, place);
  const std::size_t key = view.open(element_key("place", place));
  const std::size_t copy = renames ? view.open(element_key("copy")) : key;
  add_to(view, copy, place, elements, Start::empty);
  if (renames && view.get(copy).live) view.move(copy, key);
}

std::optional<std::string> fault_of_elements(TransactionView& view, bool is_filled) {
  Elements found;
  Elements expected;
  for (std::uint64_t place = 0; place < place_count; ++place) {
    std::ranges::move(elements_in(view, place), std::back_inserter(found));
    if (is_filled) std::ranges::move(first_elements(place), std::back_inserter(expected));
  }
  std::ranges::sort(found);
  std::ranges::sort(expected);
  Elements wrong;
  std::ranges::set_symmetric_difference(found, expected, std::back_inserter(wrong));
  if (wrong.empty()) return std::nullopt;
  return wrong.front() + " is there " + std::to_string(std::ranges::count(found, wrong.front())) + " times";
}

}  // namespace

// Some declare a key, which they may or may not use.
ElementTransaction::ElementTransaction(ElementJob job) : job_(job) {
  if (job.seed % 3 == 0) keys.push_back({element_key("place", job.seed / 3 % place_count)});
}

void ElementTransaction::run(TransactionView& view) {
  answer = {};
  seed = job_.seed;  // Otherwise it would come from the machine, and no run could be repeated.
  const std::size_t mark = view.open(element_key("filled"));
  const bool is_filled = view.get(mark).live;
  if (job_.kind == ElementJob::Kind::audit) {
    answer.moves = parse_counter(view.get(view.open(element_key("moves"))).bytes).value_or(0);
    answer.fault = fault_of_elements(view, is_filled);
    return;
  }
  if (!is_filled) {
    view.put(mark, {"1", "text/plain", ValueForm::text}, std::nullopt, TransactionView::Write::replacement);
    for (std::uint64_t place = 0; place < place_count; ++place) {
      add_to(view, view.open(element_key("place", place)), place, first_elements(place), Start::stored);
    }
  }
  if (job_.kind == ElementJob::Kind::move) {
    move_elements(view);
    answer.moves = 1 + exchange_number(view, element_key("moves"), [](std::int64_t moves) { return moves + 1; });
  } else {
    rebuild_place(view);
  }
  view.commit();
}

}  // namespace armazem::sim
