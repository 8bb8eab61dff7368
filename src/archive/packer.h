// Turns the store's changes into the objects of the outbox, and decides when a pass begins.
//
// When changes cannot be kept, it marks a gap: nothing after it can be restored until a new pass is complete. That one
// path serves the first start, a full outbox, a time without the archive, and an archive that has lost objects.
//
// Thread rule: one thread at a time; `age_ms` on any.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "archive/options.h"
#include "archive/outbox.h"
#include "core/metrics.h"
#include "core/time.h"
#include "ports/archive_source.h"

namespace armazem::archive {

class Packer {
 public:
  // With this many objects in the outbox, slices wait. So they cannot fill it, and delay changes only a little.
  static constexpr std::uint64_t busy_from = 2;

  // All must outlive it, and the outbox must be open.
  Packer(ArchiveSource& source, Outbox& outbox, const Options& options, const TimeSource& time)
      : source_(source), outbox_(outbox), options_(options), time_(time) {}

  // Call it before the store takes a write. If the outbox is empty, it begins a chain with the name `random`.
  [[nodiscard]] Result<void> begin(std::uint64_t random);

  enum class Next : std::uint8_t { at_once, when_not_busy, after_interval };
  // Adds the next object, if there is anything to add. Returns when to call it again.
  [[nodiscard]] Result<Next> step();

  // See ObjectHead::age_ms.
  [[nodiscard]] std::uint64_t age_ms() const noexcept;
  // Returns why a pass that is due does not advance. Changes are packed all the same.
  [[nodiscard]] const std::optional<Error>& pass_trouble() const noexcept { return pass_trouble_; }

 private:
  [[nodiscard]] bool wants_pass(const ObjectHead& newest) const noexcept;
  [[nodiscard]] Result<Next> pack(const Outbox::State& state, bool with_slice);
  [[nodiscard]] ObjectHead head_for(const ArchiveSource::Portion& portion, const ObjectHead& newest, bool has_slice,
                                    std::uint64_t age) const;
  [[nodiscard]] Result<Next> mark_gap(std::string_view reason);

  ArchiveSource& source_;
  Outbox& outbox_;
  const Options& options_;
  const TimeSource& time_;
  const MonotonicTime begun_at_ = time_.now();
  const std::uint64_t first_age_ms_ = outbox_.state().newest.age_ms;
  MonotonicTime slices_from_ = begun_at_;
  std::optional<MonotonicTime> behind_since_;  // Since then, no object has had all changes.
  std::optional<Error> pass_trouble_;

  Counter gaps_{"armazem_archive_gaps_total",
                "Times that changes were not archived, so that a full copy had to follow."};
};

}  // namespace armazem::archive
