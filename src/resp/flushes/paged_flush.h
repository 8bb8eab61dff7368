// Empties ranges of a SQL store in many transactions (docs/design/collections.md). It only announces the flush and
// walks over its keys. The store decides what to delete (core/running_flushes.h), so any process can repeat any part.
//
// A step that has failed may be repeated.
//
// Thread rule: one loop.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "core/running_flushes.h"
#include "service/lister.h"
#include "service/transactor.h"

namespace armazem::resp {

class PagedFlush {
 public:
  // Both must outlive it.
  PagedFlush(Transactor& transactor, Lister& lister, ClientTag client = ClientTag::none) noexcept
      : transactor_(transactor), lister_(lister), client_(client) {}

  // A new flush holds its ranges, and then begins or withdraws. After a failure, it must hold them again.
  Task<Result<void>> hold(std::vector<KeyRange> ranges, Deadline deadline);
  Task<Result<void>> begin(Deadline deadline);
  Task<Result<void>> withdraw(Deadline deadline) { return give_notice(Notice::withdrawal, deadline); }
  // Goes on with a flush that has lost its process. If there is none, it is done.
  Task<Result<void>> take_over(Deadline deadline);

  // Makes one call to the store. Returns the number of keys that it has dealt with.
  Task<Result<std::size_t>> step(Deadline deadline);
  [[nodiscard]] bool is_done() const noexcept { return flush_.ranges.empty(); }
  [[nodiscard]] bool must_list() const noexcept { return listed_.empty() && listed_ranges_ < flush_.ranges.size(); }

 private:
  enum class Notice : std::uint8_t { hold, beginning, withdrawal, take_over, renewal, end };
  struct NoticeWrite;

  Task<Result<void>> give_notice(Notice notice, Deadline deadline);
  Task<Result<void>> list_page(Deadline deadline);
  Task<Result<void>> delete_some(Deadline deadline);

  Transactor& transactor_;
  Lister& lister_;
  const ClientTag client_;
  RunningFlushes::Flush flush_;
  std::uint64_t noticed_ms_ = 0;  // This is the store's time.
  MonotonicTime next_renewal_;

  std::size_t listed_ranges_ = 0;
  std::optional<std::string> position_;
  std::deque<ScanEntry> listed_;
};

// Logs the error, and returns what to tell a client.
std::string report_unfinished_flush(const Error& error);

}  // namespace armazem::resp
