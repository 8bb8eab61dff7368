// The consumer groups of a stream. A name in the index is the group and the consumer, each after its length, and the id.
#include <algorithm>
#include <utility>

#include "collections/stream.h"
#include "core/byte_codec.h"

namespace armazem {
namespace {

std::string name_of_group(std::string_view group) { return stream_prefix(StreamKind::group).append(group); }

std::string name_of_consumer(std::string_view group, std::string_view consumer) {
  return stream_prefix(StreamKind::consumer, group).append(consumer);
}

std::string name_of_pending(std::string_view group, StreamId id) {
  std::string name = stream_prefix(StreamKind::pending, group);
  id.append_to(name);
  return name;
}

}  // namespace

template <class Kind>
std::vector<Kind> Stream::all_with(std::string_view prefix) {
  std::vector<Kind> all;
  const RankRange ranks = ranks_with(Section::groups, prefix);
  walk(Section::groups, ranks, Direction::forward, Extent::whole, [&](CollectionMember member) {
    expect(member.name.starts_with(prefix));
    std::optional<Kind> one = decoded<Kind>(member);
    if (one) all.push_back(std::move(*one));
    return one.has_value();
  });
  return all;
}

// ---- groups

std::uint64_t Stream::group_count() { return ranks_with(Section::groups, stream_prefix(StreamKind::group)).count; }

std::vector<StreamGroup> Stream::groups() { return all_with<StreamGroup>(stream_prefix(StreamKind::group)); }

std::optional<StreamGroup> Stream::find_group(std::string_view name) {
  return find<StreamGroup>(Section::groups, name_of_group(name));
}

void Stream::put_group(const StreamGroup& group) { put(Section::groups, encode_stream_member(group)); }

bool Stream::erase_group(std::string_view name) {
  if (!erase(Section::groups, name_of_group(name))) return false;
  for (const StreamKind kind : {StreamKind::consumer, StreamKind::pending}) {
    erase(Section::groups, ranks_with(Section::groups, stream_prefix(kind, name)));
  }
  erase(Section::index, ranks_with(Section::index, index_prefix({name})));
  return true;
}

// ---- consumers

std::uint64_t Stream::consumer_count(std::string_view group) {
  return ranks_with(Section::groups, stream_prefix(StreamKind::consumer, group)).count;
}

std::vector<StreamConsumer> Stream::consumers(std::string_view group) {
  return all_with<StreamConsumer>(stream_prefix(StreamKind::consumer, group));
}

std::optional<StreamConsumer> Stream::find_consumer(std::string_view group, std::string_view name) {
  return find<StreamConsumer>(Section::groups, name_of_consumer(group, name));
}

void Stream::put_consumer(const StreamConsumer& consumer) { put(Section::groups, encode_stream_member(consumer)); }

void Stream::erase_consumer(std::string_view group, std::string_view name) {
  if (!erase(Section::groups, name_of_consumer(group, name))) return;
  std::vector<StreamId> ids;
  walk_pending({group, name}, {}, stream_number_max, Extent::whole, [&ids](const PendingEntry& pending) {
    ids.push_back(pending.id);
    return true;
  });
  for (const StreamId id : ids) expect(erase(Section::groups, name_of_pending(group, id)));
  erase(Section::index, ranks_with(Section::index, index_prefix({group, name})));
}

// ---- pending entries

std::string Stream::index_prefix(Holder holder) {
  std::string prefix;
  put_text(prefix, holder.group);
  if (holder.consumer) put_text(prefix, *holder.consumer);
  return prefix;
}

std::string Stream::index_name(const PendingEntry& pending) {
  std::string name = index_prefix({pending.group, pending.consumer});
  pending.id.append_to(name);
  return name;
}

std::uint64_t Stream::pending_count(Holder holder) {
  if (holder.consumer) return ranks_with(Section::index, index_prefix(holder)).count;
  return ranks_with(Section::groups, stream_prefix(StreamKind::pending, holder.group)).count;
}

void Stream::walk_pending(Holder holder, IdRange ids, std::uint64_t count_max, Extent extent,
                          const std::function<bool(PendingEntry)>& visit) {
  const Section section = holder.consumer ? Section::index : Section::groups;
  const std::string prefix = holder.consumer ? index_prefix(holder) : stream_prefix(StreamKind::pending, holder.group);
  RankRange ranks = ranks_with(section, prefix, ids);
  ranks.count = std::min(ranks.count, count_max);
  walk(section, ranks, Direction::forward, extent, [&](CollectionMember member) {
    const std::optional<StreamId> id =
        member.name.starts_with(prefix) ? StreamId::of_bytes(member.name.substr(prefix.size())) : std::nullopt;
    expect(id.has_value());
    if (!id) return false;
    std::optional<PendingEntry> pending =
        holder.consumer ? find_pending(holder.group, *id) : decoded<PendingEntry>(member);
    expect(pending && (!holder.consumer || pending->consumer == *holder.consumer));
    return pending ? visit(std::move(*pending)) : view_->workspace().obstacle() == Obstacle::none;
  });
}

std::optional<PendingEntry> Stream::find_pending(std::string_view group, StreamId id) {
  return find<PendingEntry>(Section::groups, name_of_pending(group, id));
}

std::optional<PendingEntry> Stream::last_pending(std::string_view group) {
  const RankRange ranks = ranks_with(Section::groups, stream_prefix(StreamKind::pending, group));
  std::optional<PendingEntry> last;
  if (ranks.count == 0) return last;
  walk(Section::groups, {ranks.first + ranks.count - 1, 1}, Direction::forward, Extent::whole,
       [this, &last](CollectionMember member) {
         last = decoded<PendingEntry>(member);
         return false;
       });
  return last;
}

void Stream::put_pending(const PendingEntry& pending) {
  const std::optional<PendingEntry> old = find_pending(pending.group, pending.id);
  put(Section::groups, encode_stream_member(pending));
  if (old && old->consumer == pending.consumer) return;
  if (old) expect(erase(Section::index, index_name(*old)));
  expect(put(Section::index, {index_name(pending), {}}));
}

bool Stream::erase_pending(std::string_view group, StreamId id) {
  const std::optional<PendingEntry> old = find_pending(group, id);
  if (!old) return false;
  erase(Section::groups, name_of_pending(group, id));
  expect(erase(Section::index, index_name(*old)));
  return true;
}

}  // namespace armazem
