#include "admission/permit.h"

#include <algorithm>
#include <bit>
#include <format>
#include <utility>

#include "admission/requester.h"

namespace armazem::admission {
namespace {

// A refused client tries again within this time.
constexpr std::chrono::seconds shortage_remembered{5};

}  // namespace

Permit::Permit(const Requester& requester, MemoryUse use) noexcept
    : gate_(requester.gate_), account_(requester.account_), charge_{.use = use, .account = account_.get()} {}

void Permit::belong_to(std::shared_ptr<Client> client) noexcept {
  release();
  client_ = std::move(client);
  charge_.client = std::bit_cast<std::uintptr_t>(client_.get());
}

// A request is copied once it is complete, and an answer whenever its buffer grows. So the whole demand must be free,
// not only its last step. A connection that asks for the overdraft may still have to receive much.
Demand Permit::completed(Demand demand) const noexcept {
  demand.commit_bytes = commit_bytes_;
  const bool is_copied = charge_.use == MemoryUse::requests || charge_.use == MemoryUse::answers;
  if (is_copied) demand.unallocated_bytes = demand.bytes;
  if (demand.source == Source::overdraft) demand.unallocated_bytes = guaranteed();
  return demand;
}

bool Permit::ask(const Demand& demand) noexcept {
  Wakeups woken;
  MutexLock lock(gate_.mutex_);
  const Outcome outcome = gate_.pool_.grow(charge_, completed(demand));
  const std::size_t grown = note(outcome, demand.bytes);
  if (outcome.is_granted() && is_overdrawn_) gate_.serve(woken);  // It may have left the pool.
  lock.unlock();
  gate_.container.note_growth(grown);
  return outcome.is_granted();
}

void Permit::give_back(std::size_t bytes) noexcept {
  Wakeups woken;
  const MutexLock lock(gate_.mutex_);
  gate_.pool_.shrink(charge_, completed({.bytes = bytes}));
  held_ = std::min(held_, charge_.bytes());
  is_overdrawn_ = charge_.overdrawn_bytes > 0;
  gate_.serve(woken);
}

std::size_t Permit::note(const Outcome& outcome, std::size_t wanted_bytes) noexcept {
  if (account_) account_->has_rank.store(true, std::memory_order_relaxed);
  if (!outcome.is_granted()) {
    failure_ = outcome;
    refused_bytes_ = wanted_bytes;
    gate_.short_until_ = MonotonicClock::now() + shortage_remembered;
  }
  is_overdrawn_ = charge_.overdrawn_bytes > 0;
  const std::size_t before = std::exchange(held_, charge_.bytes());
  return held_ - std::min(held_, before);
}

std::string_view Permit::setting() const noexcept {
  return gate_.container.is_small() ? "--memory-budget, within the container's memory limit" : "--memory-budget";
}

std::size_t Permit::limit() const noexcept {
  return failure_.is_over_quota ? gate_.sizes_.quota_bytes : MemoryPool::common_bytes(gate_.sizes_.pool_bytes);
}

NoRoom Permit::refusal() const {
  if (can_never_fit()) {
    return {.detail = std::format("this needs at least {} bytes of memory, but may have {} ({})", refused_bytes_,
                                  failure_.bytes_max, setting()),
            .limit = failure_.bytes_max};
  }
  const bool is_for_answers = charge_.use == MemoryUse::answers || charge_.use == MemoryUse::messages;
  return {.detail = std::format("{} too many bytes of {}: {} may have {} ({}). Try again when some are done.",
                                failure_.is_over_quota ? "this client has" : "all clients together have",
                                is_for_answers ? "answers that were not taken yet" : "requests under way",
                                failure_.is_over_quota ? "one client" : "they", limit(), setting()),
          .limit = limit()};
}

}  // namespace armazem::admission
