#include "simulation/job_server.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "collections/list.h"

namespace armazem::sim {
namespace {

class Pushing final : public Transaction {
 public:
  explicit Pushing(JobPush request) : request_(std::move(request)) { keys = {{request_.queue}}; }

  void run(TransactionView& view) override {
    List queue(view, 0);
    for (const std::string& job : request_.jobs) {
      queue.insert(queue.size(), job);
      view.put(view.open(JobLedger::key_of_job(job)), {}, std::nullopt, TransactionView::Write::replacement);
      view.publish({ChannelKind::plain, "added", job});
    }
    queue.save();
    if (!request_.rolls_back) view.commit();
  }

 private:
  const JobPush request_;
};

HandOverOptions options_of_life(std::size_t life) {
  HandOverOptions options;
  options.lease.holder = std::to_string(life);
  options.lease.is_alone = false;
  options.lease.life = job_lease_life;
  return options;
}

}  // namespace

// Takes the first job of the first queue that has one. Without a ticket, it only looks.
class JobServer::Popping final : public Transaction {
 public:
  Popping(const std::vector<Key>& queues, std::optional<HandOver::Ticket> ticket)
      : queue_count_(queues.size()), ticket_(std::move(ticket)) {
    for (const Key& queue : queues) keys.push_back({queue});
    if (ticket_) keys.push_back({ticket_->key()});
  }

  void run(TransactionView& view) override {
    tried = {};
    std::size_t key = 0;
    while (key < queue_count_ && !view.get(key).live) ++key;
    if (key == queue_count_) return;
    List queue(view, key);
    const Collection first = queue.read({0, 1});
    if (first.empty()) return;  // The pass is void.
    tried = {false, std::string(first.front().name), key, queue.size() - 1};
    if (!ticket_) return;
    tried.entry = ticket_->id();
    ticket_->store(view, key, Direction::forward, first);
    queue.erase({0, 1});
    queue.save();
    view.commit();
  }

  Tried tried;

