#include "collections/container.h"

#include <algorithm>
#include <random>
#include <ranges>
#include <string>
#include <tuple>
#include <unordered_set>
#include <utility>
#include <vector>

#include "collections/name_hash.h"
#include "core/byte_codec.h"
#include "core/limits.h"
#include "core/random_numbers.h"

namespace armazem {
namespace {

constexpr std::size_t bulk_member_work = 64;
constexpr std::size_t length_prefix_bytes = 2;
// Beyond this part of all members, reading them all is cheaper than picking different ones.
constexpr std::uint64_t picked_part_max = 8;
// A few members may take most of the picks, if each is alone in its page.
constexpr std::uint64_t tries_per_pick_max = 8;

// This is the cost of decoding or encoding it. A record of the usual size stays in the processor's cache.
std::size_t work_of_flat(std::size_t members, std::size_t bytes) noexcept {
  const bool is_small = members <= limits::flat_members_max && bytes <= limits::flat_bytes_max;
  return is_small ? 8 * members + bytes / 32 : 32 * members + bytes / 4;
}

std::size_t scaled_to_page(std::size_t limit, std::size_t page_bytes) noexcept {
  return limit * page_bytes / limits::page_bytes_default;
}

}  // namespace

bool fits_shape(const Head& head, Shape shape) noexcept {
  if (head.trees.size() != row_of(shape).trees) return false;
  return shape == Shape::stream ? !head.state.empty() : head.state.empty() && head.count() > 0;
}

Container::Container(TransactionView& view, std::size_t key, Shape shape, Start start)
    : view_(&view), changed_(start == Start::empty), key_(key), shape_(shape), start_(start) {
  const TransactionView::Entry entry = view.get(key);
  if (start == Start::empty || !entry.live) return;
  if (entry.content_type != row_of(shape).content_type) {
    problem_ = Problem::other_shape;
  } else if (entry.form == ValueForm::paged) {
    head_ = Head::decode(entry.bytes);
    const bool is_whole =
        head_ && fits_shape(*head_, shape) &&
        (shape != Shape::sorted_set || head_->trees.back().count == head_->count() || view.workspace().is_void());
    if (is_whole) return;
    head_.reset();
    view.workspace().note(Obstacle::damaged);
  } else if (std::optional<Collection> members = decode_collection(entry.bytes, shape)) {
    flat_ = std::move(*members);
    view.workspace().work += work_of_flat(flat_.size(), entry.bytes.size());
  } else {
    view.workspace().work += entry.bytes.size();
    problem_ = Problem::malformed;
  }
}

void Container::refuse_as_malformed() noexcept {
  flat_.clear();
  problem_ = Problem::malformed;
}

// ---- the two forms

std::size_t Container::flat_bytes() const noexcept {
  std::size_t bytes = 0;
  for (const CollectionMember& member : flat_) bytes += member.name.size() + member.value.size() + length_prefix_bytes;
  return bytes;
}

bool Container::is_too_many_for_flat(std::size_t members) const noexcept {
  return members > scaled_to_page(limits::flat_members_max, view_->page_bytes());
}

bool Container::should_be_paged() const noexcept {
  if (!changed_ || head_) return false;
  return has_too_many_flat_members() || flat_bytes() > scaled_to_page(limits::flat_bytes_max, view_->page_bytes());
}

Collection Container::begin_pages() {
  Head& head = head_.emplace();
  head.id = view_->new_collection_id();
  head.has_sizes = true;
  head.trees.resize(row_of(shape_).trees);
  changed_ = true;
  return std::exchange(flat_, {});
}

std::size_t Container::work_after_paging(const Collection& members) const noexcept {
  return view_->workspace().work + members.size() * bulk_member_work;
}

void Container::walk_flat(RankRange range, Direction direction, const MemberVisitor& visit) const {
  for (std::uint64_t i = 0; i < range.count; ++i) {
    if (!visit(flat_[range.first + (direction == Direction::forward ? i : range.count - 1 - i)])) return;
  }
}

void Container::erase_flat(RankRange range) {
  const auto first = flat_.begin() + static_cast<std::ptrdiff_t>(range.first);
  flat_.erase(first, first + static_cast<std::ptrdiff_t>(range.count));
}

void Container::store() {
  if (!std::exchange(changed_, false)) return;
  const bool replaces = start_ == Start::empty;
  const TransactionView::Write write = replaces ? TransactionView::Write::replacement : TransactionView::Write::edit;
  const TransactionView::Entry old = view_->get(key_);
  const std::optional<std::uint64_t> expires_at_ms = replaces ? std::nullopt : old.expires_at_ms;
  if (head_) {
    // An empty head is put, too, so that its removal does not drop pages a second time.
    view_->put(key_, {head_->encode(), std::string(row_of(shape_).content_type), ValueForm::paged}, expires_at_ms,
               write);
  } else if (!flat_.empty()) {
    Value value = encode_collection(flat_, shape_);
    view_->workspace().work += work_of_flat(flat_.size(), value.bytes.size());
    view_->put(key_, std::move(value), expires_at_ms, write);
  }
  if (!empty() || shape_ == Shape::stream) return;
  if (replaces) return view_->remove_if_stored(key_);
  if (view_->get(key_).live) view_->remove(key_, write);
}

// NOLINTBEGIN(bugprone-unchecked-optional-access): These are only called for a paged collection.
Head& Container::head() noexcept { return *head_; }

Tree Container::tree(std::size_t which, Tree::Order order) noexcept {
  const bool is_index = which > 0 && which + 1 == head_->trees.size();
  const std::optional<Shape> sized_as = head_->has_sizes && !is_index ? std::optional(shape_) : std::nullopt;
  return {view_->workspace(), *head_, which, order, view_->page_bytes(), sized_as};
}

std::string Container::key_of(std::string_view name) const { return key_of_name(head_->id, shape_, name); }
// NOLINTEND(bugprone-unchecked-optional-access)

// ---- the tree of names

CollectionMember Container::named_member(PageEntry entry) const noexcept {
  const bool is_whole = entry.key.size() >= name_hash_bytes && (shape_ != Shape::sorted_set || is_score(entry.value));
  if (is_whole) return {entry.key.substr(name_hash_bytes), entry.value};
  view_->workspace().note(Obstacle::damaged);
  return {};
}

bool Container::fill_tree(Tree empty_tree, Collection entries) {
  if (!std::ranges::is_sorted(entries, {}, &CollectionMember::name)) sort_by_name(entries);
  if (std::ranges::adjacent_find(entries, {}, &CollectionMember::name) != entries.end()) return false;
  constexpr std::size_t entries_at_once = 4'096;
  std::vector<PageEntry> part;
  for (const auto& some : entries | std::views::chunk(entries_at_once)) {
    part.clear();
    for (const CollectionMember& entry : some) part.push_back({entry.name, entry.value});
    empty_tree.append(part);
  }
  return true;
}

bool Container::add_names(const Collection& members) {
  std::size_t key_bytes = 0;
  for (const CollectionMember& member : members) key_bytes += name_hash_bytes + member.name.size();
  std::string keys;
  keys.reserve(key_bytes);  // The entries point into it.
  Collection entries;
  entries.reserve(members.size());
  for (const CollectionMember& member : members) {
    const std::size_t begin = keys.size();
    entries.push_back({std::string_view(keys.append(key_of(member.name))).substr(begin), member.value});
  }
  const std::size_t work = work_after_paging(members);
  const bool has_added = fill_tree(names(), std::move(entries));
  view_->workspace().work = work;
  return has_added;
}

void Container::walk_names(Extent extent, const MemberVisitor& visit) {
  if (!head_) return walk_flat({0, size()}, Direction::forward, visit);
  std::uint64_t visited = 0;
  bool goes_on = true;
  names().walk_from({}, extent, [&](PageEntry entry) {
    ++visited;
    goes_on = visit(named_member(entry));
    return goes_on;
  });
  const bool is_complete = goes_on && !view_->workspace().is_void();
  if (is_complete && visited != size()) view_->workspace().note(Obstacle::damaged);
}

Collection Container::all_names() {
  if (!head_) return flat_;
  Collection members;
  walk_names(Extent::whole, [&members](CollectionMember member) {
    members.push_back(member);
    return true;
  });
  return members;
}

// Names with the same hash are never divided between two pages, because a cursor could not point between them.
MemberPage Container::scan_names(std::uint64_t cursor, std::size_t count) {
  if (!head_) return {flat_};
  MemberPage page;
  if (cursor >= name_hash_end) cursor = 0;  // Another server has given it.
  std::uint64_t last_hash = cursor;
  names().walk_from(key_of_name_hash(cursor), Extent::may_stop_early, [&](PageEntry entry) {
    const std::uint64_t hash = get_u64(entry.key.substr(0, name_hash_bytes));
    if (std::exchange(last_hash, hash) != hash && page.members.size() >= count) {
      page.cursor = hash;
      return false;
    }
    page.members.push_back(named_member(entry));
    return true;
  });
  return page;
}

Collection Container::pick_names(std::int64_t count, const Picker& pick_one) {
  const auto wanted = count < 0 ? 0 - static_cast<std::uint64_t>(count) : static_cast<std::uint64_t>(count);
  if (!head_ || wanted > size() / picked_part_max) return pick_from(all_names(), count);
  Collection picked;
  std::unordered_set<const char*> seen;
  const std::uint64_t seed = view_->random();
  std::uint64_t missing = 0;
  for (std::uint64_t tries = 0; picked.size() + missing < wanted; ++tries) {
    if (tries > wanted * tries_per_pick_max) return pick_from(all_names(), count);
    const std::optional<CollectionMember> member = pick_one(nth_random_number(seed, tries));
    if (!member) {
      ++missing;
    } else if (count < 0 || seen.insert(member->name.data()).second) {
      picked.push_back(*member);
    }
  }
  return picked;
}

Collection Container::pick_from(Collection members, std::int64_t count) {
  if (members.empty() || std::cmp_greater_equal(count, members.size())) return members;
  std::minstd_rand random(static_cast<std::minstd_rand::result_type>(view_->random()));
  Collection picked;
  if (count >= 0) {
    std::ranges::sample(members, std::back_inserter(picked), count, random);
    std::ranges::shuffle(picked, random);
  } else {
    std::uniform_int_distribution<std::size_t> any(0, members.size() - 1);
    std::generate_n(std::back_inserter(picked), -count, [&] { return members[any(random)]; });
  }
  return picked;
}

}  // namespace armazem
