#include "resp/link/request_reader.h"

#include <algorithm>
#include <bit>
#include <string_view>

#include "resp/limits.h"

namespace armazem::resp {
namespace {

// A request is in the buffer, which doubles, and is then copied. Its command needs more memory still.
constexpr std::size_t copies_of_request = 4;
constexpr std::size_t request_bytes_min = std::size_t{8} << 20;
constexpr std::size_t request_bytes_max = std::size_t{2} << 30;  // The parser's positions have 32 bits.
// An argument takes this much besides its bytes, if it is a key. A smaller number of arguments is not counted.
constexpr std::size_t argument_overhead_bytes = 96;
constexpr std::size_t permit_bytes_per_argument = 256;
constexpr std::size_t uncounted_arguments_max = std::size_t{1} << 17;
constexpr std::size_t argument_bytes_min = std::string_view("$0\r\n\r\n").size();

// Receiving and dropping a request that is too large costs about this much for each byte.
constexpr std::chrono::nanoseconds dropped_byte_cost{1};

constexpr RequestLimits unauthenticated_limits{
    .arguments_max = unauthenticated_arguments_max, .bytes_max = unauthenticated_bytes_max, .before_auth = true};

RequestLimits limits_within(const admission::Permit& permit, std::size_t value_bytes_max) noexcept {
  const std::size_t bytes = std::max(permit.max() / copies_of_request, value_bytes_max / 2 * 3);
  return {.arguments_max = std::max(uncounted_arguments_max, permit.max() / permit_bytes_per_argument),
          .bytes_max = std::clamp(bytes, request_bytes_min, request_bytes_max),
          .setting = permit.setting()};
}

}  // namespace

RequestReader::RequestReader(Link& link)
    : link_(link),
      permit_(link.session.shares.input),
      authenticated_limits_(limits_within(permit_, link.session.services.value_bytes_max)) {}

const RequestLimits& RequestReader::limits() const noexcept {
  return link_.session.identity.is_authenticated() ? authenticated_limits_ : unauthenticated_limits;
}

std::size_t RequestReader::charge_for(std::size_t capacity) const noexcept {
  if (capacity <= permit_.allowance(uncounted_bytes_max)) return 0;
  std::size_t arguments = std::min(parser_.announced_arguments(), capacity / argument_bytes_min);
  const bool fits_anyway = arguments * argument_overhead_bytes <= permit_.max() / 32;
  if (arguments <= uncounted_arguments_max && fits_anyway) arguments = 0;
  return std::max(capacity, 4 * std::min(capacity, Input::pipeline_capacity)) + (arguments * argument_overhead_bytes);
}

// ---- reading

// A pipeline is only faster with a larger buffer, but a request that fills the buffer needs one. A connection that kept
// its buffer while others wait would never have to take its turn.
std::span<char> RequestReader::space() {
  Input& in = link_.in;
  const bool continues = !in.unread().empty() || parser_.is_dropping();
  if (continues && link_.read_due == MonotonicTime::max())
    link_.read_due = link_.on.coarse_now + link_.options.request_timeout;
  if (has_uncharged_input_ || (permit_.held() > 0 && link_.session.services.gate.has_waiters())) shrink_buffer();
  std::size_t capacity = wanted_capacity();
  if (!in.is_full() && !permit_.grow_in_pool(charge_for(capacity))) capacity = std::min(capacity, in.capacity());
  const std::size_t bytes = charge_for(capacity);
  const bool needs_more = in.is_full() || has_uncharged_input_ || parser_.announced_arguments() > bulk_arguments_min;
  if (needs_more && !permit_.grow_to(bytes)) return {};
  permit_.shrink_to(bytes);
  has_uncharged_input_ = false;
  return in.prepare(capacity);
}

Task<std::span<char>> RequestReader::wait_for_space() {
  Session& session = link_.session;
  const bool has_memory = co_await session.requester.admit(permit_, {.bytes = charge_for(wanted_capacity())});
  session.activity.last_input = link_.on.coarse_now;
  if (!has_memory && !session.ending)
    link_.in.consume(parser_.give_up(link_.in.unread(), "OOM " + permit_.refusal().detail));
  const bool ends_with_error = !has_memory && (session.ending ? link_.socket.hung_up() : link_.in.is_full());
  if (ends_with_error) Reply(link_.out.buffer(), session.dialect).error(memory_error(permit_));
  co_return ends_with_error || session.ending ? std::span<char>() : space();
}

Task<bool> RequestReader::read_ahead(bool may_grow) {
  std::size_t capacity = link_.in.capacity();
  if (link_.in.is_full()) {
    capacity = wanted_capacity();
    if (capacity == link_.in.capacity() || !may_grow) co_return false;
    if (!link_.session.services.gate.container.has_free(capacity)) co_return false;
    has_uncharged_input_ = true;
  }
  io::ReadSome read(link_.socket, link_.in.prepare(capacity));
  const io::IoResult received = co_await read;
  if (received.bytes > 0) ahead_ = Ahead::received;
  co_return link_.note_received(received);
}

// ---- parsing

RequestParser::Step RequestReader::next(Request& into) {
  using Kind = RequestParser::Step::Kind;
  const RequestParser::Step step = parser_.next(link_.in.unread(), limits(), into);
  if (step.kind == Kind::dropped || parser_.is_dropping())
    link_.session.shares.turn().spend(static_cast<std::int64_t>(step.used) * dropped_byte_cost);
  link_.in.consume(step.used);
  if (step.kind == Kind::incomplete) return step;
  link_.read_due = MonotonicTime::max();
  has_parsed_ = true;
  return step;
}

void RequestReader::skip(std::size_t bytes) {
  link_.in.consume(bytes);
  parser_.restart();
  link_.read_due = MonotonicTime::max();
  has_parsed_ = true;
}

// ---- giving memory back

void RequestReader::shrink_buffer() {
  const std::size_t capacity = std::max(Input::first_capacity, std::bit_ceil(link_.in.unread().size() + 1));
  if (capacity < link_.in.capacity()) (void)link_.in.prepare(capacity);
}

void RequestReader::make_room_for_copies() {
  const bool is_large = link_.in.capacity() > 2 * bulk_bytes_min || permit_.is_overdrawn();
  if (is_large || link_.session.services.gate.container.has_many_connections()) shrink_buffer();
}

// The commands of a MULTI keep the position of its first one in the line for memory.
void RequestReader::end_requests() noexcept {
  if (has_uncharged_input_) permit_.shrink_to(charge_for(Input::pipeline_capacity));
  if (std::exchange(has_parsed_, false) && !link_.session.multi.is_open()) link_.session.requester.end_request();
}

void RequestReader::trim() {
  shrink_buffer();
  permit_.shrink_to(charge_for(link_.in.capacity()));
}

void RequestReader::free() noexcept {
  link_.in.free();
  permit_.release();
}

}  // namespace armazem::resp
