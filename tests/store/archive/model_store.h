// A small store with a log, for the simulation of the archive.
#pragma once

#include <map>
#include <string>

#include "core/time.h"
#include "ports/archive_source.h"

namespace armazem::test {

using Content = std::map<std::string, std::string, std::less<>>;

inline void apply_entries(std::string_view entries, Content& content) {
  for (ByteReader in(entries); !in.rest().empty();) {
    const ArchiveEntry entry = ArchiveEntry::read_from(in);
    content.erase(std::string(entry.key));
    if (entry.value) content.emplace(entry.key, *entry.value);
  }
}

class ModelStore final : public ArchiveSource {
 public:
  explicit ModelStore(const TimeSource& time) : time_(time) {}

  [[nodiscard]] Result<std::vector<Start>> starts() override { return std::vector<Start>(1); }
  void write(const std::string& entries) {
    apply_entries(entries, content);
    log_[++position_] = entries;
  }

  Result<std::optional<Portion>> read(const Request& request) override {
    Portion portion;
    portion.time_ms = time_.wall_ms();
    portion.position = request.after.value_or(position_);
    const std::uint64_t last = request.until.value_or(position_);
    while (portion.position != last && portion.entries.size() < request.change_bytes_max) {
      if (!log_.contains(++portion.position)) return std::nullopt;
      portion.entries += log_[portion.position];
    }
    portion.change_bytes = portion.entries.size();
    portion.is_current = portion.position == last;
    if (!request.slice_from || !portion.is_current) return portion;
    auto at = content.lower_bound(*request.slice_from);
    for (; at != content.end() && portion.entries.size() < portion.change_bytes + request.slice_bytes_max; ++at) {
      ArchiveEntry{0, at->first, at->second}.append_to(portion.entries);
    }
    if (at != content.end()) portion.next_slice = at->first;
    return portion;
  }
  [[nodiscard]] std::optional<std::uint64_t> position() override { return position_; }
  [[nodiscard]] bool holds_space() const override { return false; }
  void release(std::optional<std::uint64_t> position) override {
    log_.erase(log_.begin(), log_.upper_bound(position.value_or(position_)));
  }
  [[nodiscard]] bool has_room(std::uint64_t /*bytes*/) const override { return !is_full; }
  [[nodiscard]] std::uint64_t format() const noexcept override { return 1; }

  Content content;
  bool is_full = false;

 private:
  const TimeSource& time_;
  std::uint64_t position_ = 0;
  std::map<std::uint64_t, std::string> log_;
};

}  // namespace armazem::test
