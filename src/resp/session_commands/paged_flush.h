// Empties databases in many transactions, for a store that cannot remove a range in one (docs/adr/0051).
//
// It goes on without its client. But a client that has timed out writes again, and expects that to stay. So the flush
// announces itself to all writers (core/running_flushes.h), and deletes a newer value only while its client waits. If its ranges do
// not cover all of its keys, it must stop with its client.
//
// Thread rule: the connection's loop.
#pragma once

#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "core/key_range.h"
#include "resp/session/session.h"

namespace armazem::resp {

struct FlushedKeys {
  std::vector<KeyRange> ranges;
  bool are_all = true;  // A very long prefix has been shortened, so its range may have keys of others.
};

// Stages the entry of a flush that begins at `tick`, or renews it.
void announce_flush(TransactionView& view, std::span<const KeyRange> ranges, Tick tick);

class PagedFlush {
 public:
  // The flush has just been announced with these ranges and this tick. `session` must outlive it.
  PagedFlush(Session& session, FlushedKeys keys, Tick tick) noexcept
      : session_(session), flushed_(std::move(keys)), tick_(tick) {}

  Task<Result<void>> run(int first_database, int last_database);

 private:
  enum class Notice : std::uint8_t { renewal, end };
  struct NoticeWrite;

  Task<Result<void>> empty(int database);
  // Leaves the keys in `keys` that may still have content from before the flush. It deletes those only if it insists.
  Task<Result<void>> remove(std::vector<DeclaredKey>& keys, bool insists);
  Task<Result<void>> give_notice(Notice notice);

  Session& session_;
  const FlushedKeys flushed_;
  const Tick tick_;
  MonotonicTime announced_at_ = MonotonicClock::now();
};

}  // namespace armazem::resp
