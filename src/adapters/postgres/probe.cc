#include "adapters/postgres/probe.h"

#include <poll.h>

#include <algorithm>
#include <map>

#include "adapters/postgres/wire.h"

namespace armazem {
namespace {

std::vector<PgProbe::Row> rows_as_text(const PGresult* result, std::size_t columns) {
  std::vector<PgProbe::Row> all;
  for (int row = 0; row < PQntuples(result); ++row) {
    PgProbe::Row& texts = all.emplace_back();
    for (int column = 0; column < PQnfields(result); ++column) texts.emplace_back(PQgetvalue(result, row, column));
    texts.resize(std::max(texts.size(), columns));
  }
  return all;
}

}  // namespace

Result<void> PgProbe::connect() {
  std::map<std::string, std::string> parameters = target_.parameters;
  parameters.insert({{"application_name", "armazem doctor"}, {"gssencmode", "disable"}});
  parameters["host"] = host_.host;
  if (!address_.empty()) parameters["hostaddr"] = address_;
  parameters["port"] = std::to_string(host_.port);
  parameters["target_session_attrs"] = "any";
  std::vector<const char*> keywords;
  std::vector<const char*> values;
  for (const auto& [keyword, value] : parameters) {
    keywords.push_back(keyword.c_str());
    values.push_back(value.c_str());
  }
  keywords.push_back(nullptr);
  values.push_back(nullptr);

  const Deadline deadline = Deadline::after(MonotonicClock::now(), timeout_);
  connection_.reset(PQconnectStartParams(keywords.data(), values.data(), 0));
  if (!connection_) return failure("no memory for a connection");
  PQsetNoticeReceiver(connection_.get(), [](void*, const PGresult*) {}, nullptr);  // libpq would print them
  PostgresPollingStatusType step =
      PQstatus(connection_.get()) == CONNECTION_BAD ? PGRES_POLLING_FAILED : PGRES_POLLING_WRITING;
  while (step == PGRES_POLLING_READING || step == PGRES_POLLING_WRITING) {
    if (auto ready = wait(step == PGRES_POLLING_READING ? POLLIN : POLLOUT, deadline); !ready) return ready;
    step = PQconnectPoll(connection_.get());
  }
  if (step != PGRES_POLLING_OK) return failure(PQerrorMessage(connection_.get()));
  return {};
}

Result<std::vector<PgProbe::Row>> PgProbe::rows(const std::string& text, std::size_t columns) {
  const Deadline deadline = Deadline::after(MonotonicClock::now(), timeout_);
  if (!connection_) return failure("the connection was given up");
  // Does not block: a statement is smaller than the socket's buffer.
  if (PQsendQuery(connection_.get(), text.c_str()) != 1) return failure(PQerrorMessage(connection_.get()));
  Result<std::vector<Row>> last = std::vector<Row>();
  while (true) {
    while (PQisBusy(connection_.get()) == 1) {
      if (auto ready = wait(POLLIN, deadline); !ready) return fail(std::move(ready.error()));
      if (PQconsumeInput(connection_.get()) != 1) return last ? failure(PQerrorMessage(connection_.get())) : last;
    }
    const std::unique_ptr<PGresult, decltype(&PQclear)> result(PQgetResult(connection_.get()), &PQclear);
    if (!result) return last;
    if (!last) continue;  // the first error has the cause
    const ExecStatusType status = PQresultStatus(result.get());
    if (status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK) {
      last = rows_as_text(result.get(), columns);
    } else {
      const std::string_view said = pg_diagnosis(result.get(), PG_DIAG_MESSAGE_PRIMARY);
      last = failure(said.empty() ? PQerrorMessage(connection_.get()) : std::string(said));
    }
  }
}

Result<PgProbe::Row> PgProbe::row(const std::string& text, std::size_t columns) {
  Result<std::vector<Row>> all = rows(text, columns);
  if (!all) return fail(std::move(all.error()));
  if (all->empty()) return failure("an answer without a row");
  return std::move(all->front());
}

// Closes the connection if the time runs out, because a late answer would be taken for that of the next question.
Result<void> PgProbe::wait(short events, Deadline deadline) {
  constexpr std::int64_t stop_noticed_ms = 50;
  while (!deadline.expired(MonotonicClock::now()) && !stop_.stop_requested()) {
    pollfd one{PQsocket(connection_.get()), events, 0};
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline.remaining(MonotonicClock::now()));
    if (::poll(&one, 1, static_cast<int>(std::min<std::int64_t>(left.count(), stop_noticed_ms))) == 1) return {};
  }
  connection_.reset();
  return failure("no answer within " + std::to_string(timeout_.count()) + " ms");
}

// Only the first line: libpq adds guesses about the cause.
std::unexpected<Error> PgProbe::failure(std::string message) const {
  message = target_.without_secrets(std::move(message));
  return fail(ErrorCode::unavailable, message.substr(0, message.find('\n')));
}

}  // namespace armazem
