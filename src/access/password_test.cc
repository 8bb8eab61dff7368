#include "access/password.h"

#include <gtest/gtest.h>

#include <string>

namespace armazem {
namespace {

class PasswordTest : public testing::Test {
 protected:
  void use_up_guesses() {
    for (const char* guess : {"a", "b", "c"}) EXPECT_FALSE(password_.check(guess, here_, now_).wait);
  }

  Password password_{"right", Rate::per(std::chrono::minutes(1), 3, 3)};
  PeerAddress here_{1};
  MonotonicTime now_{std::chrono::hours(1)};
};

TEST_F(PasswordTest, WithoutGuessesRightAndWrongLookTheSame) {
  use_up_guesses();
  for (const char* given : {"right", "a", "d"}) {
    const Password::Verdict verdict = password_.check(given, here_, now_);
    EXPECT_FALSE(verdict.is_right);
    EXPECT_EQ(verdict.wait, std::chrono::seconds(20));
  }
}

TEST_F(PasswordTest, TheLimitConcernsOneAddressAndPasses) {
  use_up_guesses();
  EXPECT_TRUE(password_.check("right", PeerAddress{2}, now_).is_right);
  EXPECT_TRUE(password_.check("right", here_, now_ + std::chrono::seconds(20)).is_right);
}

TEST_F(PasswordTest, OnlyNewWrongPasswordsCount) {
  for (int i = 0; i < 10; ++i) {
    EXPECT_FALSE(password_.check("outdated", here_, now_).is_right);
    EXPECT_FALSE(password_.check(new_key({}, 0).text, here_, now_).is_right);
    EXPECT_TRUE(password_.check("right", here_, now_).is_right);
  }
}

}  // namespace
}  // namespace armazem
