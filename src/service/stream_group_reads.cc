#include "service/stream_group_reads.h"

#include "collections/stream.h"
#include "collections/stream_progress.h"

namespace armazem {
namespace {

GroupLookup lookup_of(const Stream& stream) noexcept {
  if (stream.problem() != Container::Problem::none) return GroupLookup::no_stream;
  return stream.exists() ? GroupLookup::found : GroupLookup::no_key;
}

}  // namespace

void GroupsRead::run(TransactionView& view) {
  groups.clear();
  Stream stream(view, 0);
  lookup = lookup_of(stream);
  if (lookup != GroupLookup::found) return;
  const StreamProgress progress(stream);
  const std::vector<StreamGroup> all = stream.groups();
  count = all.size();
  for (const StreamGroup& group : all) {
    if (groups.size() == groups_max_) break;
    groups.push_back(
        {group, stream.consumer_count(group.name), stream.pending_count({group.name}), progress.lag_of(group)});
  }
}

void PendingEntriesRead::run(TransactionView& view) {
  entries.clear();
  has_more = false;
  Stream stream(view, 0);
  lookup = lookup_of(stream);
  if (lookup == GroupLookup::found && !stream.find_group(group_)) lookup = GroupLookup::no_group;
  if (lookup != GroupLookup::found) return;
  count = stream.pending_count({group_});
  const std::optional<StreamId> first = after_.next();
  if (!first) return;
  stream.walk_pending({group_}, {*first}, entries_max_ + 1, Extent::whole, [this](PendingEntry entry) {
    has_more = entries.size() == entries_max_;
    if (!has_more) entries.push_back(std::move(entry));
    return !has_more;
  });
}

}  // namespace armazem
