// A server of the simulation. It has the parts of archive::Archiver, but the simulation takes the place of the threads.
#pragma once

#include <stdexcept>

#include "archive/auditor.h"
#include "archive/faulty_bucket.h"
#include "archive/model_store.h"
#include "archive/packer.h"
#include "archive/pruner.h"
#include "archive/sender.h"

namespace armazem::test {

inline void demand(bool holds, const std::string& otherwise) {
  if (!holds) throw std::runtime_error(otherwise);
}

struct ModelServer {
  ModelServer(const TimeSource& clock, ModelStore data, const archive::Options& flags, const archive::Identity& name)
      : time(clock), store(std::move(data)), options(flags), identity(name) {}

  // A process that still runs is killed.
  void start(Bucket& archive) {
    bucket = &archive;
    ++identity.random;
    const auto fails = std::exchange(disk.fails, [] { return false; });
    demand(outbox.emplace(disk).open().has_value(), "the outbox does not open");
    const archive::MarkFile marks{saved_marks, [this](std::string_view bytes) { saved_marks = bytes; }};
    demand(packer.emplace(store, *outbox, options, time, identity, marks).begin().has_value(),
           "the packer does not begin");
    disk.fails = fails;
    sender.emplace(archive, *outbox, time, identity);
    auditor.emplace(archive, *outbox, time);
    answerer.emplace(archive);
  }

  // Returns whether it has sent an object.
  bool send() {
    const Result<bool> sent = sender->step();
    has_exited = has_exited || (!sent && archive::means_replaced(sent.error()));
    was_refused = was_refused || (!sent && archive::is_refusal(sent.error()));
    return sent.value_or(false);
  }
  void pack_and_send() {
    std::ignore = packer->step();
    while (send()) {
    }
  }
  void answer() {
    std::ignore = answerer->step([this] { return sender->role(); });
  }
  void audit() {
    if (sender->is_owner()) std::ignore = auditor->step();
  }
  void prune() {
    const archive::Retention retention{packer->keep(), packer->age_ms(), sender->is_owner()};
    if (archive::prune(*bucket, *outbox, retention).value_or(1) > 0) auditor->note_pruning();
  }

  [[nodiscard]] archive::ObjectHead sent() const { return outbox->state().sent; }
  [[nodiscard]] std::uint64_t lag_ms() const { return packer->age_ms() - outbox->state().covered_age_ms(); }

  const TimeSource& time;
  ModelStore store;
  FaultyBucket disk;
  std::string saved_marks;
  archive::Options options;
  archive::Identity identity;
  bool has_exited = false;
  bool was_refused = false;  // The program notes that in the data directory, and then starts no archiver.

  Bucket* bucket = nullptr;
  std::optional<archive::Outbox> outbox;
  std::optional<archive::Packer> packer;
  std::optional<archive::Sender> sender;
  std::optional<archive::Auditor> auditor;
  std::optional<archive::ClaimAnswerer> answerer;
};

}  // namespace armazem::test
