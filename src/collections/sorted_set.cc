#include "collections/sorted_set.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <string>
#include <tuple>
#include <unordered_set>

namespace armazem {
namespace {

std::string_view text_of(const ScoreBytes& score) noexcept { return {score.data(), score.size()}; }

std::string ranked_key(std::string_view score, std::string_view name) {
  std::string key;
  key.reserve(score.size() + name.size() + 1);
  key.append(score).append(name);
  return key;
}

std::string ranked_key(double score, std::string_view name) { return ranked_key(text_of(score_bytes(score)), name); }

}  // namespace

// ---- reading

Collection::iterator SortedSet::find_flat(std::string_view name) noexcept {
  view_->workspace().work += flat_.size();
  return std::ranges::find(flat_, name, &CollectionMember::name);
}

std::optional<double> SortedSet::score(std::string_view name) {
  if (!is_paged()) {
    const auto found = find_flat(name);
    return found != flat_.end() ? std::optional(score_in(found->value)) : std::nullopt;
  }
  const std::optional<std::string_view> found = names().find(key_of(name));
  if (!found) return std::nullopt;
  if (is_score(*found)) return score_in(*found);
  view_->workspace().note(Obstacle::damaged);
  return std::nullopt;
}

std::uint64_t SortedSet::rank_at(double score, Side side) {
  constexpr double infinity = std::numeric_limits<double>::infinity();
  if (side == Side::before) return score == -infinity ? 0 : rank_at(score, {}, Side::before);
  return score == infinity ? size() : rank_at(std::nextafter(score, infinity), {}, Side::before);
}

std::uint64_t SortedSet::rank_at(double score, std::string_view name, Side side) {
  std::string key = ranked_key(score, name);
  if (side == Side::after) key.push_back('\0');  // No text lies between the name and this one.
  if (is_paged()) return std::min(ranks().rank_of(key), size());
  const std::string_view whole = key;
  const CollectionMember bound{whole.substr(sizeof(ScoreBytes)), whole.substr(0, sizeof(ScoreBytes))};
  return static_cast<std::uint64_t>(std::ranges::lower_bound(flat_, bound, is_before_by_score) - flat_.begin());
}

// Usually all scores are equal, and then the tree can search.
std::uint64_t SortedSet::rank_at_name(std::string_view name, Side side) {
  if (empty()) return 0;
  const Collection first = read({0, 1});
  const Collection last = read({size() - 1, 1});
  if (first.empty() || last.empty()) return 0;
  if (first.front().value == last.front().value) return rank_at(score_in(first.front().value), name, side);
  std::uint64_t low = 0;
  for (std::uint64_t high = size(); low < high;) {
    const std::uint64_t middle = (low + high) / 2;
    const Collection found = read({middle, 1});
    if (found.empty()) break;
    if (side == Side::before ? found.front().name < name : found.front().name <= name) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

Collection SortedSet::read(RankRange range, Direction direction) {
  Collection found;
  if (!is_paged()) {
    walk_flat(range, direction, [&found](CollectionMember member) {
      found.push_back(member);
      return true;
    });
    return found;
  }
  ranks().walk(range, direction, Extent::whole, [this, &found](PageEntry entry) {
    const std::string_view score = entry.key.substr(0, sizeof(ScoreBytes));
    if (!is_score(score)) {
      view_->workspace().note(Obstacle::damaged);
      return false;
    }
    found.push_back({entry.key.substr(score.size()), score});
    return true;
  });
  return found;
}

Collection SortedSet::pick(std::int64_t count) {
  return pick_names(count, [this](std::uint64_t random) {
    const Collection found = read({random % size(), 1});
    return found.empty() ? std::nullopt : std::optional(found.front());
  });
}

// ---- writing

void SortedSet::expect(bool agreement) const noexcept {
  if (!agreement && !view_->workspace().is_void()) view_->workspace().note(Obstacle::damaged);
}

void SortedSet::put(std::string_view name, std::optional<double> old, double score) {
  if (old == score) return;
  changed_ = true;
  if (has_too_many_flat_members()) move_to_pages();
  const ScoreBytes bytes = score_bytes(score);
  if (is_paged()) {
    Tree by_rank = ranks();
    if (old) expect(by_rank.erase(ranked_key(*old, name)));
    expect(by_rank.put({ranked_key(text_of(bytes), name), {}}));
    names().put({key_of(name), text_of(bytes)});
    return;
  }
  if (old) std::erase_if(flat_, [name](const CollectionMember& member) { return member.name == name; });
  const CollectionMember added{name, text_of(new_flat_scores_.emplace_front(bytes))};
  flat_.insert(std::ranges::lower_bound(flat_, added, is_before_by_score), added);
}

void SortedSet::put(const Collection& members) {
  for (const CollectionMember& member : members) put(member.name, score(member.name), score_in(member.value));
}

void SortedSet::fill(const Collection& members) {
  if (is_too_many_for_flat(members.size())) {
    std::ignore = begin_pages();
    if (fill_trees(members)) return;
  }
  put(members);
}

bool SortedSet::erase(std::string_view name) {
  if (has_too_many_flat_members()) move_to_pages();
  const std::optional<double> old = score(name);
  if (!old) return false;
  changed_ = true;
  if (is_paged()) {
    names().erase(key_of(name));
    expect(ranks().erase(ranked_key(*old, name)));
  } else {
    std::erase_if(flat_, [name](const CollectionMember& member) { return member.name == name; });
  }
  return true;
}

void SortedSet::erase(RankRange range) {
  if (range.count == 0) return;
  changed_ = true;
  if (!is_paged()) return erase_flat(range);
  Tree by_name = names();
  Tree by_rank = ranks();
  if (range.count == size()) {
    by_name.clear();
    by_rank.clear();
    return;
  }
  for (const CollectionMember& member : read(range)) expect(by_name.erase(key_of(member.name)));
  by_rank.erase(range);
}

void SortedSet::save() {
  if (should_be_paged()) move_to_pages();
  store();
}

// A flat record that came through HTTP may have a name twice. Its lowest score counts, as it did for `score`.
void SortedSet::move_to_pages() {
  Collection flat = begin_pages();
  std::unordered_set<std::string_view, TextHash> seen;
  std::erase_if(flat, [&seen](const CollectionMember& member) { return !seen.insert(member.name).second; });
  fill_trees(flat);
}

bool SortedSet::fill_trees(const Collection& members) {
  const std::size_t work = work_after_paging(members);
  if (!add_names(members)) return false;
  std::size_t key_bytes = 0;
  for (const CollectionMember& member : members) key_bytes += member.value.size() + member.name.size();
  std::string keys;
  keys.reserve(key_bytes);  // The entries point into it.
  Collection entries;
  entries.reserve(members.size());
  for (const CollectionMember& member : members) {
    const std::size_t begin = keys.size();
    entries.push_back({std::string_view(keys.append(member.value).append(member.name)).substr(begin)});
  }
  fill_tree(ranks(), std::move(entries));
  view_->workspace().work = work;
  return true;
}

}  // namespace armazem
