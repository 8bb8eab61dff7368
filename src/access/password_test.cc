#include "access/password.h"

#include <gtest/gtest.h>

#include <string>

namespace armazem {
namespace {

class PasswordTest : public testing::Test {
 protected:
  void use_up_guesses() {
    for (const char* guess : {"a", "b", "c"}) EXPECT_FALSE(password.check(guess, here, now).wait);
  }

  Password password{"right", Rate::per(std::chrono::minutes(1), 3, 3)};
  PeerAddress here{1};
  MonotonicTime now{std::chrono::hours(1)};
};

TEST_F(PasswordTest, WithoutGuessesRightAndWrongLookTheSame) {
  use_up_guesses();
  for (const char* given : {"right", "a", "d"}) {
    const Password::Verdict verdict = password.check(given, here, now);
    EXPECT_FALSE(verdict.is_right);
    EXPECT_EQ(verdict.wait, std::chrono::seconds(20));
  }
}

TEST_F(PasswordTest, TheLimitConcernsOneAddressAndPasses) {
  use_up_guesses();
  EXPECT_TRUE(password.check("right", PeerAddress{2}, now).is_right);
  EXPECT_TRUE(password.check("right", here, now + std::chrono::seconds(20)).is_right);
}

TEST_F(PasswordTest, OnlyNewWrongPasswordsCount) {
  for (int i = 0; i < 10; ++i) {
    EXPECT_FALSE(password.check("outdated", here, now).is_right);
    EXPECT_FALSE(password.check(new_key({}, 0).text, here, now).is_right);
    EXPECT_TRUE(password.check("right", here, now).is_right);
  }
}

}  // namespace
}  // namespace armazem
