#include "http/server/clients.h"

namespace armazem::http {
namespace {

Task<std::optional<Problem>> prepare_large_answer(const Request& request, std::size_t bytes) {
  std::optional<Problem> no_room = count_answer(request, bytes);
  if (!no_room) co_await others_first(request.turn);
  co_return no_room;
}

}  // namespace

Problem BudgetShare::refusal(ProblemType type, std::string_view what, std::string_view setting) const {
  Problem problem{type, client_is_full_ ? "this client has too many " : "all clients together have too many "};
  problem.detail.append(what)
      .append(client_is_full_ ? ": one client may have " : ": they may have ")
      .append(std::to_string(limit()));
  problem.detail.append(" (").append(setting).append("). Try again when some are done.");
  return std::move(problem).with_limit(limit());
}

Problem no_room_for_answer(const BudgetShare& refused) {
  return refused.refusal("overloaded", "bytes of answers that were not taken yet", "--answer-bytes");
}

std::optional<Problem> count_answer(const Request& request, std::size_t bytes) {
  BudgetShare* const share = request.answer_share;
  if (bytes <= uncounted_bytes_max || share == nullptr || share->grow_to(bytes)) return std::nullopt;
  return no_room_for_answer(*share);
}

Task<std::optional<Problem>> prepare_answer(const Request& request, std::size_t bytes) {
  if (bytes <= uncounted_bytes_max) return Task<std::optional<Problem>>(std::nullopt);
  return prepare_large_answer(request, bytes);
}

std::shared_ptr<Client> Clients::find(const Id& id) {
  const MutexLock lock(mutex_);
  std::weak_ptr<Client>& known = known_[id];
  if (std::shared_ptr<Client> client = known.lock()) return client;
  const std::shared_ptr<Client> client(new Client, [this, id](const Client* gone) {
    delete gone;
    const MutexLock forgetting(mutex_);
    const auto entry = known_.find(id);
    if (entry != known_.end() && entry->second.expired()) known_.erase(entry);  // else it has come back meanwhile
  });
  for (std::size_t i = 0; i < loops_.size(); ++i) client->turns.emplace_back(loops_[i].turns());
  known = client;
  return client;
}

}  // namespace armazem::http
