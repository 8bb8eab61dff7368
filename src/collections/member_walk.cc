#include "collections/member_walk.h"

#include <algorithm>
#include <utility>

#include "collections/name_hash.h"
#include "collections/stream.h"
#include "core/byte_codec.h"
#include "core/limits.h"

namespace armazem {
namespace {

bool has_order(Shape shape) noexcept { return shape == Shape::list || shape == Shape::sorted_set; }

bool is_piece_full(const WalkedMembers& found, const WalkRequest& request, const TransactionView& view) noexcept {
  return found.members.size() >= request.members_max || found.bytes >= request.bytes_max ||
         view.workspace().loaded_bytes() >= request.loaded_bytes_max;
}

std::optional<WalkedMembers> walk_stream(TransactionView& view, std::size_t key, const WalkRequest& request) {
  Stream stream(view, key);
  if (stream.problem() != Container::Problem::none) return std::nullopt;
  WalkedMembers found;
  found.count = stream.length();
  const std::uint64_t total = request.only_entries ? found.count : stream.member_count();
  if (request.cursor >= total) return found;
  const auto take = [&](CollectionMember member) {
    found.members.push_back(member);
    found.bytes += flat_size_of(member, Shape::stream);
    return !is_piece_full(found, request, view);
  };
  const RankRange range{request.direction == Direction::forward ? request.cursor : 0, total - request.cursor};
  if (request.only_entries) {
    stream.walk_entry_members(range, request.direction, Extent::may_stop_early, take);
  } else {
    stream.walk_members(request.cursor, Extent::may_stop_early, take);
  }
  if (found.members.size() < range.count) found.next = request.cursor + found.members.size();
  return found;
}

// A flat hash or set is walked by position, and a paged one by the hashes of its names. Cursors of positions begin at
// `name_hash_end`, so a walk starts again if the collection has changed its form.
class MemberWalk : public Container {
 public:
  MemberWalk(TransactionView& view, std::size_t key, Shape shape, const WalkRequest& request)
      : Container(view, key, shape, Start::stored), walked_shape_(shape), request_(request) {}

  WalkedMembers run() && {
    found_.count = size();
    if (has_order(walked_shape_)) {
      walk_positions(request_.cursor, request_.direction);
    } else if (is_paged()) {
      walk_hashes(request_.cursor < name_hash_end ? request_.cursor : 0);
    } else {
      if (size() <= limits::flat_members_max) request_.members_max = WalkRequest::unlimited;
      walk_positions(std::max(request_.cursor, name_hash_end) - name_hash_end, Direction::forward);
      if (found_.next) *found_.next += name_hash_end;
    }
    return std::move(found_);
  }

 private:
  [[nodiscard]] bool is_full() const noexcept { return is_piece_full(found_, request_, *view_); }

  bool take(CollectionMember member) {
    found_.members.push_back(member);
    found_.bytes += flat_size_of(member, walked_shape_);
    return !is_full();
  }

  bool take_ranked(PageEntry entry) {
    const std::string_view score = entry.key.substr(0, sizeof(ScoreBytes));
    if (is_score(score)) return take({entry.key.substr(score.size()), score});
    view_->workspace().note(Obstacle::damaged);
    return false;
  }

  void walk_positions(std::uint64_t passed, Direction direction) {
    if (passed >= size()) return;
    const RankRange range{direction == Direction::forward ? passed : 0, size() - passed};
    if (!is_paged()) {
      walk_flat(range, direction, [this](CollectionMember member) { return take(member); });
    } else if (walked_shape_ == Shape::list) {
      const auto visit = [this](PageEntry entry) { return take({entry.value}); };
      tree(0, Tree::Order::by_position).walk(range, direction, Extent::may_stop_early, visit);
    } else {
      const auto visit = [this](PageEntry entry) { return take_ranked(entry); };
      tree(1, Tree::Order::by_key_with_ranks).walk(range, direction, Extent::may_stop_early, visit);
    }
    if (found_.members.size() < range.count) found_.next = passed + found_.members.size();
  }

  // Names with the same hash stay in one piece, because a cursor could not point between them.
  void walk_hashes(std::uint64_t first) {
    std::uint64_t last = first;
    names().walk_from(key_of_name_hash(first), Extent::may_stop_early, [this, &last](PageEntry entry) {
      const std::uint64_t hash = get_u64(entry.key.substr(0, name_hash_bytes));
      if (std::exchange(last, hash) != hash && !found_.members.empty() && is_full()) {
        found_.next = hash;
        return false;
      }
      take(named_member(entry));
      return true;
    });
    const bool has_seen_all = first == 0 && !found_.next && !view_->workspace().is_void();
    if (has_seen_all && found_.members.size() != size()) view_->workspace().note(Obstacle::damaged);
  }

  Shape walked_shape_;
  WalkRequest request_;
  WalkedMembers found_;
};

}  // namespace

std::optional<WalkedMembers> walk_members(TransactionView& view, std::size_t key, const WalkRequest& request) {
  const Shape shape = shape_of(view.get(key).content_type);
  if (shape == Shape::string) return std::nullopt;
  if (shape == Shape::stream) return walk_stream(view, key, request);
  MemberWalk walk(view, key, shape, request);
  if (walk.problem() != Container::Problem::none) return std::nullopt;
  return std::move(walk).run();
}

Value encode_walked(Collection members, Shape shape) {
  if (!has_order(shape)) std::ranges::sort(members, {}, &CollectionMember::name);
  return encode_collection(members, shape);
}

std::optional<Value> assembled_value(TransactionView& view, std::size_t key, std::size_t bytes_max) {
  const TransactionView::Entry entry = view.get(key);
  if (entry.form != ValueForm::paged) return entry.value();
  std::optional<WalkedMembers> all = walk_members(view, key, {.bytes_max = bytes_max + 1});
  if (!all) view.workspace().note(Obstacle::damaged);
  if (!all || all->bytes > bytes_max) return std::nullopt;
  if (view.workspace().is_void() || view.workspace().obstacle() != Obstacle::none) return Value();
  view.workspace().work += all->members.size() * sorted_member_work;
  return encode_walked(std::move(all->members), shape_of(entry.content_type));
}

}  // namespace armazem
