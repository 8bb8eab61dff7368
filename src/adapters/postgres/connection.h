// One connection to one server, in libpq's pipeline mode: `send` gathers statements, and `finish` sends all of them
// with one sync, in one round trip.
//
// After a failed statement the server skips the rest of its pipeline. After a lost or timed-out one the connection is
// not `ready` any more and has to be closed.
//
// Behind a pooler each transaction may get another session of the server. So nothing is kept in the session there:
// statements are not prepared, and each transaction begins with its settings, whose result callers do not see.
//
// Thread rule: the loop's own thread; one coroutine at a time.
#pragma once

#include <deque>
#include <initializer_list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "adapters/postgres/postgres_store.h"
#include "adapters/postgres/statements.h"
#include "adapters/postgres/wire.h"
#include "io/io_handle.h"

namespace armazem {

// The server enforces it, so that no statement or idle transaction outlives its client and keeps its locks.
inline constexpr std::chrono::milliseconds pg_statement_timeout{5000};

// Returns how much longer a statement may take for so much data. scripts/cluster/value_limits.py has the same rate.
[[nodiscard]] constexpr std::chrono::milliseconds pg_time_for(std::size_t rows, std::size_t bytes) noexcept {
  constexpr std::size_t rows_per_ms = 2;
  constexpr std::size_t bytes_per_ms = 4'000;
  return std::chrono::milliseconds(rows / rows_per_ms + bytes / bytes_per_ms);
}

// `server` is the beginning of its version(): "PostgreSQL 15.4".
[[nodiscard]] inline bool is_cockroach(std::string_view server) noexcept { return server.starts_with("CockroachDB"); }

struct PgReply {
  std::vector<PgResult> results;  // of the statements that succeeded, in their order
  std::optional<PgFailure> failure;
};

// What primary_check.h knows of the server of one connection.
struct PgStanding {
  MonotonicTime opened_at;
  std::chrono::nanoseconds lease_end{0};  // by the clock that counts a suspension
  bool commits_end = false;  // No commit hung on this server when it was asked.
};

class PgConnection {
 public:
  // Both must outlive the connection.
  PgConnection(io::IoLoop& loop, const PgTarget& target) noexcept : loop_(loop), target_(target) {}
  PgConnection(const PgConnection&) = delete;
  PgConnection& operator=(const PgConnection&) = delete;
  ~PgConnection() { close(); }

  // Connects to a host of the target, given by its index, creates missing tables and prepares the statements.
  // precondition: the tables have another version, or permissions are missing.
  Task<Result<void>> open(std::size_t host, io::Resolver& resolver, std::chrono::milliseconds timeout);
  void close() noexcept;

  // Gathers a statement; once the connection is ready, in its prepared form. Parameters are binary.
  void send(const PgStatement& statement, std::span<const std::string_view> parameters);
  void send(const PgStatement& statement, std::initializer_list<std::string_view> parameters = {}) {
    send(statement, std::span(parameters.begin(), parameters.size()));
  }
  // Gathers a BEGIN for READ COMMITTED. Row locks do the rest.
  void begin() { send(sql::begin_read_committed); }
  // Within a transaction, gives the next round trip the time for so much data. Returns whether it has gathered a
  // statement for that. Each later statement is then sent when the one before it is answered. The server reads nothing
  // while it works, and TCP's user timeout, here or at a proxy, also ends a connection whose window stays full.
  bool allow_time_for(std::size_t rows, std::size_t bytes);
  // Gathers a statement that lets the transaction stay idle while a large one computes.
  void allow_idling(Deadline deadline);
  // From now on, statements wait for a lock only briefly.
  Task<void> limit_lock_waits();
  // Sends the gathered statements and waits for all answers, but no longer than the server may take for one statement.
  // A COMMIT fails with SQLSTATE 40003 if PostgreSQL warns that no standby may have it: it may not last.
  Task<PgReply> finish(Deadline deadline);

  // Waits for `wake` or `interrupt`. False: the server hung up, or sent something unasked, which usually announces it.
  Task<bool> idle(MonotonicTime until);
  // These are for a connection that listens. The first returns whether a notification came with the last answers. The
  // second drops all that have arrived, also those that are still in the socket.
  [[nodiscard]] bool take_notifications();
  void forget_notifications();
  // False: it was not idle.
  bool wake();
  // Ends whatever waits for the server now; `finish` then has timed out.
  void interrupt();
  // It is not `ready` from now on, so that its owner opens another one.
  void abandon() noexcept { broken_ = true; }
  // When the current wait should end. Its owner calls `interrupt` then.
  [[nodiscard]] MonotonicTime due() const noexcept { return due_; }

  [[nodiscard]] bool ready() const noexcept { return ready_ && !broken_; }
  [[nodiscard]] bool in_transaction() const noexcept {
    return ready() && PQtransactionStatus(connection_.get()) != PQTRANS_IDLE;
  }
  // Ready, without an open transaction, and the server has sent nothing unasked.
  [[nodiscard]] bool clean() const noexcept;
  [[nodiscard]] std::size_t host() const noexcept { return host_; }
  [[nodiscard]] const std::string& server() const noexcept { return server_; }
  [[nodiscard]] bool pooled() const noexcept { return pooled_; }
  [[nodiscard]] bool cockroach() const noexcept { return is_cockroach(server_); }
  [[nodiscard]] bool can_listen() const noexcept { return !pooled_ && !cockroach(); }

  PgStanding standing;  // `close` forgets it.

 private:
  enum class PgProgress : std::uint8_t { send_next, wait, done, broken };
  struct HeldStatement {
    PgStatement statement;
    std::vector<std::string> parameters;
  };

  Task<Result<void>> connect(std::string address, MonotonicTime due);
  Task<Result<void>> start_session(Deadline deadline);
  Task<Result<void>> tune_session(Deadline deadline);
  Task<Result<void>> check_pooler(Deadline deadline);
  Task<Result<void>> check_whole(bool created, Deadline deadline);
  Task<Result<void>> ensure_schema(Deadline deadline);
  Task<std::optional<PgFailure>> upgrade_schema(std::uint64_t from, Deadline deadline);

  void gather(const PgStatement& statement, std::span<const std::string_view> parameters);
  PgProgress send_next(const PgReply& reply);
  void tune_transaction();
  void take_result(PgResult result, PgReply& reply);
  static void take_notice(void* connection, const PGresult* notice);
  PgProgress take_results(PgReply& reply);
  [[nodiscard]] std::string driver_message() const;

  io::IoLoop& loop_;
  const PgTarget& target_;
  std::unique_ptr<PGconn, decltype(&PQfinish)> connection_{nullptr, &PQfinish};
  std::optional<io::BorrowedSocket> socket_;  // destroyed before libpq closes or changes it
  std::size_t host_ = 0;
  std::string server_;
  MonotonicTime due_ = MonotonicTime::max();
  std::chrono::milliseconds data_time_{0};  // It is added to the timeout of the next round trip.
  std::deque<HeldStatement> held_;
  int unanswered_ = 0;  // It counts the statements that `gather` has given to libpq.
  bool ready_ = false;
  bool broken_ = false;
  bool idle_ = false;
  bool warned_ = false;  // the server's licence was mentioned in the log
  bool unreplicated_ = false;  // since `finish` began, the server has warned that no standby may have a commit

  bool pooled_ = false;
  // These are used behind a pooler only.
  bool limits_lock_waits_ = false;
  bool transaction_tuned_ = false;  // the one in which the next statement will run
  std::deque<bool> is_tuning_;  // for each result to come: whether it is that of `tune_transaction`
};

}  // namespace armazem
