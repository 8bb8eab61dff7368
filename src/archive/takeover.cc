#include "archive/takeover.h"

#include <algorithm>
#include <utility>

#include "archive/chain_reader.h"
#include "archive/claim.h"
#include "archive/outbox.h"
#include "archive/publish.h"
#include "archive/search.h"
#include "io/log.h"

namespace armazem::archive {

Result<void> Takeover::restore(const Steps& steps, std::uint64_t random) {
  Result<ObjectHead> chosen = choose_state(bucket_, {});
  if (!chosen) return fail(std::move(chosen.error()));
  last_ = std::move(*chosen);
  const auto apply = [&](const OpenedObject& object) { return steps.apply(object, last_); };
  if (Result<void> read = read_state(bucket_, last_, apply, steps.launch); !read) return read;

  log::info("asking whether the archive's last server still runs");
  Claim claim(bucket_, time_, last_, random, Claim::By::empty_newcomer);
  while (true) {
    const Result<Ownership::State> state = claim.step();
    if (!state) return fail(state.error());
    if (*state == Ownership::State::won) return catch_up(steps, claim.newest());
    if (Result<void> paused = steps.pause(); !paused) return paused;
  }
}

Result<void> Takeover::catch_up(const Steps& steps, std::uint64_t newest) {
  ObjectHead goal = last_;
  goal.number = newest;
  for (ChainReader reader(bucket_, last_.number + 1, newest, steps.launch); !reader.has_ended();) {
    const Result<OpenedObject> object = reader.next();
    if (!object && object.error().code != ErrorCode::data_damaged) return fail(object.error());
    // A copy that follows a gap does not delete the keys that were deleted in it.
    if (!object || object->head.restore_from == 0 || object->head.previous_hash != last_.hash) {
      is_outdated_ = true;
      return fail(ErrorCode::unavailable, "the archive got a gap during the restore");
    }
    if (Result<void> applied = steps.apply(*object, goal); !applied) return applied;
    last_ = object->head;
  }
  return {};
}

// 0.4.0 did not record its retention, so all the history that it has left counts as wanted.
Result<std::uint64_t> Takeover::retention_ms() const {
  if (last_.keep_ms != 0) return last_.keep_ms;
  const Result<std::uint64_t> oldest = oldest_number(bucket_);
  const FoundHead first = oldest ? first_head(bucket_, *oldest, last_.number) : fail(oldest.error());
  if (!first) return fail(first.error());
  return last_.age_ms - std::min(last_.age_ms, first->value_or(last_).age_ms);
}

Result<void> Takeover::finish(Bucket& outbox, std::uint64_t position, const Identity& identity) {
  const Result<std::uint64_t> remembered_ms = retention_ms();
  if (!remembered_ms) return fail(remembered_ms.error());
  ObjectHead head = successor_of(last_, time_.wall_ms(), last_.age_ms);
  head.writer = identity.random;
  head.inherited_ms = last_.time_ms;
  head.site = identity.site;
  head.address = identity.address;
  head.keep_ms = options_.keep_ms(*remembered_ms);
  if (last_.keep_ms == 0 && !options_.is_keep_given) {
    log::warn("the archive is of 0.4.0, which did not record its retention",
              {{"keep_seconds", head.keep_ms / 1000}, {"advice", "if it was longer, set --archive-keep"}});
  }
  head.position = position;
  const SealedObject object = seal(std::move(head), "");
  if (Result<void> published = publish(bucket_, object); !published) {
    if (means_replaced(published.error())) is_outdated_ = true;
    return published;
  }
  // The sender probes again, so a passing failure need not cost the whole restore.
  if (auto probed = probe(bucket_, object); !probed && probed.error().code != ErrorCode::unavailable) return probed;
  return Outbox(outbox).add(object);
}

}  // namespace armazem::archive
