#include "app/program.h"

#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <exception>
#include <format>
#include <functional>
#include <iostream>
#include <new>
#include <string>

#include "app/allocator.h"
#include "app/budgets.h"
#include "app/command_line.h"
#include "app/doctor.h"
#include "app/node.h"
#include "app/process_files.h"
#include "app/redis_server.h"
#include "app/redis_server_settings.h"
#include "app/restoring.h"
#include "app/settings.h"
#include "app/tiers.h"
#include "cli/client.h"
#include "cli/server_commands.h"
#include "io/log.h"
#include "io/passwords.h"

namespace armazem {
namespace {

// RocksDB keeps 512 files open (adapters/rocksdb/engine.cc). The others are for logs and connections to tiers.
constexpr std::size_t files_reserved = 768;

// Reduces --max-connections if the process may not open enough files.
void limit_connections(Settings& settings) {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  const std::size_t files = limit.rlim_cur;
  const std::size_t allowed = files - std::min(files_reserved, files / 2);
  if (allowed >= settings.server.connections_max) return;
  log::warn("the limit on open files (ulimit -n) allows fewer connections than --max-connections",
            {{"max_connections", settings.server.connections_max}, {"accepted", allowed}});
  settings.server.connections_max = allowed;
}

void warn_about_settings(const Settings& settings) {
  if (is_beyond_loopback(settings.server.address) && !settings.authenticates()) {
    log::warn("no API keys: everybody who can reach this port can read and write",
              {{"address", settings.server.address}});
  }
  if (settings.store == StoreKind::memory) log::warn("the memory store loses all data when the server stops");
}

// Tells systemd that the service is ready or stops: sd_notify(3), without its library. Other service managers set no
// NOTIFY_SOCKET.
void notify_service_manager(std::string_view state) {
  const char* const path = std::getenv("NOTIFY_SOCKET");
  sockaddr_un to{.sun_family = AF_UNIX, .sun_path = {}};
  const std::size_t length = path == nullptr ? 0 : std::strlen(path);
  if (length == 0 || length >= sizeof to.sun_path) return;
  std::memcpy(to.sun_path, path, length);
  if (*path == '@') to.sun_path[0] = '\0';  // an abstract socket
  const int socket = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + length);
  if (::sendto(socket, state.data(), state.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&to), size) < 0) {
    log::warn("cannot notify the service manager", {{"reason", std::strerror(errno)}});
  }
  ::close(socket);
}

// For all commands but those of clients.
void prepare(const Settings& settings) {
  ::umask(077);  // so that other users of the machine cannot read values
  std::signal(SIGPIPE, SIG_IGN);
  const log::Format fitting = ::isatty(STDERR_FILENO) == 1 ? log::Format::text : log::Format::json;
  log::setup(settings.log_level, settings.log_format.value_or(fitting));
  io::raise_open_files_limit();
}

// Returns the signal that asks the process to stop. Until then this thread checks every second if files have changed.
// SIGHUP reloads them at once.
int wait_for_end(sigset_t signals, const Settings& settings, const std::function<void(bool force)>& look_after) {
  notify_service_manager("READY=1");
  constexpr timespec period{1, 0};
  const bool in_terminal = ::isatty(STDIN_FILENO) == 1;
  while (true) {
    const int signal = sigtimedwait(&signals, nullptr, &period);
    // A server that was started in a terminal ends when the terminal is closed.
    const bool terminal_closed = signal == SIGHUP && in_terminal && ::isatty(STDIN_FILENO) != 1;
    if (signal <= 0 || (signal == SIGHUP && !terminal_closed)) {
      look_after(signal == SIGHUP);
      release_unused_memory();
      continue;
    }
    log::info(
        "stopping",
        {{"signal", strsignal(signal)}, {"drain_ms", settings.drain.count()}, {"grace_ms", settings.grace.count()}});
    notify_service_manager("STOPPING=1");
    sigdelset(&signals, SIGHUP);
    pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);  // a second signal ends the process at once
    return signal;
  }
}

// RocksDB and Lua are not safe after an exception has passed through them. A crash loses no acknowledged write, whereas
// going on might commit half of one. The memory budget keeps requests from causing this.
[[noreturn]] void end_without_memory() {
  std::fputs("armazem: the system has no more memory; lower --memory-budget or --block-cache\n", stderr);
  std::_Exit(exit_failure);
}

int run(Settings settings, Result<void> (*process)(const Settings&, const WaitForEnd&)) {
  std::set_new_handler(end_without_memory);
  // Blocked before other threads exist, so that only sigtimedwait takes them.
  sigset_t signals;
  sigemptyset(&signals);
  for (const int signal : {SIGTERM, SIGINT, SIGHUP}) sigaddset(&signals, signal);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  limit_connections(settings);
  warn_about_settings(settings);
  bool has_started = false;
  const WaitForEnd wait = [&](const auto& look_after) {
    has_started = true;
    return wait_for_end(signals, settings, look_after);
  };
  if (const Result<void> done = process(settings, wait); !done) {
    log::error(has_started ? "stopped with an error" : "cannot start", {{"reason", done.error().message}});
    return exit_failure;
  }
  log::info("stopped");
  return 0;
}

