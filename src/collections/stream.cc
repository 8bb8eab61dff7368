// Loading and saving a stream, and its entries.
#include "collections/stream.h"

#include <algorithm>
#include <utility>

namespace armazem {
namespace {

constexpr std::size_t indexed_member_work = 512;

std::string name_of_entry(StreamId id) {
  std::string name = stream_prefix(StreamKind::entry);
  id.append_to(name);
  return name;
}

}  // namespace

// ---- loading and saving

Stream::Stream(TransactionView& view, std::size_t key, Start start) : Container(view, key, Shape::stream, start) {
  exists_ = changed_ || is_paged() || !flat_.empty();
  is_paged() ? load_head(view.get(key).bytes) : load_flat();
}

void Stream::load_head(std::string_view bytes) {
  static constexpr char name = static_cast<char>(StreamKind::state);
  const std::string& value = head().state;
  const CollectionMember member{{&name, 1}, bytes.substr(bytes.rfind(value), value.size())};
  stored_state_ = member;
  state_ = decoded<StreamState>(member).value_or(StreamState());
}

void Stream::load_flat() {
  if (!is_whole_stream(flat_)) return refuse_as_malformed();
  Collection& entries = flat_of(Section::entries);
  entries.reserve(flat_.size() + 1);
  for (const CollectionMember& member : flat_) {
    if (has_kind(member, StreamKind::state)) {
      stored_state_ = member;
      state_ = decoded<StreamState>(member).value_or(StreamState());
    } else {
      flat_of(has_kind(member, StreamKind::entry) ? Section::entries : Section::groups).push_back(member);
    }
    if (!has_kind(member, StreamKind::pending)) continue;
    view_->workspace().work += indexed_member_work;
    const std::string name = index_name(decoded<PendingEntry>(member).value_or(PendingEntry()));
    flat_of(Section::index).push_back({texts_.emplace_front(EncodedMember{name, {}}).name});
  }
  std::ranges::sort(flat_of(Section::index), {}, &CollectionMember::name);
  flat_.clear();
  if (!entries.empty()) cover(decoded<StreamEntry>(entries.back()).value_or(StreamEntry()).id);
}

void Stream::cover(StreamId id) {
  state_.last_id = std::max(state_.last_id, id);
  state_.entries_added = std::max(state_.entries_added, length());
}

void Stream::create() noexcept {
  if (!std::exchange(exists_, true)) changed_ = true;
}

void Stream::set_state(const StreamState& state) noexcept {
  state_ = state;
  exists_ = changed_ = true;
}

void Stream::save() {
  if (!changed_) return;
  const EncodedMember& state = texts_.emplace_front(encode_stream_member(state_));
  if (!is_paged()) {
    flat_.push_back({state.name, state.value});
    for (const Section section : {Section::entries, Section::groups}) {
      flat_.insert(flat_.end(), flat_of(section).begin(), flat_of(section).end());
    }
    if (should_be_paged()) move_to_pages();
  }
  if (is_paged()) head().state = state.value;
  store();
}

void Stream::expect(bool agreement) const noexcept {
  if (!agreement && !view_->workspace().is_void()) view_->workspace().note(Obstacle::damaged);
}

// ---- entries

// Most readers wait at the end, and this finds that without a page.
RankRange Stream::ranks_of(IdRange ids) {
  if (ids.first > state_.last_id) return {length(), 0};
  if (ids.first > ids.last) return {};
  const std::uint64_t first = ids.first == StreamId() ? 0 : rank_of(Section::entries, name_of_entry(ids.first));
  const std::uint64_t end =
      ids.last >= state_.last_id ? length() : rank_of(Section::entries, name_of_entry(ids.last) + '\0');
  return {first, end - std::min(first, end)};
}

void Stream::walk_entries(RankRange ranks, Direction direction, const std::function<bool(const StreamEntry&)>& visit) {
  std::optional<StreamId> last;
  walk(Section::entries, ranks, direction, Extent::whole, [&](CollectionMember member) {
    const std::optional<StreamEntry> entry = decoded<StreamEntry>(member);
    if (!entry) return false;
    expect(entry->id <= state_.last_id);
    if (last) expect(direction == Direction::forward ? *last < entry->id : *last > entry->id);
    last = entry->id;
    return visit(*entry);
  });
}

std::optional<StreamEntry> Stream::entry_at(std::uint64_t rank) {
  std::optional<StreamEntry> found;
  walk_entries({rank, 1}, Direction::forward, [&found](const StreamEntry& entry) {
    found = entry;
    return false;
  });
  return found;
}

std::optional<StreamEntry> Stream::find_entry(StreamId id) {
  return find<StreamEntry>(Section::entries, name_of_entry(id));
}

void Stream::append(const StreamEntry& entry) {
  expect(put(Section::entries, encode_stream_member(entry)));
  state_.last_id = entry.id;
  state_.entries_added = std::min(state_.entries_added + 1, stream_number_max);
}

bool Stream::erase_entry(StreamId id) {
  if (!erase(Section::entries, name_of_entry(id))) return false;
  state_.max_deleted_id = std::max(state_.max_deleted_id, id);
  return true;
}

// ---- all members

void Stream::walk_members(std::uint64_t first, Extent extent, const MemberVisitor& visit) {
  bool goes_on = true;
  const auto checked = [&](CollectionMember member) {
    const bool is_valid = !has_kind(member, StreamKind::state) && decode_stream_member(member).has_value();
    if (!is_valid) view_->workspace().note(Obstacle::damaged);
    goes_on = is_valid && visit(member);
    return goes_on;
  };
  if (first == 0 && stored_state_ && !visit(*stored_state_)) return;
  const std::uint64_t passed = first > 0 && stored_state_ ? first - 1 : first;
  walk(Section::entries, {passed, length()}, Direction::forward, extent, checked);
  const RankRange rest{passed - std::min(passed, length()), size_of(Section::groups)};
  if (goes_on) walk(Section::groups, rest, Direction::forward, extent, checked);
}

void Stream::walk_entry_members(RankRange ranks, Direction direction, Extent extent, const MemberVisitor& visit) {
  walk(Section::entries, ranks, direction, extent,
       [this, &visit](CollectionMember member) { return decoded<StreamEntry>(member) && visit(member); });
}

bool Stream::add_members(const Collection& members) {
  create();
  bool is_whole = true;
  // It goes on after a failure, so that a void pass learns of all the pages that it needs.
  for (const CollectionMember& member : members) {
    const std::optional<StreamMember> one = decode_stream_member(member);
    is_whole = one && add_member(*one) && is_whole;
  }
  return is_whole;
}

bool Stream::add_member(const StreamMember& member) {
  if (const auto* const state = std::get_if<StreamState>(&member)) {
    const StreamId last_id = state_.last_id;
    set_state(*state);
    cover(last_id);
  } else if (const auto* const entry = std::get_if<StreamEntry>(&member)) {
    put(Section::entries, encode_stream_member(member));
    cover(entry->id);
  } else if (const auto* const group = std::get_if<StreamGroup>(&member)) {
    put_group(*group);
  } else if (const auto* const consumer = std::get_if<StreamConsumer>(&member)) {
    if (!find_group(consumer->group)) return false;
    put_consumer(*consumer);
  } else {
    const auto& pending = std::get<PendingEntry>(member);
    if (!find_consumer(pending.group, pending.consumer)) return false;
    put_pending(pending);
  }
  return true;
}

}  // namespace armazem
