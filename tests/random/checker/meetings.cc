#include "checker/meetings.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>
#include <map>
#include <vector>

namespace armazem::checker {
namespace {

constexpr std::uint64_t soon_us = 1000;

std::string share(std::size_t part, std::size_t whole) {
  std::array<char, 64> text;
  std::snprintf(text.data(), text.size(), "%zu of %zu (%.1f %%)", part, whole,
                whole == 0 ? 0.0 : 100.0 * static_cast<double>(part) / static_cast<double>(whole));
  return text.data();
}

bool follows(const Event& read, const Event& write) {
  return write.outcome == Outcome::ok && write.returned_us <= read.invoked_us &&
         read.invoked_us - write.returned_us <= soon_us;
}

bool overlap(const Event& a, const Event& b) {
  return &a != &b && a.invoked_us <= b.returned_us && b.invoked_us <= a.returned_us && b.returned_us != never_returned;
}

}  // namespace

Meetings& Meetings::operator+=(const Meetings& other) {
  strong_reads += other.strong_reads;
  reads_after_write += other.reads_after_write;
  conditional_writes += other.conditional_writes;
  races += other.races;
  return *this;
}

std::string Meetings::text() const {
  return share(reads_after_write, strong_reads) +
         " strong reads began within 1 ms after a write of their key was answered; " +
         share(races, conditional_writes) + " conditional writes raced with another write";
}

Meetings count_meetings(const History& history) {
  std::map<std::uint32_t, std::vector<const Event*>> writes;
  for (const Event& event : history.events) {
    if (event.kind != Kind::get) writes[event.key].push_back(&event);
  }
  Meetings found;
  for (const Event& event : history.events) {
    const std::vector<const Event*>& of_key = writes[event.key];
    if (event.kind == Kind::get && event.level == Level::strong) {
      ++found.strong_reads;
      found.reads_after_write +=
          std::ranges::any_of(of_key, [&](const Event* write) { return follows(event, *write); });
    } else if (event.kind != Kind::get && event.conditional && event.returned_us != never_returned) {
      ++found.conditional_writes;
      found.races += std::ranges::any_of(of_key, [&](const Event* write) { return overlap(event, *write); });
    }
  }
  return found;
}

}  // namespace armazem::checker
