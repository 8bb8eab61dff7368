// What operators and storage do to an archive that works. Each incident begins with all writes in the archive.
#include "archive/restore.h"
#include "archive/simulation.h"
#include "archive/verification.h"

namespace armazem::test {

using namespace archive;
using namespace std::chrono_literals;

void Simulation::drill() {
  const auto meanwhile = [this] {
    if (one_in(100)) {
      stop_server();
      server_->start(link_);
    }
    moment();
  };
  demand(take_over(options_, meanwhile) == nullptr, "a drill takes the archive");
}

void Simulation::drill_during_reboot() {
  int moments_down = static_cast<int>(random_() % 15);
  server_->identity.site = random_();
  server_->start(link_);
  const auto meanwhile = [&] { moments_down-- > 0 ? time_.pass(Claim::step_interval) : moment(); };
  demand(take_over(options_, meanwhile) == nullptr, "a drill takes the archive");
}

// The storage still works on an upload and on an answer when the machine is back.
void Simulation::late_upload_after_reboot() {
  write(*server_);
  time_.pass(1s);
  std::ignore = server_->packer->step();
  const SealedObject late = server_->outbox->next().value();
  server_->identity.site = random_();
  server_->start(link_);
  for (auto count = 1 + random_() % 15; count > 0; --count) moment();
  std::ignore = bucket_.create(late.head.number, late.bytes);
  for (auto count = random_() % 15; count > 0; --count) moment();
  demand(ClaimNotes{bucket_}.answer.write(std::to_string(random_())).has_value(), "an answer is refused");
  for (int i = 0; i < 50; ++i) moment();
  demand(server_->sender->is_owner(), "a late upload keeps the archive from its owner");
}

void Simulation::late_mount_after_reboot() {
  link_.bare_mount_point.emplace();
  server_->identity.site = random_();
  server_->start(link_);
  for (int i = 0; i < 6; ++i) moment();
  forget_promises();
  link_.bare_mount_point.reset();
  if (one_in(2)) server_->start(link_);
}

void Simulation::archive_loses_a_takeover() {
  const std::uint64_t last = server_->sent().number;
  recovery_without_flags();
  moment();
  forget_promises();
  bucket_.objects.erase(bucket_.objects.upper_bound(last), bucket_.objects.end());
  server_->start(link_);
}

void Simulation::rolling_deployment() {
  int moments_left = static_cast<int>(random_() % 25);
  Server next = take_over(options_, [&] {
    moments_left >= 0 ? moment() : time_.pass(Claim::step_interval);
    if (moments_left-- != 0) return;
    write(*server_);
    if (one_in(5)) server_->store.release(std::nullopt);  // A gap follows.
    stop_server();
  });
  demand(next != nullptr, "a deployment ends with no server");
  demand(next->store.content == server_->store.content, "a deployment loses writes");
  server_ = std::move(next);
  moment();
}

void Simulation::copy_of_running_server() {
  const Server copy = copy_of_server();
  copy->options.keep = 1s;
  copy->start(link_);
  expect_exit(*copy, true);
  // Production crashes, and the copy's container is started again.
  if (!copy->was_refused) {
    copy->has_exited = false;
    copy->start(link_);
    expect_exit(*copy, false);
  }
  server_->start(link_);
}

void Simulation::staging_gets_the_url() {
  stop_server();
  const Server staging = copy_of_server();
  MemoryBucket own_archive;
  ++staging->identity.address;
  staging->start(own_archive);
  for (std::uint64_t count = 2 + random_() % 50; count > 0; --count) {
    write(*staging);
    staging->pack_and_send();
  }
  const bool production_runs = one_in(2);
  if (production_runs) {
    server_->start(link_);
    moment();
  }
  --staging->identity.address;
  staging->start(link_);
  expect_no_upload(*staging, production_runs);
  demand(production_runs || !staging->has_exited, "a doubt stops a store");
  server_->start(link_);
}

void Simulation::recovery_without_flags() {
  Options defaults = options_;
  defaults.keep = options_.keep / 12;
  defaults.is_keep_given = false;
  server_ = take_over(defaults, [this] { time_.pass(Claim::step_interval); });
  demand(server_ != nullptr, "a silent owner keeps the archive");
}

void Simulation::time_without_archive() {
  stop_server();
  const std::uint64_t last = server_->sent().number;
  time_.pass(1s);
  demand(server_->outbox->add_gap(time_.wall_ms(), server_->sent().age_ms).has_value(), "the gap is not marked");
  write(*server_);
  server_->store.release(std::nullopt);
  server_->start(link_);
  recover();
  const auto spans = verify(bucket_, [] { return false; }, std::launch::deferred).value().spans;
  demand(spans.size() > 1 && spans[spans.size() - 2].last.number == last, "the doctor overlooks a gap");
}

void Simulation::flush_and_wrong_clock() {
  time_.pass(7s);
  write(*server_);
  const Content before = server_->store.content;
  const std::uint64_t logged_ms = server_->packer->mark().value();
  write(*server_);
  if (one_in(2)) server_->start(link_);
  if (one_in(2)) moment();
  time_.set_wall_ms(logged_ms - 6000);
  for (int i = 0; i < 30; ++i) {
    write(*server_);
    moment();
  }
  const Result<ObjectHead> found = choose_state(bucket_, {.time_ms = logged_ms});
  demand(found && restore(*found) == before, "the point of a flush gives another state");
  promised_.clear();  // Other times of these seconds are ambiguous.
}

// The archive has two copies when it gets full, so there is something to remove.
void Simulation::quota() {
  for (const std::uint64_t base = server_->sent().restore_from; server_->sent().restore_from == base;) tick();
  server_->prune();
  link_.quota = bucket_.objects.size();
  const std::uint64_t last = server_->sent().number;
  write(*server_);
  for (int i = 0; i < 2 * ticks_per_day && server_->sent().number == last; ++i) tick();
  demand(server_->sent().number > last, "a full archive stays full");
  link_.quota = Bucket::whole;
}

void Simulation::lost_object() {
  forget_promises();
  const ObjectHead sent = server_->sent();
  std::uint64_t number = sent.number + 1;
  switch (random_() % 4) {
    case 0: link_.drops_next_upload = true; break;
    case 1: link_.bare_mount_point.emplace(); break;
    case 2:
      number = sent.restore_from + random_() % (sent.number - sent.restore_from + 1);
      bucket_.objects[number].clear();
      if (one_in(2)) bucket_.objects.erase(number);
      break;
    default:
      number = sent.restore_from;
      link_.unreadable[number] = one_in(2) ? ErrorCode::data_damaged : ErrorCode::unavailable;
  }
  for (int i = 0; i < 6; ++i) {
    if (i == 3) link_.bare_mount_point.reset();
    write(*server_);
    moment();
    forget_promises();
  }
  pass_ticks(ticks_per_hour - 1, false);
  // The packer counts each loss as a gap, which raises the alert.
  demand(!server_->outbox->state().newest.needs(number), "a hole raises no alert within an hour");
  recover();
  if (bucket_.objects.contains(number) || bucket_.objects.begin()->first > number) return;
  const auto damage = verify(bucket_, [] { return false; }, std::launch::deferred).value().damage;
  demand(!damage.empty() && damage.back().contains(object_name(number)), "the doctor overlooks a hole");
}

}  // namespace armazem::test
