#include "archive/packer.h"

#include <algorithm>
#include <utility>

#include "core/calendar.h"
#include "core/text.h"
#include "io/log.h"

namespace armazem::archive {
namespace {

constexpr std::chrono::seconds slice_retry_pause{10};
constexpr std::chrono::seconds behind_on_full_disk_max{3};
constexpr std::uint64_t usual_head_bytes = 256;
constexpr std::uint64_t postponing_from = 4;  // This many objects wait only if the archive is down or too slow.
constexpr std::chrono::milliseconds postponing_max = std::chrono::minutes(2);

}  // namespace

std::uint64_t Packer::age_ms() const noexcept {
  return first_age_ms_ + static_cast<std::uint64_t>((time_.now() - begun_at_) / std::chrono::milliseconds(1));
}

Result<void> Packer::begin() {
  ObjectHead newest = outbox_.state().newest;
  if (newest.number == 0) {
    newest.chain = newest.writer = identity_.random;
    sign(newest);
    newest.record_format = source_.format();
    return outbox_.add(seal(successor_of(newest, time_.wall_ms(), 0), ""));
  }
  const auto now = source_.read({});
  if (!now) return fail(now.error());
  marks_.recover(newest, *now ? (*now)->position : 0);
  const Result<std::vector<ArchiveSource::Start>> starts = source_.starts();
  has_other_data_ = !starts || !start_notes_.lead_to(*starts, newest.position);
  if (*now && (*now)->position >= newest.position) return {};
  // New writes would get the positions of those that were archived.
  const Result<Next> marked = mark_gap("the data directory has lost writes");
  return marked ? Result<void>() : fail(marked.error());
}

void Packer::sign(ObjectHead& head) const noexcept {
  head.address = identity_.address;
  head.site = identity_.site;
  head.keep_ms = keep_ms_;
}

std::optional<std::uint64_t> Packer::mark() {
  const Outbox::State state = outbox_.state();
  return state.newest.restore_from != 0 ? marks_.add(age_ms(), state) : std::nullopt;
}

Result<Packer::Next> Packer::step() {
  if (has_other_data_) {
    Result<Next> marked = mark_gap("the data directory has the data of another copy");
    has_other_data_ = !marked;
    return marked;
  }
  const Outbox::State state = outbox_.state();
  if (state.newest.restore_from == 0) marks_.clear();
  const bool has_room = source_.has_room(options_.room_bytes_min);
  if (state.newest.needs(state.lost))
    return mark_gap("object " + object_name(state.lost) + " is gone from the archive, or cannot be read");
  if (!has_room && state.waiting() > busy_from && state.waiting_bytes() > options_.change_bytes_max) {
    if (Result<void> shed = outbox_.shed(); !shed) return fail(std::move(shed.error()));
    return mark_gap("the data disk is nearly full, so unsent changes were dropped");
  }
  if (!has_room && behind_since_ && time_.now() > *behind_since_ + behind_on_full_disk_max) {
    return mark_gap("the data disk is nearly full, and archiving is slower than the writes");
  }

  if (has_added_ && state.newest.occasion == Occasion::stop) return Next::after_interval;
  if (has_added_ && has_room && may_postpone(state)) return Next::after_interval;

  const bool may_stop =
      closed_at_age_ms_ && state.newest.restore_from != 0 && state.covered_age_ms() > *closed_at_age_ms_;
  const Occasion occasion = has_mark() ? Occasion::mark : may_stop ? Occasion::stop : Occasion::routine;
  const bool is_slice_due = occasion == Occasion::routine && wants_pass(state.newest) && time_.now() >= slices_from_;
  if (is_slice_due && !has_room) {
    pass_trouble_ = Error{ErrorCode::storage_full, "the data disk has no room for making a full copy"};
  } else if (is_slice_due && state.waiting() < busy_from) {
    Result<Next> next = pack(state, true);
    pass_trouble_ = next ? std::nullopt : std::optional(next.error());
    if (next) return next;
    slices_from_ = time_.now() + slice_retry_pause;  // A damaged table must not keep the changes from the archive.
  }

  if (state.newest.follows_changes()) {
    Result<Next> next = pack(state, false, occasion);
    if (!next && !has_room) return mark_gap(next.error().message);  // The unread logs would fill the disk.
    if (!next || *next == Next::at_once || occasion == Occasion::mark) return next;
  } else {
    source_.release(std::nullopt);
    if (Result<void> added = has_added_ ? Result<void>() : add_empty(state.newest); !added) return fail(added.error());
  }
  return is_slice_due && !pass_trouble_ ? Next::when_not_busy : Next::after_interval;
}

// Many small objects make a restore slow. But a copy that is larger than they are is worth its space only once a day.
bool Packer::wants_pass(const ObjectHead& newest) const noexcept {
  if (newest.restore_from == 0 || newest.pass_from != 0) return true;
  const std::chrono::milliseconds since_pass(age_ms() - newest.pass_age_ms);
  const std::uint64_t bytes_max = std::max(newest.pass_bytes, options_.pass_after_bytes_min);
  const bool has_many_objects = (newest.number - newest.restore_from) * options_.object_bytes_min > bytes_max;
  const bool is_affordable = newest.change_bytes > newest.pass_bytes || since_pass > std::chrono::days(1);
  return newest.change_bytes > bytes_max || since_pass > keep() || (has_many_objects && is_affordable);
}

// Objects are uploaded one by one. So small ones get rarer as more of them wait: an outage of an hour leaves about 90.
bool Packer::may_postpone(const Outbox::State& state) const {
  if (state.waiting() < postponing_from || closed_at_age_ms_ || behind_since_ || has_mark()) return false;
  const auto pause = std::min(options_.every * static_cast<std::int64_t>(state.waiting()), postponing_max);
  return std::chrono::milliseconds(age_ms() - state.newest.age_ms) < pause &&
         state.newest.entry_bytes < Outbox::large_object_bytes && !source_.holds_space();
}

Result<Packer::Next> Packer::pack(const Outbox::State& state, bool with_slice, Occasion occasion) {
  const ObjectHead& newest = state.newest;
  const std::optional<Marks::Mark> mark = occasion == Occasion::mark ? marks_.first() : std::nullopt;
  // Changes wait behind a slice, so its upload should take about a second.
  const std::size_t slice_bytes =
      std::min<std::size_t>(options_.slice_bytes_max, std::max(state.bytes_per_second, Outbox::large_object_bytes));
  ArchiveSource::Request request{std::nullopt, std::nullopt, options_.change_bytes_max, slice_bytes};
  if (newest.follows_changes()) request.after = newest.position;
  if (with_slice) request.slice_from = newest.pass_from != 0 ? newest.next_slice : "";
  if (mark) request.until = mark->position;
  const std::uint64_t age = mark ? std::max(mark->age_ms, newest.age_ms) : age_ms();
  auto read = source_.read(request);
  if (!read) return fail(std::move(read.error()));
  if (!*read) return mark_gap("the store's log lacks some changes");
  ArchiveSource::Portion& portion = **read;
  // A mark and its flush may have arrived just before the read.
  if (const auto late = marks_.first(); late && late->position < portion.position) return Next::at_once;
  if (mark) portion.time_ms = mark->time_ms;
  behind_since_ = portion.is_current ? std::nullopt : std::optional(behind_since_.value_or(time_.now()));
  const bool has_slice = with_slice && portion.is_current;
  if (has_added_ && occasion == Occasion::routine && !has_slice && portion.position == newest.position) {
    outbox_.note_unchanged(age);
    source_.release(portion.position);
    return Next::after_interval;
  }
  if (portion.entries.size() > entry_bytes_max) return mark_gap("one transaction is too large for an object");

  ObjectHead head = head_for(portion, newest, has_slice, age);
  if (portion.is_current) head.occasion = occasion;
  const SealedObject object = seal(std::move(head), portion.entries, !has_slice);
  free_buffer(portion.entries);
  return add(state, object, portion.is_current);
}

Result<Packer::Next> Packer::add(const Outbox::State& state, const SealedObject& object, bool is_current) {
  const std::uint64_t waiting_bytes = object.head.queued_bytes - state.sent.queued_bytes;
  if (waiting_bytes > options_.outbox_bytes_max) return mark_gap("too many changes wait for the archive");
  if (waiting_bytes > options_.change_bytes_max && !source_.has_room(object.bytes.size())) {
    return mark_gap("the data disk has no room for the changes that wait for the archive");
  }
  const Result<std::vector<ArchiveSource::Start>> starts = source_.starts();
  if (!starts) return fail(starts.error());
  start_notes_.follow(*starts);
  if (Result<void> added = outbox_.add(object); !added) return fail(std::move(added.error()));
  has_added_ = true;
  source_.release(object.head.position);
  if (object.head.occasion == Occasion::mark) {
    marks_.note_packed(object.head.number);
    log::info("an object ends before the removal",
              {{"state_of", rfc3339(object.head.time_ms)}, {"object", object_name(object.head.number)}});
    return Next::when_not_busy;
  }
  if (!is_current) return Next::at_once;
  return object.head.pass_from != 0 ? Next::when_not_busy : Next::after_interval;
}

Result<void> Packer::add_empty(const ObjectHead& newest) {
  ObjectHead head = successor_of(newest, time_.wall_ms(), age_ms());
  sign(head);
  Result<void> added = outbox_.add(seal(std::move(head), ""));
  has_added_ = added.has_value();
  return added;
}

ObjectHead Packer::head_for(const ArchiveSource::Portion& portion, const ObjectHead& newest, bool has_slice,
                            std::uint64_t age) const {
  ObjectHead head = successor_of(newest, portion.time_ms, age);
  head.record_format = source_.format();
  head.position = portion.position;
  sign(head);
  if (has_slice && head.pass_from == 0) {
    head.pass_from = head.number;
    head.pass_age_ms = age;
    head.pass_bytes = head.change_bytes = 0;
  }
  head.change_bytes += portion.change_bytes + usual_head_bytes;
  if (has_slice) {
    head.pass_bytes += portion.entries.size() - portion.change_bytes;
    head.next_slice = portion.next_slice.value_or("");
    if (!portion.next_slice) head.restore_from = std::exchange(head.pass_from, 0);
  }
  if (head.restore_from != 0 && portion.is_current) head.covered_age_ms = age;
  return head;
}

Result<Packer::Next> Packer::mark_gap(std::string_view reason) {
  behind_since_.reset();
  source_.release(std::nullopt);
  if (!outbox_.state().newest.follows_changes()) return Next::when_not_busy;
  if (Result<void> added = outbox_.add_gap(time_.wall_ms(), age_ms()); !added) return fail(std::move(added.error()));
  gaps_.add();
  log::warn("the archive has a gap: new writes can be restored only after a new full copy", {{"reason", reason}});
  return Next::when_not_busy;
}

}  // namespace armazem::archive
