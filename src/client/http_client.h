// An HTTP/1.1 client: one kept-alive connection to one server.
//
// Nothing is ever sent twice: a request whose answer is missing may have had its effect, and only the caller knows
// whether it may be repeated. A timeout may come up to Sweeper::period late.
//
// Thread rule: the loop's own thread. One exchange at a time.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "async/sweeper.h"
#include "async/task.h"
#include "core/result.h"
#include "core/time.h"
#include "io/io_handle.h"
#include "io/socket.h"
#include "io/tls.h"
#include "server/read_buffer.h"

namespace armazem {

struct HttpAnswer {
  int status = 0;
  std::string head;  // the header lines as they came, each with its CRLF
  std::string body;
  bool keep_alive = true;  // the connection may be used again

  // The value of the first header of that name, in either case.
  [[nodiscard]] std::optional<std::string_view> header(std::string_view name) const noexcept;
};

// Takes the body of a successful answer (2xx) piece by piece, as it comes. A failure ends the exchange with it, and the
// connection is closed. May block: the time does not count.
using BodySink = std::function<Result<void>(std::string_view piece)>;

// Views must stay valid until the exchange has ended.
struct HttpRequest {
  std::string_view method = "GET";
  std::string_view target = {};  // origin form, encoded
  std::string_view headers = {};  // complete lines, each ending in CRLF; Host and Content-Length are added
  std::string_view body = {};  // no Content-Length is sent for an empty one, except with PUT and POST
  const BodySink* sink = nullptr;  // in place of HttpAnswer::body, and without a limit
  std::chrono::milliseconds silence_max{0};  // with a sink: the longest time between two pieces, whatever the deadline
};

// A server. Its name is resolved once, so that a load test does not measure the resolver.
struct Endpoint {
  io::HostPort name;
  std::shared_ptr<const io::TlsContext> tls;  // nullptr: plain HTTP
  std::vector<io::SocketAddress> addresses;  // tried in this order
  std::string base_path = {};  // "/kv", if a proxy serves it below a path; put in front of every target
};

// "http://host[:port][/path]", "https://…", "host:port" or "host"; without addresses yet. `ca_file` is for
// TlsContext::for_client. invalid_argument: the URL is malformed; precondition: the authorities cannot be read.
[[nodiscard]] Result<Endpoint> endpoint_of(std::string_view url, const std::string& ca_file);

class HttpClient final : private Sweepable {
 public:
  // All must outlive the client.
  HttpClient(io::IoLoop& loop, Sweeper& sweeper, const Endpoint& endpoint,
             std::size_t body_bytes_max = std::size_t{64} << 20);
  ~HttpClient();

  // Connects when there is no connection, sends, reads the whole answer. An answer of any status is a success.
  //   unavailable, deadline_exceeded   nothing was sent
  //   precondition                     nothing was sent: there is no TLS, or the server has not proved its name
  //   outcome_unknown                  it was sent, wholly or in part, and no answer came
  //   internal                         the answer is malformed or too large
  // The messages name the kind of failure and nothing of the request, so that they can be counted.
  Task<Result<void>> exchange(HttpRequest request, Deadline deadline, HttpAnswer& answer);
  // Whether the last exchange timed out.
  [[nodiscard]] bool timed_out() const noexcept { return timed_out_; }

 private:
  void sweep(MonotonicTime now) override;
  Task<Result<void>> connect();
  Task<Result<void>> shake_hands();
  Task<int> receive();
  Task<Result<void>> read_head(HttpAnswer& answer);
  Task<Result<void>> read_body(const HttpRequest& request, HttpAnswer& answer);
  Result<void> pass_on(const HttpRequest& request, HttpAnswer& answer);
  [[nodiscard]] bool went_stale() const;
  void compose(const HttpRequest& request);
  Error lost(int error);

  io::IoLoop& loop_;
  Sweeper& sweeper_;
  const Endpoint& endpoint_;
  const std::string host_;
  const std::size_t body_bytes_max_;
  std::optional<io::IoHandle> socket_;
  ReadBuffer in_;
  std::string head_;
  MonotonicTime deadline_ = MonotonicTime::max();
  MonotonicTime last_used_;
  bool waiting_ = false;
  bool timed_out_ = false;
};

// Work with a server. Runs on its own loop; HttpClient needs the sweeper.
using ServerWork = std::function<Task<Result<void>>(io::IoLoop&, Sweeper&)>;

// Resolves the endpoint's name, runs `work`, and blocks until it has ended. Returns its result, or why it did not
// begin.
Result<void> run_with_server(Endpoint& endpoint, const TimeSource& time, const ServerWork& work);

}  // namespace armazem
