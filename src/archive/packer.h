// Turns the store's changes into the objects of the outbox, and decides when a pass begins.
//
// When changes cannot be kept, it marks a gap: nothing after it can be restored until a new pass is complete. That one
// path serves the first start, a full outbox, a time without the archive, and an archive that has lost objects.
//
// Thread rule: one thread at a time; `age_ms`, `keep`, `mark` and `has_mark` on any.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "archive/marks.h"
#include "archive/options.h"
#include "archive/outbox.h"
#include "archive/ownership.h"
#include "archive/start_notes.h"
#include "core/metrics.h"
#include "core/time.h"
#include "ports/archive_source.h"

namespace armazem::archive {

class Packer {
 public:
  // With this many objects in the outbox, slices wait. So they cannot fill it, and delay changes only a little.
  static constexpr std::uint64_t busy_from = 2;

  // All must outlive it, and the outbox must be open.
  Packer(ArchiveSource& source, Outbox& outbox, const Options& options, const TimeSource& time,
         const Identity& identity, MarkFile mark_file = {}, StartNotes start_notes = {})
      : source_(source),
        outbox_(outbox),
        options_(options),
        time_(time),
        identity_(identity),
        marks_(source, time, options.every, std::move(mark_file)),
        start_notes_(std::move(start_notes)) {}

  // Call it before the store takes a write. If the outbox is empty, it begins a chain.
  [[nodiscard]] Result<void> begin();

  enum class Next : std::uint8_t { at_once, when_not_busy, after_interval };
  // Adds the next object, if there is anything to add. Returns when to call it again.
  [[nodiscard]] Result<Next> step();
  // The store takes no more writes. Steps then hold nothing back, and end the chain with a stop once all is archived.
  void close() noexcept { closed_at_age_ms_ = closed_at_age_ms_.value_or(age_ms()); }

  // Lets an object end at the present state. Returns the time that restores it, or nullopt if none will.
  [[nodiscard]] std::optional<std::uint64_t> mark();
  [[nodiscard]] bool has_mark() const { return marks_.first().has_value(); }
  // Returns the retention that is in force.
  [[nodiscard]] std::chrono::milliseconds keep() const noexcept { return std::chrono::milliseconds(keep_ms_); }

  // See ObjectHead::age_ms.
  [[nodiscard]] std::uint64_t age_ms() const noexcept;
  // Returns why a pass that is due does not advance. Changes are packed all the same.
  [[nodiscard]] const std::optional<Error>& pass_trouble() const noexcept { return pass_trouble_; }

 private:
  [[nodiscard]] bool wants_pass(const ObjectHead& newest) const noexcept;
  [[nodiscard]] bool may_postpone(const Outbox::State& state) const;
  [[nodiscard]] Result<Next> pack(const Outbox::State& state, bool with_slice, Occasion occasion = Occasion::routine);
  [[nodiscard]] Result<Next> add(const Outbox::State& state, const SealedObject& object, bool is_current);
  [[nodiscard]] Result<void> add_empty(const ObjectHead& newest);
  void sign(ObjectHead& head) const noexcept;
  [[nodiscard]] ObjectHead head_for(const ArchiveSource::Portion& portion, const ObjectHead& newest, bool has_slice,
                                    std::uint64_t age) const;
  [[nodiscard]] Result<Next> mark_gap(std::string_view reason);

  ArchiveSource& source_;
  Outbox& outbox_;
  const Options& options_;
  const TimeSource& time_;
  const Identity identity_;
  const std::uint64_t keep_ms_ = options_.keep_ms(outbox_.state().newest.keep_ms);
  Marks marks_;
  StartNotes start_notes_;
  bool has_other_data_ = false;  // Each step tries to mark that gap, so the start need not fail for it.
  // Each start adds an object, even without changes or in a gap. It ends the stop, and leaves copies of the directory behind.
  bool has_added_ = false;
  std::optional<std::uint64_t> closed_at_age_ms_;
  const MonotonicTime begun_at_ = time_.now();
  const std::uint64_t first_age_ms_ = outbox_.state().newest.age_ms;
  MonotonicTime slices_from_ = begun_at_;
  std::optional<MonotonicTime> behind_since_;  // Since then, no object has had all changes.
  std::optional<Error> pass_trouble_;

  Counter gaps_{"armazem_archive_gaps_total",
                "Times that changes were not archived, so that a full copy had to follow."};
};

}  // namespace armazem::archive
