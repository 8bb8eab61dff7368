#include "resp/flushes/client_flush.h"

#include <chrono>
#include <optional>

#include "async/scope.h"
#include "resp/flushes/flush_relay.h"
#include "resp/flushes/paged_flush.h"
#include "resp/session/store_wait.h"

namespace armazem::resp {
namespace {

// A client that closes sooner has not timed out. It has only sent its last command, as netcat does.
constexpr std::chrono::milliseconds flush_timeout_min{50};
constexpr std::chrono::milliseconds close_check_interval{2};

// A client that times out before the hold stands may write again, and the flush would delete that. So it does not begin.
class FlushStart {
 public:
  FlushStart(Session& session, PagedFlush& flush) noexcept : session_(session), flush_(flush) {}

  Task<Result<void>> run(const std::vector<KeyRange>& ranges) {
    TaskScope watching(co_await this_executor());
    watching.spawn(watch_client());
    const auto attempt = [&](Deadline until) { return try_once(ranges, until); };
    const Result<void> begun = co_await call_store(session_, attempt);
    has_ended_ = true;
    co_await watching.join();
    co_return begun;
  }

 private:
  Task<void> watch_client() {
    const MonotonicTime end = MonotonicClock::now() + flush_timeout_min;
    while (!has_ended_ && MonotonicClock::now() < end)
      co_await sleep_until(MonotonicClock::now() + close_check_interval);
    has_waited_ = session_.replies != Replies::off && session_.outlet->stays_open();
  }

  Task<Result<void>> try_once(const std::vector<KeyRange>& ranges, Deadline deadline) {
    const Result<void> held = co_await flush_.hold(ranges, deadline);
    if (!held) co_return held;
    const bool has_timed_out = session_.has_given_up || (has_waited_ && !session_.outlet->stays_open());
    if (!has_timed_out) co_return co_await flush_.begin(deadline);
    (void)co_await flush_.withdraw(deadline);  // The hold also ends by itself.
    co_return fail(ErrorCode::unavailable, "the connection has ended before the flush could begin");
  }

  Session& session_;
  PagedFlush& flush_;
  bool has_waited_ = false;
  bool has_ended_ = false;
};

Task<Result<std::size_t>> next_flush_step(Session& session, PagedFlush& flush) {
  std::optional<Line::Places> place;
  if (flush.must_list()) co_await place.emplace(session.shares.client()->list_pages, 1).free();
  if (session.services.flush_relay->is_grace_over()) co_return fail(ErrorCode::unavailable, "this server stops");
  const auto step = [&flush](Deadline until) { return flush.step(until); };
  co_return co_await call_store(session, step, Patience::until_deadline);
}

}  // namespace

Task<void> flush_in_pages(Session& session, std::vector<KeyRange> ranges, Reply& reply) {
  const Services& services = session.services;
  PagedFlush flush(services.transactor, services.lister, tag_of(session.shares.client().get()));
  FlushStart start(session, flush);
  const Result<void> begun = co_await start.run(ranges);
  if (!begun) co_return reply.error(store_error(session, begun.error()));
  while (!flush.is_done()) {
    const Result<std::size_t> keys = co_await next_flush_step(session, flush);
    if (!keys) co_return reply.error(report_unfinished_flush(keys.error()));
    if (*keys > 0) co_await session.shares.pay_for(*keys);
  }
  reply.ok();
}

}  // namespace armazem::resp
