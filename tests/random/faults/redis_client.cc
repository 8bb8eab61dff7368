#include "faults/redis_client.h"

#include <utility>

namespace armazem::faults {
namespace {

using checker::Event;
using checker::Kind;
using checker::Outcome;
using Answered = RedisAnswer::Kind;

constexpr std::chrono::seconds redis_patience{12};

// The outcome of a write, and the status that HTTP would have given. 0: nothing is known about the key before it.
std::pair<Outcome, std::uint16_t> outcome_of_write(const Event& write, const RedisAnswer& answer) {
  if (answer.had_no_effect()) return {Outcome::failed, 503};
  switch (answer.kind) {
    case Answered::status: return {Outcome::ok, 0};
    case Answered::number: return {Outcome::ok, answer.text == "0" ? 404 : 204};
    case Answered::bytes: return {Outcome::ok, 200};
    case Answered::null:
      if (write.conditional) return {Outcome::failed, 412};
      return {Outcome::ok, 201};
    default: return {Outcome::unknown, 0};
  }
}

}  // namespace

RedisClient::RedisClient(Run& run, std::uint32_t number, std::uint16_t port, std::uint64_t seed)
    : run_(run), id_(number), random_(seed * 1000 + number), connection_(port, redis_patience) {}

void RedisClient::work() {
  run_.repeat(random_, [this] { one_operation(); });
}

void RedisClient::one_operation() {
  const Lease lease = run_.pool.take(random_, chance(35));
  if (lease.may_write) write(lease);
  if (!lease.may_write || (chance(50) && run_.pool.take_again(lease))) read(lease);
}

void RedisClient::read(const Lease& lease) {
  Event event;
  event.key = lease.key;
  event.kind = Kind::get;
  event.level = checker::Level::strong;
  const RedisAnswer answer = ask(event, {"GET", run_.name_of(lease.key)});
  const bool found = answer.kind == Answered::bytes;
  event.outcome = found || answer.kind == Answered::null ? Outcome::ok : Outcome::failed;
  if (found) event.value = value_in(answer.text, lease.key);
  if (event.outcome == Outcome::ok) event.status = found ? 200 : 404;
  if (answer.had_no_effect()) event.status = 503;
  note(event, lease);
}

void RedisClient::write(const Lease& lease) {
  Event event;
  event.key = lease.key;
  const std::vector<std::string> command = any_write(event);
  const auto [outcome, status] = outcome_of_write(event, ask(event, command));
  event.outcome = outcome;
  event.status = status;
  note(event, lease);
}

std::vector<std::string> RedisClient::any_write(Event& event) {
  if (chance(18)) {
    event.kind = Kind::remove;
    return {"DEL", run_.name_of(event.key)};
  }
  event.kind = Kind::put;
  event.value = run_.next_value++;
  const std::size_t padding = chance(5) ? random_() % 20'000 : random_() % 100;
  std::vector<std::string> command{"SET", run_.name_of(event.key), body_of(event.key, event.value, padding)};
  if (chance(25)) {
    event.conditional = true;
    event.if_none_match = chance(50);
    command.emplace_back(event.if_none_match ? "NX" : "XX");
  } else if (chance(30)) {
    command.emplace_back("GET");
  }
  return command;
}

RedisAnswer RedisClient::ask(Event& event, const std::vector<std::string>& command) {
  event.client = id_;
  event.invoked_us = run_.now_after(last_answer_us_);
  RedisAnswer answer = connection_.ask(command);
  event.returned_us = last_answer_us_ = run_.now_us();
  return answer;
}

void RedisClient::note(Event& event, const Lease& lease) {
  if (event.outcome == Outcome::unknown) {
    event.returned_us = checker::never_returned;
    run_.pool.became_unknown(lease);
    id_ += run_.clients;
  }
  run_.files.add(event, {});
  run_.redis_counts.add(event);
}

}  // namespace armazem::faults
