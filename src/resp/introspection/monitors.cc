#include "resp/introspection/monitors.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>
#include <utility>

#include "core/text.h"
#include "io/log.h"
#include "resp/introspection/shown_commands.h"
#include "resp/limits.h"

namespace armazem::resp {
namespace {

// It uses the escapes of redis-cli, so a line has only printable ASCII.
void append_monitored_word(std::string& line, std::string_view word) {
  constexpr std::string_view special = "\\\"\n\r\t\a\b";
  constexpr std::string_view letters = "\\\"nrtab";
  line += " \"";
  for (const char c : word) {
    if (const std::size_t at = special.find(c); at != std::string_view::npos) {
      line += '\\';
      line += letters[at];
    } else if (c >= ' ' && c <= '~') {
      line += c;
    } else {
      line += "\\x";
      append_hex(line, {&c, 1});
    }
  }
  line += '"';
}

std::string monitor_line(const Session& sender, const Command& command, Arguments arguments) {
  constexpr std::int64_t million = 1'000'000;
  const std::int64_t now_us = std::chrono::system_clock::now().time_since_epoch() / std::chrono::microseconds(1);
  std::string line =
      "+" + std::to_string(now_us / million) + "." + std::to_string(million + now_us % million).substr(1);
  line += " [" + std::to_string(sender.database) + " " + peer_text(sender) + "]";
  for (const std::string& word : shown_words(command, arguments, {monitored_arguments_max, monitored_bytes_max})) {
    append_monitored_word(line, word);
  }
  return line + "\r\n";
}

// The API key may have been revoked or changed since the connection's last command.
bool may_still_monitor(const Session& session) {
  const Access& access = session.services.access;
  if (!access.needs_keys()) return true;
  const ApiKey* const known = session.identity.api_key();
  const std::shared_ptr<const ApiKey> current = known != nullptr ? access.renew(*known) : nullptr;
  return current && may_see_commands(current.get());
}

// All monitors together must also fit a small container.
std::size_t unsent_max_of_monitor(const Session& session) noexcept {
  return std::min(monitor_unsent_bytes_max, session.services.gate.container.sure_bytes() / (4 * monitors_max));
}

}  // namespace

// The monitors of one loop, and the lines that wait for it.
class Monitors::OnLoop {
 public:
  // ---- from any thread

  void queue(std::string_view line) {
    if (!has_monitors_.load()) return;
    {
      const MutexLock lock(mutex_);
      has_gap_ = has_gap_ || lines_.size() > monitor_unsent_bytes_max;
      if (!has_gap_) lines_.append(line);
    }
    work_.signal();
  }

  void finish() {
    is_finished_.store(true);
    work_.signal();
  }

  // ---- on the loop

  void add(Session& session) {
    sessions_.push_back(&session);
    has_monitors_.store(true);
  }

  void remove(Session& session) {
    std::erase(sessions_, &session);
    has_monitors_.store(!sessions_.empty());
  }

  Task<void> run() {
    while (!is_finished_.load()) {
      co_await work_.wait();
      deliver();
      co_await yield_now();
    }
  }

 private:
  void deliver() {
    std::string lines;
    bool has_gap = false;
    {
      const MutexLock lock(mutex_);
      lines.swap(lines_);
      has_gap = std::exchange(has_gap_, false);
    }
    for (Session* const session : sessions_) {
      if (session->activity.is_killed) continue;
      if (!may_still_monitor(*session)) {
        disconnect(*session, "permission");
      } else if (has_gap || session->outlet->unsent() + lines.size() > unsent_max_of_monitor(*session)) {
        disconnect(*session, "slow");
      } else {
        session->outlet->push_buffer().append(lines);
        session->outlet->send_pushed();
      }
    }
  }

  static void disconnect(Session& session, std::string_view reason) {
    log::warn("a monitor was disconnected", {{"reason", reason}, {"address", to_text(session.identity.peer())}});
    session.activity.is_killed = true;
    session.outlet->disconnect();
  }

  std::vector<Session*> sessions_;
  std::atomic<bool> has_monitors_{false};
  std::atomic<bool> is_finished_{false};
  Event work_;
  Mutex mutex_;
  std::string lines_ GUARDED_BY(mutex_);
  bool has_gap_ GUARDED_BY(mutex_) = false;
};

// The place of one session among the monitors, which `Monitors::add` has counted.
class Monitor {
 public:
  Monitor(Monitors& monitors, Session& session)
      : monitors_(monitors), on_loop_(*monitors.on_loops_[session.shares.loop_index()]), session_(session) {
    on_loop_.add(session_);
  }
  Monitor(const Monitor&) = delete;
  Monitor& operator=(const Monitor&) = delete;
  ~Monitor() {
    on_loop_.remove(session_);
    --monitors_.count_;
  }

 private:
  Monitors& monitors_;
  Monitors::OnLoop& on_loop_;
  Session& session_;
};

Monitors::Monitors(io::LoopGroup& loops) {
  for (std::size_t i = 0; i < loops.size(); ++i) {
    delivering_.start(loops[i], on_loops_.emplace_back(std::make_unique<OnLoop>())->run());
  }
}

Monitors::~Monitors() {
  for (const std::unique_ptr<OnLoop>& on_loop : on_loops_) on_loop->finish();
  delivering_.wait();
}

bool Monitors::add(Session& session) {
  if (session.monitor) return true;
  if (++count_ > monitors_max) {
    --count_;
    return false;
  }
  session.monitor = std::make_shared<Monitor>(*this, session);
  return true;
}

void Monitors::queue(const Session& sender, const Command& command, Arguments arguments) {
  const std::string line = monitor_line(sender, command, arguments);
  for (const std::unique_ptr<OnLoop>& on_loop : on_loops_) on_loop->queue(line);
}

}  // namespace armazem::resp