int exit_code_of(const Result<void>& done) {
  if (done) return 0;
  std::fprintf(stderr, "armazem: %s\n", done.error().message.c_str());
  return exit_failure;
}

int dead_letters(const Settings& settings, DeadLettersRequest request) {
  request.retention = settings.purger.retention;
  const Result<std::unique_ptr<DeadLetterBox>> box = open_dead_letters(settings);
  if (!box) return exit_code_of(fail(box.error()));
  return run_dead_letters(**box, request, std::cout, std::cerr);
}

// Replaces this process by the load generator.
int start_bench(char** argv) {
  const std::string program = bench_program();
  ::execvp(program.c_str(), argv + 1);
  std::fprintf(stderr, "armazem: cannot start the load generator armazem-bench: %s. Install it beside armazem\n",
               std::strerror(errno));
  return exit_failure;
}

int print_memory(Settings settings) {
  log::setup(log::Level::off, log::Format::text);  // only the table is printed
  limit_connections(settings);
  std::cout << memory_as_text(settings);
  return 0;
}

std::string_view value_to_show(const Setting& setting, const SettingTexts& given) {
  const auto found = given.find(setting.name);
  if (found == given.end()) return setting.default_value;
  const std::string& value = found->second;
  const bool may_have_password =
      io::may_hold_password(value) || (value.find("://") != value.npos && value.find_first_of("@?") != value.npos);
  return may_have_password || setting.kind == "API key" ? std::string_view("(secret)") : value;
}

int print_settings(bool markdown, const SettingTexts& given) {
  if (markdown) {
    std::cout << settings_as_markdown();
    return 0;
  }
  const auto name_length = [](const Setting& setting) { return static_cast<int>(setting.name.size()); };
  const int width = name_length(std::ranges::max(all_settings(), {}, name_length)) + 2;
  for (const Setting& setting : all_settings()) {
    std::cout << std::format("{:{}}{:12} {:{}}{}\n", setting.name, width, value_to_show(setting, given),
                             environment_name(setting.name), width + 8, setting.meaning);
  }
  return 0;
}

int run_command(int argc, char** argv) {
  const auto parsed = parse_command_line(argc, argv, environ);
  if (const auto* exit = std::get_if<ExitRequest>(&parsed)) {
    std::fputs(exit->out.c_str(), stdout);
    std::fputs(exit->err.c_str(), stderr);
    return exit->code;
  }
  const auto& invocation = std::get<Invocation>(parsed);
  const Settings& settings = invocation.settings;
  if (invocation.command == Command::bench || invocation.command == Command::client) {
    for (const std::string& text : invocation.warnings) std::fprintf(stderr, "armazem: warning: %s\n", text.c_str());
  }
  if (invocation.command == Command::bench) return start_bench(argv);
  if (invocation.command == Command::client) {
    std::signal(SIGPIPE, SIG_DFL);  // ends it at once, as it does any tool in a pipe
    return cli::run_client(invocation.client, SystemTime());
  }
  if (settings.as_redis) {
    if (const Result<void> opened = log_to_file(settings.as_redis->log_file); !opened) return exit_code_of(opened);
  }
  prepare(settings);
  for (const std::string& text : invocation.warnings) log::warn("a variable is ignored", {{"reason", text}});
  switch (invocation.command) {
    case Command::serve: return run(settings, settings.as_redis ? serve_as_redis : serve);
    case Command::worker: return run(settings, work);
    case Command::migrate: return exit_code_of(migrate(settings));
    case Command::doctor: return run_doctor(settings, invocation.doctor, std::cout);
    case Command::backup: return exit_code_of(back_up_data(settings, invocation.backup_to));
    case Command::restore: return exit_code_of(run_restore(settings, invocation.restore));
    case Command::health: return run_health(settings, std::cout, std::cerr);
    case Command::dead_letters: return dead_letters(settings, invocation.dead_letters);
    case Command::keys: return run_keys(settings.keys_file, invocation.keys, SystemTime(), std::cout, std::cerr);
    default: return invocation.memory ? print_memory(settings) : print_settings(invocation.markdown, invocation.given);
  }
}

}  // namespace

int run_program(int argc, char** argv) try {
  if (const int code = run_command(argc, argv); code != 0) return code;
  std::cout.flush();
  if (std::cout && std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return 0;
  if (errno != EPIPE) std::fprintf(stderr, "armazem: cannot write standard output: %s\n", std::strerror(errno));
  return exit_failure;
} catch (const std::exception& error) {
  std::fprintf(stderr, "armazem: %s\n", error.what());
  return exit_failure;
}

}  // namespace armazem
