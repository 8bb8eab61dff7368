#include "redis_files/command_log.h"

#include <gtest/gtest.h>

namespace armazem::redis_files {
namespace {

constexpr std::string_view logged_delete = "*2\r\n$3\r\nDEL\r\n$0\r\n\r\n";

TEST(CommandLog, SkipsTimeStamps) {
  const std::string file = "#TS:1\r\n#TS:2\r\n" + std::string(logged_delete) + "#TS:3\r\n";
  FileInput in = FileInput::of_bytes(file);
  EXPECT_EQ(read_logged_command(in, 100), (Words{"DEL", ""}));
  EXPECT_EQ(read_logged_command(in, 100), Words());
  EXPECT_TRUE(in.ok());
}

TEST(CommandLog, EveryBeginningOfACommandIsTorn) {
  for (std::size_t size = 1; size < logged_delete.size(); ++size) {
    FileInput in = FileInput::of_bytes(logged_delete.substr(0, size));
    EXPECT_EQ(read_logged_command(in, 100), Words());
    EXPECT_TRUE(in.is_cut()) << size;
  }
}

TEST(CommandLog, DamageIsNotTakenForATornEnd) {
  for (const std::string damage :
       {"*1\r\n$99\r\nx\r\n", "*1\r\n$999\r\n", "*0\r\n", "*2\r\n$1\r\nx\r\n", "x", "\r\n"}) {
    const std::string file = damage + std::string(logged_delete);
    FileInput in = FileInput::of_bytes(file);
    EXPECT_EQ(read_logged_command(in, 100), Words());
    EXPECT_FALSE(in.ok() || in.is_cut()) << damage;
  }
}

}  // namespace
}  // namespace armazem::redis_files
