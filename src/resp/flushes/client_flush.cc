#include "resp/flushes/client_flush.h"

#include <optional>

#include "resp/flushes/flush_relay.h"
#include "resp/flushes/paged_flush.h"
#include "resp/session/store_wait.h"

namespace armazem::resp {
namespace {

// A client that has timed out before the hold may have written again, and the flush would delete that.
Task<Result<void>> begin_flush(Session& session, PagedFlush& flush, const std::vector<KeyRange>& ranges,
                               Deadline deadline) {
  const Result<void> held = co_await flush.hold(ranges, deadline);
  if (!held) co_return held;
  if (session.presence.dropped() != Dropped::writes) co_return co_await flush.begin(deadline);
  (void)co_await flush.withdraw(deadline);  // If this fails, the hold expires.
  co_return fail(ErrorCode::unavailable, std::string(client_has_closed));
}

Task<Result<std::size_t>> next_flush_step(Session& session, PagedFlush& flush) {
  std::optional<Line::Places> place;
  if (flush.must_list()) co_await place.emplace(session.shares.client()->list_pages, 1).free();
  if (session.services.flush_relay->is_grace_over()) co_return fail(ErrorCode::unavailable, "this server stops");
  const auto step = [&flush](Deadline until) { return flush.step(until); };
  co_return co_await call_store(session, step, RetryUntil::deadline);
}

}  // namespace

void refuse_flush(Session& session, const Error& error, Reply& reply) {
  reply.error(store_error(error));
  if (!closes_at(session, error.code)) return;
  session.presence.note_gone(false);
  session.outlet->end_after_answers();
}

Task<void> flush_in_pages(Session& session, std::vector<KeyRange> ranges, Reply& reply) {
  const Services& services = session.services;
  PagedFlush flush(services.transactor, services.lister, tag_of(session.shares.client().get()));
  const auto begin = [&](Deadline until) { return begin_flush(session, flush, ranges, until); };
  const Result<void> begun = co_await call_store(session, begin);
  if (!begun) co_return refuse_flush(session, begun.error(), reply);
  while (!flush.is_done()) {
    const Result<std::size_t> keys = co_await next_flush_step(session, flush);
    if (!keys) co_return reply.error(report_unfinished_flush(keys.error()));
    if (*keys > 0) co_await session.shares.pay_for(*keys);
  }
  reply.ok();
}

}  // namespace armazem::resp
