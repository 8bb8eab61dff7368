#include "http/server/no_room.h"

#include <utility>

#include "async/turns.h"

namespace armazem::http {
namespace {

Task<std::optional<Problem>> prepare_large_answer(const Request& request, std::size_t bytes) {
  std::optional<Problem> no_room = count_answer(request, bytes);
  if (!no_room) co_await others_first(request.turn);
  co_return no_room;
}

}  // namespace

Problem no_room_problem(ProblemType type, NoRoom no_room) {
  return Problem{type, std::move(no_room.detail)}.with_limit(no_room.limit);
}

Problem no_room_for_answer(const admission::Permit& refused) {
  return no_room_problem("overloaded", refused.refusal());
}

std::optional<Problem> count_answer(const Request& request, std::size_t bytes) {
  admission::Permit* const permit = request.answer_permit;
  if (bytes <= uncounted_bytes_max || permit == nullptr) return std::nullopt;
  if (permit->grow({.bytes = bytes, .source = admission::Source::pool, .can_wait = false})) return std::nullopt;
  return no_room_for_answer(*permit);
}

Task<std::optional<Problem>> prepare_answer(const Request& request, std::size_t bytes) {
  if (bytes <= uncounted_bytes_max) return Task<std::optional<Problem>>(std::nullopt);
  return prepare_large_answer(request, bytes);
}

}  // namespace armazem::http
