// Strings that estimate a number of different elements (algorithms/hyperloglog.h).
#include <array>
#include <utility>

#include "algorithms/hyperloglog.h"
#include "resp/commands/command.h"
#include "resp/commands/strings.h"

namespace armazem::resp {
namespace {

// This pays for reading the registers, and for counting or writing them.
constexpr std::size_t hyperloglog_work = 2 * HyperLogLog::register_count;

// Returns the union of the command's keys, or nullopt if it has answered or a limit is exceeded.
std::optional<HyperLogLog> united_hyperloglogs(Call& call) {
  HyperLogLog united;
  for (std::size_t i = 0; i < call.key_count(); ++i) {
    const auto found = call.entry_of(Shape::string, i);
    if (!found || !call.spend(found->live || i == 0 ? hyperloglog_work : 0)) return std::nullopt;
    const HyperLogLog::Check check = found->live ? united.merge(found->bytes) : HyperLogLog::Check::valid;
    if (check == HyperLogLog::Check::valid) continue;
    call.reply.error(check == HyperLogLog::Check::malformed ? "INVALIDOBJ Corrupted HLL object detected"
                                                            : "WRONGTYPE Key is not a valid HyperLogLog string value.");
    return std::nullopt;
  }
  return united;
}

// Returns false if it has answered with an error.
bool save_hyperloglog(Call& call, std::string bytes) {
  if (!call.fits(bytes.size())) return false;
  edit_string(call, call.entry(), std::move(bytes));
  call.notify(events::string, "pfadd");
  return true;
}

// Calls `use` with the union of the command's keys, unless it has answered or a limit is exceeded.
void with_hyperloglog(Call& call, const auto& use) {
  const auto first = call.entry_of(Shape::string);
  if (!first) return;
  std::optional<DenseHyperLogLog> dense = DenseHyperLogLog::of(first->bytes);
  if (dense && call.key_count() == 1) {
    if (call.spend(HyperLogLog::register_count)) use(*dense);
  } else if (std::optional<HyperLogLog> united = united_hyperloglogs(call)) {
    use(*united);
  }
}

void pfadd(Call& call) {
  with_hyperloglog(call, [&call](auto& counter) {
    bool has_changed = !call.entry().live;
    for (const std::string_view element : call.arguments.subspan(2)) {
      if (!call.spend(element.size())) return;
      has_changed = counter.add(element) || has_changed;
    }
    if (!has_changed || save_hyperloglog(call, counter.encode())) call.reply.integer(has_changed);
  });
}

void pfcount(Call& call) {
  with_hyperloglog(call, [&call](const auto& counter) { call.reply.integer(counter.count()); });
}

void pfmerge(Call& call) {
  const std::optional<HyperLogLog> united = united_hyperloglogs(call);
  if (united && save_hyperloglog(call, united->encode())) call.reply.ok();
}

constexpr auto hyperloglog_rows = std::to_array<Command>({
    {"pfadd", -2, one_key(needs::edit), pfadd},
    {"pfcount", -2, all_keys(needs::read), pfcount},
    {"pfmerge", -2, {1, -1, 1, needs::edit, needs::read}, pfmerge},
});

}  // namespace

std::span<const Command> hyperloglog_commands() { return hyperloglog_rows; }

}  // namespace armazem::resp
