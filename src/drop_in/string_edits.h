// Each edit of a string copies the whole value, and a log may have millions of them for one key. So an edit joins the one
// before it, unless another command has named its key in between.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "redis_files/command_log.h"

namespace armazem::drop_in {

// It stands for a SETBIT, a SETRANGE or an APPEND.
struct StringEdit {
  enum class Kind : std::uint8_t { set_bit, clear_bit, overwrite, append };
  Kind kind = Kind::append;
  std::uint64_t at = 0;
  std::string bytes = {};
};

struct LoggedCommand {
  std::uint64_t offset = 0;
  int database = 0;
  redis_files::Words words;
  std::vector<StringEdit> later_edits = {};  // They apply to the string that the command leaves.
};

// An edit that is malformed, or lies beyond `value_bytes_max`, stays a command.
void gather_string_edits(std::deque<LoggedCommand>& commands, std::size_t value_bytes_max);
void apply_string_edits(const std::vector<StringEdit>& edits, std::string& value);

}  // namespace armazem::drop_in
