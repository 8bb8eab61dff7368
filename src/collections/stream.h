// A stream with its consumer groups (docs/design/collections.md). See collections/container.h. Unlike the other
// collections, it stays when it has no entries. It copies the texts that it is given.
//
// It keeps three sections, each ordered by name and counted: the entries; the groups with their consumers and pending
// entries; and an index of the pending entries by consumer. A paged stream has a tree for each, and its state in its head.
// The flat form leaves the index out, because that follows from the pending entries.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "collections/container.h"
#include "core/stream_members.h"

namespace armazem {

// Both ends are included.
struct IdRange {
  StreamId first;
  StreamId last = highest_stream_id;
};

class Stream : public Container {
 public:
  Stream(TransactionView& view, std::size_t key, Start start = Start::stored);

  [[nodiscard]] bool exists() const noexcept { return exists_; }
  // Makes an empty stream, unless it exists.
  void create() noexcept;
  [[nodiscard]] const StreamState& state() const noexcept { return state_; }
  void set_state(const StreamState& state) noexcept;
  // Call nothing else afterwards.
  void save();

  // ---- entries

  [[nodiscard]] std::uint64_t length() { return size_of(Section::entries); }
  [[nodiscard]] RankRange ranks_of(IdRange ids);
  // The walk ends when `visit` returns false. It must not change the stream.
  void walk_entries(RankRange ranks, Direction direction, const std::function<bool(const StreamEntry&)>& visit);
  [[nodiscard]] std::optional<StreamEntry> entry_at(std::uint64_t rank);
  [[nodiscard]] std::optional<StreamEntry> find_entry(StreamId id);
  // The id must be above the last one, and the fields must not point into the stream.
  void append(const StreamEntry& entry);
  // Returns whether it was there.
  bool erase_entry(StreamId id);
  // Removes the oldest entries. The time does not depend on their number.
  void trim(std::uint64_t count) { erase(Section::entries, RankRange{0, count}); }

  // ---- all members, in the order of the flat form

  // These two are for a stream that has not been changed.
  [[nodiscard]] std::uint64_t member_count() { return (stored_state_ ? 1 : 0) + length() + size_of(Section::groups); }
  void walk_members(std::uint64_t first, Extent extent, const MemberVisitor& visit);
  // The same for the entries alone.
  void walk_entry_members(RankRange ranks, Direction direction, Extent extent, const MemberVisitor& visit);
  // Adds or replaces. Returns false if one lacks its group or its consumer; then the transaction must not commit.
  [[nodiscard]] bool add_members(const Collection& members);

  // ---- groups and consumers, in stream_groups.cc

  [[nodiscard]] std::uint64_t group_count();
  [[nodiscard]] std::vector<StreamGroup> groups();
  [[nodiscard]] std::optional<StreamGroup> find_group(std::string_view name);
  void put_group(const StreamGroup& group);
  // It takes the consumers and the pending entries with it. Returns whether it was there.
  bool erase_group(std::string_view name);

  [[nodiscard]] std::uint64_t consumer_count(std::string_view group);
  [[nodiscard]] std::vector<StreamConsumer> consumers(std::string_view group);
  [[nodiscard]] std::optional<StreamConsumer> find_consumer(std::string_view group, std::string_view name);
  void put_consumer(const StreamConsumer& consumer);
  // It takes its pending entries with it.
  void erase_consumer(std::string_view group, std::string_view name);

  // ---- pending entries, in stream_groups.cc

  // It names the pending entries of a group, or of one of its consumers.
  struct Holder {
    std::string_view group;
    std::optional<std::string_view> consumer = {};
  };
  [[nodiscard]] std::uint64_t pending_count(Holder holder);
  // It looks at `count_max` entries at most, in the order of their ids.
  void walk_pending(Holder holder, IdRange ids, std::uint64_t count_max, Extent extent,
                    const std::function<bool(PendingEntry)>& visit);
  [[nodiscard]] std::optional<PendingEntry> find_pending(std::string_view group, StreamId id);
  [[nodiscard]] std::optional<PendingEntry> last_pending(std::string_view group);
  // Its consumer must exist. It may have had another one.
  void put_pending(const PendingEntry& pending);
  // Returns whether it was there.
  bool erase_pending(std::string_view group, StreamId id);
  // Returns the name that it has in the index.
  [[nodiscard]] static std::string index_name(const PendingEntry& pending);

 private:
  enum class Section : std::uint8_t { entries, groups, index };

  void load_head(std::string_view bytes);
  void load_flat();
  // Raises the state's numbers as far as the entries demand. They may have come without a state.
  void cover(StreamId id);
  [[nodiscard]] bool add_member(const StreamMember& member);
  [[nodiscard]] static std::string index_prefix(Holder holder);

  // The sections must agree, unless a void pass has ignored a change.
  void expect(bool agreement) const noexcept;
  // A member of another kind is damage.
  template <class Kind>
  [[nodiscard]] std::optional<Kind> decoded(CollectionMember member) const {
    std::optional<StreamMember> any = decode_stream_member(member);
    if (any && std::holds_alternative<Kind>(*any)) return std::get<Kind>(std::move(*any));
    view_->workspace().note(Obstacle::damaged);
    return std::nullopt;
  }
  template <class Kind>
  [[nodiscard]] std::optional<Kind> find(Section section, std::string_view name) {
    const std::optional<std::string_view> value = find_value(section, name);
    return value ? decoded<Kind>({name, *value}) : std::nullopt;
  }
  template <class Kind>
  [[nodiscard]] std::vector<Kind> all_with(std::string_view prefix);

  // ---- one section, flat or paged, in stream_sections.cc

  [[nodiscard]] Collection& flat_of(Section section) noexcept;
  [[nodiscard]] Tree tree_of(Section section) noexcept;
  [[nodiscard]] std::uint64_t size_of(Section section);
  [[nodiscard]] std::optional<std::string_view> find_value(Section section, std::string_view name);
  // Returns how many names are less than this one.
  [[nodiscard]] std::uint64_t rank_of(Section section, std::string_view name);
  [[nodiscard]] RankRange ranks_with(Section section, std::string_view prefix);
  // These names are the prefix and an id.
  [[nodiscard]] RankRange ranks_with(Section section, std::string_view prefix, IdRange ids);
  void walk(Section section, RankRange ranks, Direction direction, Extent extent, const MemberVisitor& visit);
  // Returns whether the name is new.
  bool put(Section section, EncodedMember member);
  bool erase(Section section, std::string_view name);
  void erase(Section section, RankRange ranks);
  void begin_change();
  void move_to_pages();

  bool exists_ = false;
  StreamState state_;
  std::optional<CollectionMember> stored_state_;  // It points into the view. A value from HTTP may have none.
  std::array<Collection, 3> flat_sections_;
  std::forward_list<EncodedMember> texts_;  // Flat members that are not in the stored record point into these.
};

}  // namespace armazem
