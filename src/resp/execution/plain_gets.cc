#include "resp/execution/plain_gets.h"

#include <boost/container/static_vector.hpp>

#include "core/collection.h"
#include "resp/execution/plain_requests.h"
#include "resp/limits.h"
#include "resp/permissions.h"

namespace armazem::resp {
namespace {

template <class T>
using ForEachGet = boost::container::static_vector<T, run_steps_min>;

class GetAnswers final : public ValueSink {
 public:
  GetAnswers(std::string& out, Dialect dialect) noexcept : reply_(out, dialect) {}

  bool take(std::string_view content_type, std::string_view bytes) override {
    bytes_ += bytes.size();
    if (shape_of(content_type) != Shape::string || bytes_ > uncounted_answer_bytes / 2) return false;
    reply_.bulk(bytes);
    return true;
  }
  void take_absent() override {
    reply_.null();
    ++misses;
  }

  std::size_t misses = 0;

 private:
  Reply reply_;
  std::size_t bytes_ = 0;
};

bool show_values(const Session& session, ForEachGet<std::string_view> names, GetAnswers& answers) {
  ForEachGet<Key> mapped;
  for (std::string_view& name : names) {
    if (missing_right(session.identity.api_key(), needs::read, name)) return false;
    if (session.database != 0 || !Key::is_plain(name)) name = mapped.emplace_back(session.key_of(name)).text();
  }
  return session.services.transactor.show_values({names.data(), names.size()}, answers);
}

}  // namespace

std::size_t PlainGets::answer(std::string_view input, MonotonicTime begun, std::string& out) {
  PlainReader in(input);
  ForEachGet<std::string_view> names;
  while (!in.rest().empty() && names.size() < run_steps_min) {
    in.take_either("*2\r\n$3\r\nGET\r\n", "*2\r\n$3\r\nget\r\n");
    if (names.emplace_back(in.take_bulk()).empty() || names.back().size() > limits::key_bytes_max) return 0;
  }
  if (names.empty() || !may_take_shortcuts(session_)) return 0;
  if (rest_left_ > 0) {
    --rest_left_;
    return 0;
  }
  const std::size_t size_before = out.size();
  GetAnswers answers(out, session_.dialect);
  if (!show_values(session_, names, answers) || !session_.shares.counts(names.size(), begun)) {
    out.resize(size_before);
    rest_left_ = rest_after_vain_shortcut;
    return 0;
  }
  static const Command* const get = find_command("get");
  const std::chrono::nanoseconds spent = MonotonicClock::now() - begun;
  session_.activity.note(get, {});
  session_.shares.turn().spend(spent);
  for (std::size_t i = 0; i < names.size(); ++i) metrics_.count(get, static_cast<std::uint64_t>(spent.count()));
  metrics_.hits.add(names.size() - answers.misses);
  metrics_.misses.add(answers.misses);
  return input.size() - in.rest().size();
}

}  // namespace armazem::resp
