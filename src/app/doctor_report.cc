#include "app/doctor_report.h"

#include <array>
#include <format>
#include <ostream>
#include <string>

#include "core/text.h"

namespace armazem {
namespace {

constexpr std::array<std::string_view, 4> severity_names{"ok", "note", "warning", "problem"};
constexpr std::size_t finding_bytes_max = 1'000;

// Findings quote servers and paths, which may hold any bytes.
std::string as_one_line(std::string text) {
  const bool is_text = is_utf8(text);
  for (char& c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < 0x20 || byte == 0x7F) c = ' ';
    if (byte >= 0x80 && !is_text) c = '?';
  }
  return std::string(utf8_prefix(text, finding_bytes_max));
}

std::string counted(std::size_t count, const std::string& noun) {
  return std::to_string(count) + " " + noun + (count == 1 ? "" : "s");
}

}  // namespace

void DoctorReport::print(std::string_view tier, const Findings& findings) {
  for (const Finding& finding : findings.all) {
    if (finding.severity == Severity::problem) ++problems_;
    if (finding.severity == Severity::warning) ++warnings_;
    const std::string_view status = severity_names[static_cast<std::size_t>(finding.severity)];
    const std::string found = as_one_line(finding.found);
    const std::string advice = as_one_line(finding.advice);
    if (json_) {
      std::string line = "{\"status\":" + json_string(status);
      append_json_member(line, "tier", tier);
      append_json_member(line, "check", finding.check);
      append_json_member(line, "found", found);
      append_json_member(line, "advice", advice);
      out_ << line << "}\n";
    } else {
      out_ << std::format("{:9}{:8}{:14}{}", status, tier, finding.check, found);
      if (!advice.empty()) out_ << (found.ends_with('.') ? " " : ". ") << advice;
      out_ << '\n';
    }
  }
  out_.flush();
}

void DoctorReport::print_summary() {
  if (!json_) out_ << counted(problems_, "problem") << ", " << counted(warnings_, "warning") << '\n';
  out_.flush();
}

}  // namespace armazem
