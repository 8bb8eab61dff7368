// One client connection: reads requests, has them handled one after the other, writes the answers in that order.
//
// Answers gather while more requests are waiting in the buffer, and leave by one write. Nothing waits without a
// deadline: the listener calls `sweep` a few times per second, and what has waited too long is answered (408) or closed.
//
// Thread rule: everything on the loop that owns the socket.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "admission/requester.h"
#include "async/task.h"
#include "http/protocol/request_parser.h"
#include "http/server/server.h"
#include "io/io_handle.h"
#include "server/listener.h"
#include "server/pace.h"
#include "server/read_buffer.h"

namespace armazem::http {

// What all connections of one loop share. Outlives them.
struct LoopContext {
  Api& api;
  Clients& clients;
  admission::Gate& gate;
  LoopMetrics& metrics;
  const ServerOptions& options;
  std::string common_headers{};  // of every answer, with the date: renewed by the sweep
  // Since the last sweep: a storm of errors must not become a storm of log lines.
  bool failure_logged = false;
  bool slow_logged = false;
};

class Connection final : public ClientConnection {
 public:
  Connection(io::FileDescriptor socket, const PeerAddress& peer, const ListenerLoop& on, LoopContext& context);
  ~Connection() override;

  Task<void> run(std::optional<NoRoom> no_place) override;
  void sweep(MonotonicTime now) override;
  void begin_stop() override;
  void abort() override;

 private:
  enum class Phase { handshake, idle, header, body, handling, writing, lingering };

  // When it fails, no request is read, and `refusal` is what can still be answered.
  Task<void> shake_hands(std::optional<Problem>& refusal);

  [[nodiscard]] bool prepare_to_read();
  // Parses the header block and asks the handler; the problem that ends the request before its body is read.
  std::optional<Problem> begin_request(std::optional<Problem> problem);
  // From now on this client's limits count.
  void belong_to(const ClientId& id);

  // A problem ends the request; with `lost_`, the client is gone.
  Task<std::optional<Problem>> read_body();
  Task<std::optional<Problem>> read_sized_body();
  // Returns false if the body cannot have that much memory.
  Task<bool> wait_for_body_memory(std::size_t size);
  [[nodiscard]] Problem refuse(Rejection reason);
  Task<std::optional<Problem>> read_chunked_body();
  // Only bytes that are kept count. Neither the framing of chunks nor a refused body earns time.
  void note_body_progress(std::size_t bytes);
  // Reads a part of a body, then lets other clients go first when much was read in a row. 0: too late, or `lost_`.
  Task<std::size_t> receive(std::span<char> to);

  // These three keep the order of admission/closed_clients.h.
  [[nodiscard]] bool begin_write();
  Task<std::optional<Problem>> await_closed_clients();
  void look_at_close(MonotonicTime now);

  void answer_problem(const Problem& problem);
  void finish_request();
  void log_request(std::chrono::nanoseconds spent) const;
  [[nodiscard]] std::string_view request_id() const noexcept;
  void allow_origin();
  // A large answer is held until its client has taken it; one for which there is no room becomes a problem.
  void bound_answer();
  // Appends the answer to `out_`. Content that is too large to be worth a copy stays in `response_` and is returned.
  [[nodiscard]] std::string_view append_answer();
  [[nodiscard]] bool sends_content() const noexcept;
  // Sends what is in `out_`, then this.
  Task<void> send(std::string_view large_content = {});
  // The same, without a charge to the client's turn.
  Task<void> write_in_steps(std::string_view content);
  void end_write(const io::IoResult& result);
  // Sends the content of `response_.stream` in chunks.
  Task<void> send_stream();
  void stop_stream() noexcept {
    if (response_.stream) response_.stream->stop();
  }
  Task<void> linger();

  [[nodiscard]] std::uint64_t moved_bytes() const noexcept;
  void enter(Phase phase, std::chrono::milliseconds limit = std::chrono::years(100));

  io::IoHandle socket_;
  const ListenerLoop& on_;
  LoopContext& context_;
  const PeerAddress peer_;
  ClientId client_id_{};
  std::shared_ptr<Client> client_;
  Turn* turn_ = nullptr;  // of `client_` on this loop
  admission::Requester requester_{context_.gate, on_.stopping};
  ReadBuffer in_;
  std::string out_;
  Request request_;
  Response response_;
  admission::Permit body_permit_{requester_, admission::MemoryUse::requests};
  admission::Permit answer_permit_{requester_, admission::MemoryUse::answers};
  HeadScan scan_;
  Pace body_pace_;
  std::size_t read_in_a_row_bytes_ = 0;  // of bodies
  std::uint64_t received_body_bytes_ = 0;
  std::uint64_t written_bytes_ = 0;  // It counts the writes that have ended.
  const io::WriteAll* write_ = nullptr;  // It is set while a large answer is being written.
  std::size_t unread_body_bytes_ = 0;  // The client of the last request may still send this much.
  std::size_t used_ = 0;  // bytes at the front of `in_` that belong to this request
  std::optional<std::string> after_chunks_;  // what was read after a chunked body: the next requests
  bool body_read_ = false;  // although the request was refused
  bool malformed_ = false;  // the request could not be parsed: nothing after it can be trusted
  bool keep_alive_ = true;  // another request may follow
  bool is_write_ = false;  // The request may change data, and has not been handled yet.
  bool timed_out_ = false;
  bool waited_ = false;  // while this request was handled, others had the loop
  bool lost_ = false;  // the client is gone
  SlowRequest::Times times_;
  Phase phase_ = Phase::idle;
  MonotonicTime phase_end_ = MonotonicTime::max();
};

}  // namespace armazem::http
