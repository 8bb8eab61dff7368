// What a command needs to wait for its keys (docs/design/workers.md).
//
// A command with flags::blocks is written once, as its try. If it finds nothing, it answers as after a timeout and calls
// `wait_for_keys`. The connection then keeps that answer back, and tries again when one of the keys changes. Inside MULTI
// and scripts the answer stands.
//
// A try of a command that writes usually runs on a snapshot first, where its writes are dropped. If it waits there and
// has written nothing, it does not enter the write step.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "service/hand_over.h"

namespace armazem::resp {

class Call;

// One try of a command that may wait.
struct Blocking {
  bool only_looks = false;  // The try runs on a snapshot, although its command writes.
  std::optional<std::string> kept = {};  // It is nullopt in the first try.
  std::optional<HandOver::Ticket> ticket = {};  // A pop stores what it takes with this.

  struct Taken {
    std::size_t key = 0;  // It is an index among the command's keys.
    std::uint64_t left = 0;  // The key still has this many elements.
  };
  struct Outcome {
    bool waits = false;
    bool needs_write_step = false;  // The look has found something to write.
    std::optional<std::chrono::milliseconds> timeout = {};  // It is set if the command may wait.
    std::string kept = {};
    std::string line = {};  // See `wait_in_line`.
    std::optional<Taken> taken = {};
  };
  Outcome outcome = {};
};

// The command must have read its timeout with one of the functions below. The next try gets `kept` from `kept_of_last_try`.
void wait_for_keys(Call& call, std::string kept = {});
// Among the commands of its family, this one competes only with those that name the same line. A change wakes the first of
// each line. All tries of a command must name the same.
void wait_in_line(Call& call, std::string_view name);
// Returns nullopt in the first try.
[[nodiscard]] std::optional<std::string_view> kept_of_last_try(const Call& call) noexcept;

// A timeout of 0 means for ever, and only that of the first try counts. These have answered with Redis's error if they
// return false.
[[nodiscard]] bool read_timeout_in_seconds(Call& call, std::string_view argument);
[[nodiscard]] bool read_timeout_in_milliseconds(Call& call, std::string_view argument);

}  // namespace armazem::resp
