// The output of `armazem doctor`: one line for each finding, as text or as a JSON object.
#pragma once

#include <cstddef>
#include <iosfwd>
#include <string_view>

#include "adapters/common/findings.h"

namespace armazem {

class DoctorReport {
 public:
  DoctorReport(std::ostream& out, bool json) noexcept : out_(out), json_(json) {}

  // Both flush the stream.
  void print(std::string_view tier, const Findings& findings);
  void print_summary();

  [[nodiscard]] std::size_t problems() const noexcept { return problems_; }
  [[nodiscard]] std::size_t warnings() const noexcept { return warnings_; }

 private:
  std::ostream& out_;
  const bool json_;
  std::size_t problems_ = 0;
  std::size_t warnings_ = 0;
};

}  // namespace armazem
