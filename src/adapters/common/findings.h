// What `armazem doctor` finds out about a tier. The texts are for people, and hold no password and no value.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace armazem {

enum class Severity : std::uint8_t {
  ok,
  note,     // may be as intended, or could not be checked
  warning,  // works now, with a risk
  problem,  // does not work, or can lose acknowledged writes
};

struct Finding {
  Severity severity = Severity::ok;
  std::string_view check;  // a literal that scripts may rely on: "fsync"
  std::string found;
  std::string advice;  // what to do; may be empty
};

struct Findings {
  void ok(std::string_view check, std::string found) { add(Severity::ok, check, std::move(found), ""); }
  void note(std::string_view check, std::string found, std::string advice = "") {
    add(Severity::note, check, std::move(found), std::move(advice));
  }
  void warning(std::string_view check, std::string found, std::string advice) {
    add(Severity::warning, check, std::move(found), std::move(advice));
  }
  void problem(std::string_view check, std::string found, std::string advice) {
    add(Severity::problem, check, std::move(found), std::move(advice));
  }
  void add(Severity severity, std::string_view check, std::string found, std::string advice) {
    all.push_back({severity, check, std::move(found), std::move(advice)});
  }

  std::vector<Finding> all;
};

// "a, b, c"
[[nodiscard]] inline std::string listed(const std::vector<std::string>& items) {
  std::string text;
  for (const std::string& item : items) text.append(text.empty() ? "" : ", ").append(item);
  return text;
}

}  // namespace armazem
