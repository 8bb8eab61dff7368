// A server must not take what it has written itself for the work of a rival, because it would exit.
#include <gtest/gtest.h>

#include <functional>
#include <utility>

#include "archive/model_server.h"
#include "archive/planted.h"
#include "io/log.h"
#include "support/test_time.h"

namespace armazem::test {
namespace {

class OwnTraces : public testing::Test {
 protected:
  OwnTraces() {
    log::setup(log::Level::off, log::Format::text);
    planted_bug = Bug::none;
    time_.hold_still();
  }

  void write_for(std::chrono::seconds duration) {
    for (std::chrono::seconds second(0); second < duration; ++second) {
      std::string entries;
      ArchiveEntry{0, "key", "value"}.append_to(entries);
      server_.store.write(entries);
      time_.pass(std::chrono::seconds(1));
      server_.pack_and_send();
    }
  }

  TestTime time_;
  ModelServer server_{time_, ModelStore(time_), {}, {1, 1, 1}};
};

TEST_F(OwnTraces, ItsObjectsBelowAMountThatGoesDuringItsClaim) {
  constexpr std::chrono::seconds briefly(3);
  FaultyBucket bucket;
  server_.start(bucket);
  write_for(briefly);

  ++server_.identity.site;  // The machine boots, and the mount comes late.
  bucket.bare_mount_point.emplace();
  server_.start(bucket);
  write_for(briefly);
  ASSERT_FALSE(bucket.bare_mount_point->objects.empty());

  auto below = std::exchange(bucket.bare_mount_point, std::nullopt);
  write_for(briefly);
  ASSERT_TRUE(server_.sender->has_claimed());
  ASSERT_FALSE(server_.sender->is_owner());

  bucket.bare_mount_point = std::move(below);
  write_for(briefly);
  EXPECT_FALSE(server_.has_exited);

  bucket.bare_mount_point.reset();
  write_for(2 * archive::silence_to_win);
  EXPECT_FALSE(server_.has_exited);
  EXPECT_EQ(bucket.stored.objects.rbegin()->first, server_.sent().number);
}

class InterruptedBucket final : public MemoryBucket {
 public:
  Result<std::string> read_note(std::string_view name) override {
    if (before_next_read) std::exchange(before_next_read, nullptr)();
    return MemoryBucket::read_note(name);
  }

  std::function<void()> before_next_read;
};

TEST_F(OwnTraces, ItsAnswerToAClaimThatItMakesMeanwhile) {
  using Role = archive::ClaimAnswerer::Role;
  InterruptedBucket bucket;
  server_.start(bucket);
  write_for(std::chrono::seconds(1));

  Role role = Role::owner;
  archive::Claim claim(bucket, time_, server_.sent(), 7, archive::Claim::By::candidate);
  bucket.before_next_read = [&] {
    role = Role::candidate;
    EXPECT_EQ(claim.step(), archive::Ownership::State::listening);
  };
  ASSERT_TRUE(server_.answerer->step([&] { return role; }));
  EXPECT_EQ(claim.step(), archive::Ownership::State::listening);
}

}  // namespace
}  // namespace armazem::test
