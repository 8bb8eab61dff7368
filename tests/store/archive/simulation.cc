#include "archive/simulation.h"

#include "archive/takeover.h"

namespace armazem::test {

using namespace archive;
using namespace std::chrono_literals;

namespace {

std::size_t digest_of(const Content& content) {
  std::string all;
  for (const auto& [name, value] : content) all.append(name).append("=").append(value).append(";");
  return std::hash<std::string>()(all);
}

}  // namespace

Simulation::Simulation(std::uint64_t seed) : random_(seed), is_busy_(seed % 2 == 1) {
  time_.hold_still();
  options_.keep = 24h;
  options_.is_keep_given = true;
  options_.change_bytes_max = 6000;
  options_.slice_bytes_max = 60;
  options_.pass_after_bytes_min = (20 + random_() % 100) * options_.object_bytes_min;
  options_.outbox_bytes_max = 150'000;
  link_.fails = [this] { return !is_calm_ && (is_down_ || one_in(200)); };
  bucket_.forbids_overwriting = seed % 3 == 0;
  link_.tears = !bucket_.forbids_overwriting;
  link_.is_versioned = true;
  server_ = new_server(ModelStore(time_));
  server_->start(link_);
  demand(server_->send(), "the chain does not begin");
  write(*server_);
  recover();
}

void Simulation::run_days(int days, const std::vector<Incident>& incidents) {
  for (int day = 0; day < days; ++day) {
    is_calm_ = false;
    for (int i = 0; i < ticks_per_day; ++i) {
      strike();
      tick();
    }
    recover();
    if (!incidents.empty()) (this->*incidents[random_() % incidents.size()])();
    recover();
  }
  const std::uint64_t old = server_->sent().number;
  pass_ticks(3 * ticks_per_day);
  demand(bucket_.objects.begin()->first > old, "old objects are not removed");
  link_.crossed_markers = 0;
  demand(choose_state(link_, {.time_ms = time_.wall_ms()}).has_value(), "the newest state is not found");
  demand(link_.crossed_markers < 10 || bucket_.forbids_overwriting, "a restore lists delete markers");
  pass_ticks(2, false);
  server_->audit();
  double bytes = 0;
  for (const auto& [number, object] : bucket_.objects) bytes += static_cast<double>(object.size());
  old_.reset();
  demand(metric_value("armazem_archive_size_bytes") == bytes, "the metric of the size is wrong");
}

// ---- servers

Simulation::Server Simulation::new_server(ModelStore store) {
  auto server = std::make_unique<ModelServer>(time_, std::move(store), options_, Identity{random_(), random_(), 1});
  server->disk.fails = [this] { return !is_calm_ && one_in(500); };
  return server;
}

Simulation::Server Simulation::copy_of_server() {
  Server copy = new_server(server_->store);
  copy->disk.stored = server_->disk.stored;
  return copy;
}

Simulation::Server Simulation::take_over(const Options& flags, const std::function<void()>& meanwhile) {
  while (true) {
    Server next = new_server(ModelStore(time_));
    next->options = flags;
    const auto apply = [&](const OpenedObject& object, const ObjectHead& /*last*/) {
      apply_entries(object.entries, next->store.content);
      return Result<void>();
    };
    const auto pause = [&] {
      meanwhile();
      return Result<void>();
    };
    Takeover takeover(bucket_, flags, time_);
    if (takeover.restore({apply, pause, std::launch::deferred}, random_()) &&
        takeover.finish(next->disk.stored, 0, next->identity)) {
      demand(states_.contains(digest_of(next->store.content)), "a takeover gives a state that never existed");
      next->start(link_);
      return next;
    }
    if (!takeover.is_outdated()) return nullptr;
  }
}

void Simulation::stop_server() {
  server_->packer->close();
  for (int i = 0; i < 100 && server_->sent().occasion != Occasion::stop; ++i) {
    time_.pass(5ms);
    server_->pack_and_send();
  }
  demand(server_->sent().occasion == Occasion::stop, "a stop does not reach the archive");
}

// ---- ordinary work

// Each batch also writes a number of its own, so no mixture of states equals a real one.
void Simulation::write(ModelServer& server) {
  const std::string name = std::to_string(random_() % 40);
  const std::string value = std::to_string(++writes_);
  std::string entries;
  ArchiveEntry{0, name, one_in(4) ? std::nullopt : std::optional<std::string_view>(value)}.append_to(entries);
  ArchiveEntry{0, "state", value + std::string(one_in(50) ? 7000 : 0, ' ')}.append_to(entries);
  server.store.write(entries);
  if (&server == server_.get()) states_.insert(digest_of(server.store.content));
}

void Simulation::tick(bool writes) {
  time_.pass(tick_time);
  for (auto count = writes && (is_busy_ || one_in(20)) ? random_() % 3 : 0; count > 0; --count) write(*server_);
  std::ignore = server_->packer->step();
  for (std::uint64_t count = is_calm_ ? 1000 : random_() % 5; count > 0 && send(); --count) {
  }
  server_->audit();
  if (one_in(ticks_per_hour)) server_->prune();
  while (promised_.size() > 1 && promised_[1].at + options_.keep <= time_.now()) promised_.pop_front();
  if (promised_.empty()) return;
  demand(bucket_.objects.contains(promised_.front().head.restore_from), "a needed object is gone");
  if (one_in(60)) check_restore(promised_[random_() % promised_.size()].head);
}

void Simulation::pass_ticks(int count, bool writes) {
  for (int i = 0; i < count; ++i) tick(writes);
}

void Simulation::moment() {
  time_.pass(Claim::step_interval);
  if (is_busy_) write(*server_);
  std::ignore = server_->packer->step();
  while (send()) {
  }
  if (time_.now() < next_answer_) return;
  next_answer_ = time_.now() + answer_interval;
  server_->answer();
}

bool Simulation::send() {
  const bool has_sent = server_->send();
  demand(!server_->has_exited, "the owner stops");
  if (!has_sent) return false;
  const ObjectHead head = server_->sent();
  // An object is promised from the time at which it was packed.
  const auto packed_at = time_.now() - std::chrono::milliseconds(server_->packer->age_ms() - head.age_ms);
  if (head.restore_from > harmed_until_) promised_.push_back({head, packed_at});
  return true;
}

// ---- checks

Result<Content> Simulation::restore(const ObjectHead& last) {
  Content content;
  const auto apply = [&](const OpenedObject& object) {
    apply_entries(object.entries, content);
    return link_.unreadable.contains(object.head.number) ? fail(ErrorCode::unavailable, "unreadable") : Result<void>();
  };
  if (Result<void> read = read_state(bucket_, last, apply, std::launch::deferred); !read) return fail(read.error());
  demand(states_.contains(digest_of(content)), "a restore gives a state that never existed");
  return content;
}

void Simulation::check_restore(const ObjectHead& head) {
  demand(restore(head).has_value(), "a needed object is gone");
  const Result<ObjectHead> found = choose_state(bucket_, {.time_ms = head.time_ms});
  demand(found && found->time_ms == head.time_ms, "a time is not found");
}

void Simulation::recover() {
  is_calm_ = true;
  server_->store.is_full = false;
  pass_ticks(2 * ticks_per_hour, false);
  const Result<ObjectHead> newest = choose_state(bucket_, {});
  demand(newest && restore(*newest) == server_->store.content, "the archive does not catch up");
  demand(server_->lag_ms() == 0, "the lag stays");
  demand(server_->disk.stored.objects.size() == 1, "the outbox keeps files");
}

// It also tries to prune with a short retention, which the next tick would notice.
void Simulation::expect_no_upload(ModelServer& second, bool first_runs) {
  for (int i = 0; i < 100 && !second.has_exited; ++i) {
    write(second);
    const auto before = bucket_.objects;
    second.pack_and_send();
    demand(bucket_.objects == before, "a second server goes on");
    second.prune();
    first_runs ? moment() : time_.pass(Claim::step_interval);
  }
}

void Simulation::expect_exit(ModelServer& second, bool first_runs) {
  expect_no_upload(second, first_runs);
  demand(second.has_exited, "a second server goes on");
}

// ---- faults

void Simulation::forget_promises() {
  harmed_until_ = server_->sent().number + 1;
  promised_.clear();
}

void Simulation::strike() {
  if (one_in(100)) {
    if (one_in(3)) server_->identity.site = random_();  // The machine boots.
    server_->start(link_);
  }
  if (one_in(is_down_ ? 25 : 300)) is_down_ = !is_down_;
  if (one_in(server_->store.is_full ? 30 : 600)) server_->store.is_full = !server_->store.is_full;
  if (every_days(3)) {
    for (int i = 0; i < 5; ++i) write(*server_);
    server_->store.release(std::nullopt);
  }
  // The clock jumps by years, in either direction, to a time that it has not shown.
  if (every_days(2)) time_.set_wall_ms(1'000'000'000'000 + (++jumps_ * 37 % 101) * 30'000'000'001);
  if (every_days(15)) {
    forget_promises();
    bucket_.objects.clear();
    link_.unreadable.clear();
    old_.reset();  // Nothing is left that could tell it from the new server.
  }
  if (!old_ && every_days(1)) lose_disk();
  if (old_ && every_days(2)) let_old_server_return();
}

void Simulation::lose_disk() {
  Server next = take_over(options_, [this] { time_.pass(Claim::step_interval); });
  if (next) old_ = std::exchange(server_, std::move(next));
}

void Simulation::let_old_server_return() {
  time_.pass(tick_time);
  if (one_in(2)) old_->start(link_);
  old_->store.is_full = is_down_ = false;
  expect_exit(*old_, false);
  old_.reset();
}

}  // namespace armazem::test
