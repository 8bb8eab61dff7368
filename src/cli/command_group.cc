#include "cli/command_group.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <string_view>
#include <utility>

namespace armazem::cli {
namespace {

struct GuardOrder {
  pid_t group = 0;
  MonotonicTime end = {};  // not a span: the sender can be stopped before it sends
};

// For poll. Without a group there is nothing to end.
int ms_left_of(const GuardOrder& order) {
  if (order.group == 0) return -1;
  const auto left = std::chrono::floor<std::chrono::milliseconds>(order.end - MonotonicClock::now());
  return std::max(0, static_cast<int>(left.count()));
}

// Runs after a fork of a process with threads, so it makes only system calls.
[[noreturn]] void guard_group(int orders) {
  sigset_t all;
  sigfillset(&all);
  ::sigprocmask(SIG_SETMASK, &all, nullptr);
  GuardOrder order;
  pollfd waiting{orders, POLLIN, 0};
  while (::poll(&waiting, 1, ms_left_of(order)) > 0) {
    if (::recv(orders, &order, sizeof order, 0) <= 0) break;
  }
  if (order.group > 0) ::kill(-order.group, SIGKILL);
  ::_exit(0);
}

std::atomic<pid_t> signalled_group{0};
std::atomic<int> unpassed_signal{0};  // it came while the command was being started

void pass_signal_on(int signal) {
  const int saved = errno;
  const pid_t group = signalled_group;
  if (group > 0) {
    ::kill(-group, signal);
    ::kill(-group, SIGCONT);  // a stopped process would not notice it
  } else {
    unpassed_signal = signal;
  }
  errno = saved;
}

// Those that are ignored, as below nohup, stay ignored, also in the command.
void pass_signals_on() {
  for (const int signal : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2}) {
    struct sigaction action{};
    ::sigaction(signal, nullptr, &action);
    if (action.sa_handler == SIG_IGN) continue;
    action.sa_handler = pass_signal_on;
    action.sa_flags = SA_RESTART;
    ::sigaction(signal, &action, nullptr);
  }
}

std::vector<char*> environment_with(std::string& variable) {
  const std::string_view name = std::string_view(variable).substr(0, variable.find('=') + 1);
  std::vector<char*> entries{variable.data()};
  for (char** entry = environ; *entry != nullptr; ++entry) {
    if (!std::string_view(*entry).starts_with(name)) entries.push_back(*entry);
  }
  entries.push_back(nullptr);
  return entries;
}

// Runs after a fork, too. The guard learns of the group before the command begins, because the parent can be killed or
// stopped at any moment. If the command cannot be run, the error number goes to `failures`.
[[noreturn]] void become_command(char* const* arguments, char* const* environment, int to_guard, MonotonicTime end,
                                 int failures) {
  const GuardOrder order{::getpid(), end};
  errno = ETIME;
  if (ms_left_of(order) > 0 && ::setpgid(0, 0) == 0 && ::send(to_guard, &order, sizeof order, MSG_NOSIGNAL) > 0) {
    ::execvpe(arguments[0], arguments, environment);
  }
  const int error = errno;
  (void)!::write(failures, &error, sizeof error);
  ::_exit(1);
}

// 0 when the command has begun, which closes the pipe.
int read_failure(int failures) {
  int error = 0;
  return TEMP_FAILURE_RETRY(::read(failures, &error, sizeof error)) > 0 ? error : 0;
}

}  // namespace

CommandGroup::~CommandGroup() {
  signalled_group = 0;
  send(SIGKILL);
  if (guard_ > 0) {
    ::kill(guard_, SIGKILL);
    ::waitpid(guard_, nullptr, 0);
  }
  if (lent_terminal_.is_open()) ::tcsetpgrp(lent_terminal_.get(), ::getpgrp());
}

int CommandGroup::start(std::vector<std::string> words, std::string variable, MonotonicTime end) {
  (void)std::signal(SIGCHLD, SIG_DFL);  // if it is ignored, there are no exit codes
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);   // in a container, nobody else may collect the group's orphans
  if (const int error = start_guard(); error != 0) return error;
  pass_signals_on();
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  const std::vector<char*> environment = environment_with(variable);
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return errno;
  const io::FileDescriptor failures(ends[0]);
  const pid_t started = ::fork();
  if (started == 0) become_command(arguments.data(), environment.data(), to_guard_.get(), end, ends[1]);
  const int fork_error = errno;
  ::close(ends[1]);
  if (started < 0) return fork_error;
  if (const int error = read_failure(failures.get()); error != 0) {
    permit({});  // for no group: after the wait, another process may get this id
    ::waitpid(started, nullptr, 0);
    return error;
  }
  group_ = started;
  signalled_group = started;
  // Each would stop or end this process, which must go on. Only now, because the command would inherit it.
  for (const int signal : {SIGPIPE, SIGTSTP, SIGTTIN, SIGTTOU}) (void)std::signal(signal, SIG_IGN);
  return 0;
}

int CommandGroup::start_guard() {
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) return errno;
  to_guard_ = io::FileDescriptor(ends[0]);
  const io::FileDescriptor orders(ends[1]);
  guard_ = ::fork();
  if (guard_ == 0) {
    ::close(ends[0]);
    guard_group(ends[1]);
  }
  // Here and not in the guard, which may run late: a signal to this process's group must not end it, too.
  return guard_ > 0 && ::setpgid(guard_, guard_) == 0 ? 0 : errno;
}

void CommandGroup::permit(MonotonicTime end) const {
  const GuardOrder order{group_, end};
  ::send(to_guard_.get(), &order, sizeof order, MSG_NOSIGNAL | MSG_DONTWAIT);
}

void CommandGroup::look_after() {
  if (is_empty()) return;
  if (const int signal = unpassed_signal.exchange(0); signal != 0) send(signal);
  int status = 0;
  for (pid_t one = 0; (one = ::waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0;) {
    if (WIFSTOPPED(status)) {
      const int signal = WSTOPSIG(status);
      needs_terminal_ = needs_terminal_ || signal == SIGTTIN || signal == SIGTTOU;
      if (signal == SIGTSTP) send(SIGCONT);  // after Ctrl-Z, nobody would have the terminal to continue it
    } else if (one == group_) {
      exit_code_ = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    } else if (one == guard_) {
      guard_ = 0;
    }
  }
  if (needs_terminal_) lend_terminal();
  if (!exit_code_ || ::kill(-group_, 0) == 0) return;
  // From now on, another process may get this id.
  group_ = 0;
  signalled_group = 0;
  permit({});
}

// Only while this process is in the foreground.
void CommandGroup::lend_terminal() {
  io::FileDescriptor terminal(::open("/dev/tty", O_RDWR | O_CLOEXEC));
  if (!terminal.is_open() || ::tcgetpgrp(terminal.get()) != ::getpgrp()) return;
  if (::tcsetpgrp(terminal.get(), group_) != 0) return;
  lent_terminal_ = std::move(terminal);
  needs_terminal_ = false;
  send(SIGCONT);
}

void CommandGroup::send(int signal) const {
  if (!is_empty()) ::kill(-group_, signal);
}

}  // namespace armazem::cli
