#include "resp/execution/plain_gets.h"

#include <boost/container/static_vector.hpp>

#include <algorithm>
#include <array>

#include "core/collection.h"
#include "resp/introspection/introspection.h"
#include "resp/limits.h"
#include "resp/permissions.h"

namespace armazem::resp {
namespace {

// A try that fails has read values in vain, so this many pipelines then go straight to a run.
constexpr int rest_after_vain_gets = 32;

template <class T>
using ForEachGet = boost::container::static_vector<T, run_steps_min>;

// Takes a whole GET from the front, and returns its key's name. That is empty if anything else is there.
std::string_view take_get(std::string_view& input) noexcept {
  constexpr std::string_view upper = "*2\r\n$3\r\nGET\r\n$";
  constexpr std::string_view lower = "*2\r\n$3\r\nget\r\n$";
  constexpr std::size_t digits_max = 3;
  if (!input.starts_with(upper) && !input.starts_with(lower)) return {};
  std::size_t at = upper.size();
  std::size_t length = 0;
  for (; at < std::min(input.size(), upper.size() + digits_max) && input[at] >= '0' && input[at] <= '9'; ++at) {
    length = 10 * length + static_cast<std::size_t>(input[at] - '0');
  }
  const std::size_t end = at + 2 + length;
  if (length == 0 || input[upper.size()] == '0' || end + 2 > input.size()) return {};
  if (input[at] != '\r' || input[at + 1] != '\n' || input[end] != '\r' || input[end + 1] != '\n') return {};
  const std::string_view name = input.substr(at + 2, length);
  input.remove_prefix(end + 2);
  return name;
}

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

// The first request of a connection decides whether a proxy's line is still taken.
bool PlainGets::suits_session() const noexcept {
  return session_.services.is_alone && session_.activity.command != nullptr && session_.identity.is_authenticated() &&
         !session_.multi.is_open() && session_.only_gets_answers() && !session_.services.introspection->monitors.any();
}

std::size_t PlainGets::answer(std::string_view input, MonotonicTime begun, std::string& out) {
  std::string_view rest = input;
  ForEachGet<std::string_view> names;
  while (!rest.empty() && names.size() < run_steps_min) {
    if (names.emplace_back(take_get(rest)).empty()) return 0;
  }
  if (names.empty() || !suits_session()) return 0;
  if (rest_left_ > 0) {
    --rest_left_;
    return 0;
  }
  const std::size_t size_before = out.size();
  GetAnswers answers(out, session_.dialect);
  if (!show_values(session_, names, answers) || !session_.shares.counts(names.size(), begun)) {
    out.resize(size_before);
    rest_left_ = rest_after_vain_gets;
    return 0;
  }
  static const Command* const get = find_command("get");
  const std::chrono::nanoseconds spent = MonotonicClock::now() - begun;
  session_.activity.note(get, {});
  session_.shares.turn().spend(spent);
  for (std::size_t i = 0; i < names.size(); ++i) metrics_.count(get, static_cast<std::uint64_t>(spent.count()));
  metrics_.hits.add(names.size() - answers.misses);
  metrics_.misses.add(answers.misses);
  return input.size() - rest.size();
}

}  // namespace armazem::resp
