#include "client/http_client.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include "core/time.h"

namespace armazem {
namespace {

Result<void> run_nothing_with(Endpoint& endpoint) {
  const SystemTime time;
  return run_with_server(endpoint, time, [](io::IoLoop&, Sweeper&) { return Task<Result<void>>(Result<void>()); });
}

// A server makes this call for its checks of redundancy, and must outlive the shortage.
TEST(RunWithServer, FailsWhileTheProcessHasNoFreeDescriptor) {
#ifdef __SANITIZE_ADDRESS__
  GTEST_SKIP() << "the sanitizer needs free descriptors for its own checks";
#endif
  Endpoint endpoint = endpoint_of("127.0.0.1", "").value();
  ASSERT_TRUE(run_nothing_with(endpoint).has_value());

  rlimit usual{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &usual), 0);
  const rlimit none{.rlim_cur = 0, .rlim_max = usual.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &none), 0);
  const Result<void> refused = run_nothing_with(endpoint);
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &usual), 0);

  ASSERT_FALSE(refused.has_value());
  EXPECT_EQ(refused.error().code, ErrorCode::unavailable);
  EXPECT_THAT(refused.error().message, testing::HasSubstr("Too many open files"));
  EXPECT_TRUE(run_nothing_with(endpoint).has_value());
}

}  // namespace
}  // namespace armazem
