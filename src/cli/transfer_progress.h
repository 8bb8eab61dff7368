// The progress of an export or import.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <string>

#include "cli/client.h"
#include "core/time.h"

namespace armazem::cli {

inline void print_line(const std::string& text) { std::fputs((text + "\n").c_str(), stderr); }

// Shows on standard error how far the work is: a line that is redrawn on a terminal, and a summary at the end.
class TransferProgress {
 public:
  // `in_the_way`: the data itself goes to the terminal.
  explicit TransferProgress(bool quiet, bool in_the_way = false, const char* label = "")
      : quiet_(quiet), drawn_(!quiet && !in_the_way && is_terminal(stderr)), label_(label) {}

  // `part_done`: of the whole, from 0 to 1; negative if unknown. May be called often.
  void show(std::uint64_t entries, std::uint64_t bytes, const std::function<double()>& part_done = {}) {
    const MonotonicTime now = MonotonicClock::now();
    if (!drawn_ || now < next_) return;
    next_ = now + std::chrono::milliseconds(200);
    clear();
    std::fputs((label_ + text(entries, bytes)).c_str(), stderr);
    const double part = part_done ? part_done() : -1;
    if (part <= 0) return;
    const std::string bar(static_cast<std::size_t>(part * 20), '#');
    std::fprintf(stderr, "  [%-20s] %.0f %%, %.0f s left", bar.c_str(), 100 * part, seconds() * (1 - part) / part);
  }
  void clear() const {
    if (drawn_) std::fputs("\r\x1b[K", stderr);
  }
  void end(const std::string& what, std::uint64_t entries, std::uint64_t bytes) const {
    clear();
    if (!quiet_) print_line(what + " " + text(entries, bytes));
  }

 private:
  [[nodiscard]] double seconds() const { return std::chrono::duration<double>(MonotonicClock::now() - begun_).count(); }
  [[nodiscard]] std::string text(std::uint64_t entries, std::uint64_t bytes) const {
    const double span = std::max(seconds(), 1e-3);
    char text[160];
    std::snprintf(text, sizeof text, "%ju keys, %.1f MiB in %.1f s, %.0f keys/s", std::uintmax_t{entries},
                  static_cast<double>(bytes) / (1U << 20U), span, static_cast<double>(entries) / span);
    return text;
  }

  const bool quiet_;
  const bool drawn_;
  const char* const label_;
  const MonotonicTime begun_ = MonotonicClock::now();
  MonotonicTime next_ = begun_;
};

}  // namespace armazem::cli
