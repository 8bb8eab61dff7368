#include "io/passwords.h"

#include <gtest/gtest.h>

namespace armazem::io {
namespace {

TEST(Passwords, TheBeginningOfAPasswordThatAServerHasCutIsMasked) {
  constexpr std::string_view url = "postgres://app@db/armazem&password=0123456789abcdef";
  EXPECT_EQ(without_password("database \"armazem&password=0123456789\" does not exist", url),
            "database \"armazem&password=***\" does not exist");
  EXPECT_EQ(without_password("port 01234567x is closed", url), "port 01234567x is closed");
}

}  // namespace
}  // namespace armazem::io
