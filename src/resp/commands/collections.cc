#include "resp/commands/collections.h"

#include <algorithm>
#include <iterator>
#include <random>

#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

constexpr std::int64_t repetitions_max = 100'000;
constexpr std::size_t pattern_step_work = 16;

}  // namespace

void count_members(Call& call, Shape shape) {
  if (const auto members = call.collection(shape)) call.reply.integer(members->size());
}

void has_member(Call& call, Shape shape) {
  if (const auto members = call.collection(shape)) {
    call.reply.integer(find_member(*members, call.arguments[2]) != nullptr);
  }
}

void remove_members(Call& call, Shape shape) {
  auto members = call.collection(shape);
  if (!members) return;
  const std::size_t removed = erase_members(*members, call.arguments.subspan(2));
  if (removed == 0 || call.store(*members, shape)) call.reply.integer(removed);
}

void scan_members(Call& call, Shape shape) {
  if (!parse_cursor(call.arguments[2], call.reply)) return;
  auto members = call.collection(shape);
  if (!members) return;
  // As Redis, it does not look at the options for a key that does not exist.
  const auto options =
      parse_scan_options(members->empty() ? Arguments() : call.arguments.subspan(3), false, call.reply);
  if (!options) return;
  const std::size_t steps_max = call.allowance.work_max / pattern_step_work + 1;
  std::size_t steps_left = steps_max;
  std::erase_if(*members, [&](const CollectionMember& member) {
    steps_left -= std::min(steps_left, options->pattern.size() / 16);  // for stars at its end
    return !matches_pattern(options->pattern, member.name, steps_left);
  });
  if (!call.spend((steps_max - steps_left) * pattern_step_work)) return;
  call.reply.array(2);
  call.reply.bulk("0");
  call.reply.array(members->size() * (shape == Shape::hash ? 2 : 1));
  for (const CollectionMember& member : *members) {
    call.reply.bulk(member.name);
    if (shape == Shape::hash) call.reply.bulk(member.value);
  }
}

std::optional<std::int64_t> random_count(Call& call) {
  const std::optional<std::int64_t> count = call.integer(2);
  if (count.value_or(0) >= -repetitions_max) return count;
  call.reply.error("ERR value is out of range: a count with repetitions may be " + std::to_string(repetitions_max));
  return std::nullopt;
}

Collection pick_members(const Collection& members, std::int64_t count) {
  thread_local std::mt19937_64 random{std::random_device{}()};
  Collection picked;
  if (count >= 0) {
    std::ranges::sample(members, std::back_inserter(picked), count, random);
  } else if (!members.empty()) {
    std::generate_n(std::back_inserter(picked), -count, [&] { return members[random() % members.size()]; });
  }
  return picked;
}

void reply_names(Call& call, const Collection& members) {
  for (const CollectionMember& member : members) {
    if (!call.spend()) return;
    call.reply.bulk(member.name);
  }
}

}  // namespace armazem::resp