 private:
  const std::size_t queue_count_;
  const std::optional<HandOver::Ticket> ticket_;
};

JobServer::JobServer(World& world, StoreServer& store, Api& api, JobLedger& ledger, std::size_t life)
    : world_(world),
      store_(store),
      api_(api),
      ledger_(ledger),
      feed_(world, store, api.process, api.store.link),
      hand_over_(api.transactor(), api.process, options_of_life(life)) {
  start_root(api_.process, tick());
}

Task<void> JobServer::tick() {
  TaskScope scope(api_.process);
  while (true) {
    co_await sleep_until(api_.process.now() + std::chrono::milliseconds(200));
    hand_over_.tick(scope, api_.process.now());
  }
}

Deadline JobServer::store_deadline() const {
  return Deadline::after(api_.process.now(), api_.transactor().store_timeout());
}

// ---- pushes and their messages

void JobServer::push(JobPush request) {
  world_.after(api_.clients.delay(), &api_.process,
               [this, own = std::move(request)] { start_root(api_.process, run_push(own)); });
}

Task<void> JobServer::run_push(JobPush request) {
  const Result<Transactor::Done> done =
      co_await api_.transactor().write(std::make_shared<Pushing>(request), store_deadline());
  if (!done || *done != Transactor::Done::yes || request.rolls_back) co_return;
  ledger_.acknowledged.insert(request.jobs.begin(), request.jobs.end());
  world_.count(Seen::jobs_added, request.jobs.size());
  if (world_.tracing()) world_.trace("jobs from " + request.jobs.front() + " on are acknowledged");
}

void JobServer::subscribe() {
  feed_.add_listener(*this);
  subscription_.emplace(feed_);
}

void JobServer::on_events(std::span<const FeedEvent> events) {
  for (const FeedEvent& event : events) {
    if (event.kind != FeedEvent::Kind::message || ledger_.breach) continue;
    world_.count(Seen::messages_received);
    const std::string job(event.payload);
    if (!store_.row(JobLedger::key_of_job(job)).record) {
      ledger_.breach = {"message-before-commit", "the message of job " + job + " came, but the job is not stored"};
    } else if (!heard_.insert(job).second) {
      ledger_.breach = {"message-repeated", "the message of job " + job + " came twice"};
    }
  }
}

// ---- pops

void JobServer::pop(JobPop request) {
  OpenPop& open = *std::make_unique<OpenPop>(std::move(request)).release();
  const auto set_later = [this, &open](const std::optional<Microseconds>& span, bool& flag) {
    if (!span) return;
    world_.after(*span, &api_.process, [&open, &flag] {
      flag = true;
      open.event.signal();
    });
  };
  set_later(open.request.timeout, open.has_timed_out);
  set_later(open.request.closes_after, open.is_closed);
  world_.after(api_.clients.delay(), &api_.process, [this, &open] { start_root(api_.process, run_pop(open)); });
}

Task<void> JobServer::run_pop(OpenPop& open) {
  const auto wait = ledger_.waits.insert(ledger_.waits.end(), {&api_.process, open.request.queues});
  const Tried tried = co_await wait_for_job(open);
  ledger_.waits.erase(wait);
  if (tried.job) send_job(*tried.job, tried.entry, open.is_closed);
  open.request.on_end();
}

Task<JobServer::Tried> JobServer::wait_for_job(OpenPop& open) {
  std::vector<const Key*> keys;
  keys.reserve(open.request.queues.size());
  for (const Key& queue : open.request.queues) keys.push_back(&queue);
  const WaiterLines::Interest lists{"list"};
  std::optional<WaiterLines::Waiter> waiter;
  if (open.request.joins_first) waiter.emplace(lines_, keys, lists, open.event);
  for (bool has_waited = false;; has_waited = true) {
    if (waiter) waiter->begin_try();
    Tried tried = co_await try_pop(open.request);
    if (tried.job && waiter) waiter->found_more(tried.queue, tried.left);
    if (tried.job && has_waited) world_.count(Seen::waiters_served);
    if (tried.job || (tried.has_failed && !has_waited)) co_return tried;
    if (tried.has_failed) {
      co_await sleep_until(api_.process.now() + std::chrono::milliseconds(100));
    } else if (waiter) {
      waiter->found_nothing();
    } else {
      waiter.emplace(lines_, keys, lists, open.event);
    }
    const auto has_ended = [&open] { return open.is_closed || open.has_timed_out; };
    while (!has_ended() && !tried.has_failed && waiter && !waiter->is_woken()) co_await open.event.wait();
    if (has_ended()) co_return Tried();
  }
}

Task<JobServer::Tried> JobServer::try_pop(const JobPop& request) {
  using Stored = HandOver::Stored;
  Transactor& transactor = api_.transactor();
  if (request.looks_first) {
    Popping look(request.queues, std::nullopt);
    const Result<Transactor::Done> seen = co_await transactor.read(look, transactor.bytes_max(), store_deadline());
    if (!seen || !look.tried.job) co_return Tried{!seen};
  }
  const HandOver::Ticket ticket = hand_over_.begin_try();
  const auto popping = std::make_shared<Popping>(request.queues, ticket);
  const Result<Transactor::Done> done = co_await transactor.write(popping, store_deadline());
  if (done) {
    hand_over_.end_try(ticket, popping->tried.job ? Stored::yes : Stored::no);
    co_return popping->tried;
  }
  const bool is_unknown = done.error().code == ErrorCode::outcome_unknown;
  if (is_unknown) world_.count(Seen::pops_unanswered);
  hand_over_.end_try(ticket, is_unknown ? Stored::unknown : Stored::no);
  co_return Tried{true};
}

// The process can die before the answer leaves it, and between the answer and its confirmation.
void JobServer::send_job(const std::string& job, HandOver::EntryId entry, bool is_closed) {
  world_.after(api_.clients.delay(), &api_.process, [this, job, entry, is_closed] {
    const bool arrives = !is_closed && !Link::spend(api_.clients.lose_answers);
    if (world_.tracing()) world_.trace("job " + job + (arrives ? " is delivered" : " finds its worker gone"));
    world_.count(arrives ? Seen::jobs_delivered : Seen::jobs_given_back);
    if (!arrives) return hand_over_.give_back(entry);
    if (ledger_.delivered.contains(job)) world_.count(Seen::jobs_repeated);
    ledger_.delivered.emplace(job, &api_.process);
    world_.after(world_.random.spread(100, 100'000), &api_.process, [this, entry] { hand_over_.confirm(entry); });
  });
}

}  // namespace armazem::sim
