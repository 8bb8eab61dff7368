#include "checker/edn.h"

#include <algorithm>
#include <map>
#include <ostream>
#include <string>
#include <vector>

namespace armazem::checker {
namespace {

struct Moment {
  std::uint64_t at;
  bool is_completion;
  std::uint32_t process;
  const Event* event;
};

bool takes_part(const Event& event) {
  if (event.kind == Kind::get) return event.level == Level::strong && event.outcome == Outcome::ok;
  return event.outcome != Outcome::failed && event.resolution != Resolution::superseded;
}

std::string nil_or(std::uint64_t value) { return value == 0 ? "nil" : std::to_string(value); }

// After an operation whose end is open a client goes on as a new process: Knossos refuses one that has two operations at a
// time, and an open one never ends.
std::vector<Moment> moments_of(const History& history) {
  std::vector<const Event*> events;
  std::uint32_t next_process = 0;
  for (const Event& event : history.events) {
    next_process = std::max(next_process, event.client + 1);
    if (takes_part(event)) events.push_back(&event);
  }
  std::ranges::stable_sort(events, {}, &Event::invoked_us);
  std::map<std::uint32_t, std::uint32_t> process_of;  // by client
  std::vector<Moment> moments;
  for (const Event* event : events) {
    std::uint32_t& process = process_of.try_emplace(event->client, event->client).first->second;
    moments.push_back({event->invoked_us, false, process, event});
    if (event->returned_us != never_returned) moments.push_back({event->returned_us, true, process, event});
    if (event->outcome != Outcome::ok) process = next_process++;
  }
  std::ranges::stable_sort(moments, [](const Moment& a, const Moment& b) {
    return a.at != b.at ? a.at < b.at : a.is_completion < b.is_completion;
  });
  return moments;
}

class Writer {
 public:
  Writer(std::ostream& out, const History& history) : out_(out) {
    for (const Event& event : history.events) {
      // A refused put (412) names the version that is there, which holds another value.
      if (event.kind == Kind::put && takes_part(event) && !event.version.is_nil()) values_[event.version] = event.value;
    }
  }

  void write(const Moment& moment) {
    const Event& event = *moment.event;
    const bool known = event.outcome == Outcome::ok;
    out_ << "{:process " << moment.process << ", :type "
         << (!moment.is_completion ? ":invoke"
             : known               ? ":ok"
                                   : ":info")
         << ", :f " << function(event) << ", :key " << event.key << ", :value " << value(moment) << ", :time "
         << moment.at * 1000 << "}\n";
  }

 private:
  std::uint64_t const* expected(const Event& event) const {
    if (!event.if_match) return nullptr;
    const auto place = values_.find(*event.if_match);
    return place == values_.end() ? nullptr : &place->second;
  }
  const char* function(const Event& event) const {
    if (event.kind == Kind::get) return ":read";
    return expected(event) != nullptr ? ":cas" : ":write";
  }
  std::string value(const Moment& moment) const {
    const Event& event = *moment.event;
    if (event.kind == Kind::get) return moment.is_completion ? nil_or(event.value) : "nil";
    const std::string written = event.kind == Kind::remove ? "nil" : nil_or(event.value);
    const auto* before = expected(event);
    return before == nullptr ? written : "[" + nil_or(*before) + " " + written + "]";
  }

  std::ostream& out_;
  std::map<Version, std::uint64_t> values_;
};

}  // namespace

void write_edn(std::ostream& out, const History& history) {
  Writer writer(out, history);
  for (const Moment& moment : moments_of(history)) writer.write(moment);
}

}  // namespace armazem::checker
