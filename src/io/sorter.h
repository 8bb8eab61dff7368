// Sorts more entries than the memory holds. It writes sorted runs to a file without a name, and then merges them.
//
// Thread rule: one thread at a time. Calls block.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "io/file.h"

namespace armazem::io {

class Sorter {
 public:
  using Visitor = std::function<Result<void>(std::string_view key, std::string_view value)>;

  // The file is made in `folder`. The merge takes 16 KiB for each run.
  explicit Sorter(std::filesystem::path folder, std::size_t run_bytes = std::size_t{8} << 20) noexcept
      : folder_(std::move(folder)), run_bytes_(run_bytes) {}

  Result<void> add(std::string_view key, std::string_view value);
  // Visits all entries by the bytes of their keys, until the first error. Call nothing else afterwards.
  Result<void> drain(const Visitor& visit);

 private:
  // It is one entry in `held_`. The two numbers have the beginning of its key, and decide most comparisons.
  struct Place {
    std::pair<std::uint64_t, std::uint64_t> start;
    std::uint32_t at = 0;
  };
  class Run;

  void sort_held();
  Result<void> write_run();
  Result<void> merge_runs(const File& file, const Visitor& visit) const;

  std::filesystem::path folder_;
  std::size_t run_bytes_;
  std::string held_;
  std::vector<Place> places_;
  std::optional<File> file_;
  std::vector<std::uint64_t> run_ends_;
};

}  // namespace armazem::io
