// Reads ahead in keys that scripts number with a counter, as a kernel does in a file that is read in order.
//
// If one batch opens `jobs:17` to `jobs:20`, and a later one goes on with `jobs:21`, the next numbers are fetched with
// each batch that has a key in `jobs:`. That ends when a few such batches have not gone on.
//
// Thread rule: one thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/slot.h"

namespace armazem {

class CountedKeys {
 public:
  // `declared` is sorted by key. It adds at most `count_max` names.
  void guess(std::span<const Slot> declared, std::size_t count_max, std::vector<std::string>& names);
  // Takes the keys that a complete pass has opened.
  void learn(std::span<const std::string_view> opened);

 private:
  // Numbers without a gap. A queue has two: its producers' and its workers'.
  struct Series {
    std::uint64_t next = 0;
    std::size_t length = 0;  // It shrinks slowly, because the batches of one client alternate in size.
    std::set<std::string, std::less<>> suffixes = {};  // `jobs:17:lock` has `:lock`, and `jobs:17` the empty one.
    int guesses_left = 0;
  };

  void note(std::string_view folder, std::uint64_t first, Series seen);

  std::map<std::string, std::vector<Series>, std::less<>> series_;  // by folder, the newest last
};

}  // namespace armazem
