// A connection for questions about a server. Unlike PgConnection it blocks, also accepts a standby, and creates nothing.
//
// Thread rule: one thread.
#pragma once

#include <libpq-fe.h>

#include <chrono>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "adapters/postgres/postgres_store.h"

namespace armazem {

class PgProbe {
 public:
  using Row = std::vector<std::string>;  // as text; NULL is empty

  // `target` must outlive it. No call waits longer than `timeout` for the server.
  // `address`: one of the host's addresses. Empty: the first that answers.
  // After a request to `stop`, every call fails soon.
  PgProbe(const PgTarget& target, io::HostPort host, std::string address, std::chrono::milliseconds timeout,
          std::stop_token stop = {})
      : target_(target),
        host_(std::move(host)),
        address_(std::move(address)),
        timeout_(timeout),
        stop_(std::move(stop)) {}

  // The messages of errors hold no password.
  [[nodiscard]] Result<void> connect();
  // The rows of the last statement in `text`. Each has at least `columns` columns.
  [[nodiscard]] Result<std::vector<Row>> rows(const std::string& text, std::size_t columns);
  // The same for a statement that returns one row.
  [[nodiscard]] Result<Row> row(const std::string& text, std::size_t columns);

  [[nodiscard]] std::string name() const { return host_.text() + (address_.empty() ? "" : " (" + address_ + ")"); }
  // The process id that came with the greeting. A pooler invents one.
  [[nodiscard]] std::string greeted_by() const { return std::to_string(PQbackendPID(connection_.get())); }

 private:
  [[nodiscard]] Result<void> wait(short events, Deadline deadline);
  [[nodiscard]] std::unexpected<Error> failure(std::string message) const;

  const PgTarget& target_;
  io::HostPort host_;
  std::string address_;
  std::chrono::milliseconds timeout_;
  std::stop_token stop_;
  std::unique_ptr<PGconn, decltype(&PQfinish)> connection_{nullptr, &PQfinish};
};

}  // namespace armazem
