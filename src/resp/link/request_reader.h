// Sizes one connection's input buffer, charges it before it grows, and parses the requests in it.
//
// Thread rule: the connection's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "resp/link/link.h"
#include "resp/protocol/request_parser.h"

namespace armazem::resp {

class RequestReader {
 public:
  // `link` must outlive the reader.
  explicit RequestReader(Link& link);

  // ---- reading

  // Returns the space for the next read. It is empty if there is no memory for it now.
  [[nodiscard]] std::span<char> space();
  // A request that gets no memory is dropped. The space is empty if that is not possible. No answer may be held.
  Task<std::span<char>> wait_for_space();
  // Receives requests while earlier ones cannot run. Returns false if it has got none. With `may_grow`, the buffer grows
  // without a charge, up to the size of the largest request.
  Task<bool> read_ahead(bool may_grow);
  [[nodiscard]] bool has_uncharged_input() const noexcept { return has_uncharged_input_; }

  // Returns true if the input has bytes that the planner has not seen.
  [[nodiscard]] bool has_read_ahead() const noexcept { return ahead_ == Ahead::received; }
  // Call it after a run.
  void note_new_input() noexcept {
    if (ahead_ == Ahead::nothing && link_.socket.has_new_input() && !link_.socket.hung_up()) ahead_ = Ahead::sent;
  }
  // Returns true if the next requests were sent before the last ones had their answers.
  [[nodiscard]] bool take_sent_ahead() noexcept { return std::exchange(ahead_, Ahead::nothing) != Ahead::nothing; }

  // ---- parsing

  // Consumes the next request, or as much as it can. The input must not be empty.
  [[nodiscard]] RequestParser::Step next(Request& into);
  [[nodiscard]] bool is_dropping() const noexcept { return parser_.is_dropping(); }
  // Consumes whole requests that the caller has parsed.
  void skip(std::size_t bytes);

  // ---- giving memory back

  // Call it when requests have been copied out of the buffer, so that the permit covers the copies instead.
  void make_room_for_copies();
  // Call it when all that was parsed has run.
  void end_requests() noexcept;
  // Keeps only as much of the buffer and its permit as the unread bytes need.
  void trim();
  // Nothing may be unread.
  void free() noexcept;

 private:
  enum class Ahead : std::uint8_t { nothing, sent, received };

  [[nodiscard]] const RequestLimits& limits() const noexcept;
  [[nodiscard]] std::size_t wanted_capacity() const noexcept { return link_.in.wanted_capacity(limits().bytes_max); }
  [[nodiscard]] std::size_t charge_for(std::size_t capacity) const noexcept;
  void shrink_buffer();

  Link& link_;
  admission::Permit& permit_;
  const RequestLimits authenticated_limits_;
  RequestParser parser_;
  Ahead ahead_ = Ahead::nothing;
  bool has_uncharged_input_ = false;
  bool has_parsed_ = false;  // A request has been completed since `end_requests`.
};

}  // namespace armazem::resp
