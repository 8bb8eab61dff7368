// armazem lock.
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <optional>
#include <string>

#include "async/scope.h"
#include "cli/client.h"
#include "cli/command_group.h"
#include "cli/lock_lease.h"

namespace armazem::cli {
namespace {

// As in a shell.
constexpr int command_not_executable = 126;
constexpr int command_not_found = 127;

// Returns the exit code when the whole group has ended. What the command leaves behind is stopped, too: it would run
// without the lock.
Task<int> supervise_command(ClientSession& session, const LockLease& lease) {
  const ClientOptions& options = session.options;
  CommandGroup group;
  const int error = group.start(options.words, "FENCING_TOKEN=" + lease.token(), lease.end());
  if (error == ETIME) {
    co_return report({client_exit::lock_lost, "the lock's time ended before the command could begin"}, options.json);
  }
  if (error != 0) {
    const std::string why = "cannot run '" + printable(options.words[0]) + "': " + std::strerror(error);
    co_return report({error == ENOENT ? command_not_found : command_not_executable, why}, options.json);
  }
  std::optional<Failure> loss;
  while (!loss && !group.exit_code()) {
    co_await sleep_until(session.time.now() + LockLease::tick);
    group.look_after();
    loss = lease.loss();
    if (!loss) group.permit(lease.end());
  }
  group.send(SIGTERM);
  group.send(SIGCONT);
  const MonotonicTime kill_at = session.time.now() + lease.grace();
  // A killed process ends at once, unless it waits for a disk that hangs.
  while (!group.is_empty() && session.time.now() < kill_at + lease.grace()) {
    if (session.time.now() >= kill_at) group.send(SIGKILL);
    co_await sleep_until(session.time.now() + LockLease::tick);
    group.look_after();
  }
  if (!loss) co_return group.exit_code().value_or(client_exit::lock_lost);
  loss->message += ". The command was stopped";
  co_return report(*loss, options.json);
}

}  // namespace

Task<int> run_with_lock(ClientSession& session) {
  const bool json = session.options.json;
  LockLease lease(session);
  std::optional<Failure> failure = co_await lease.acquire();
  if (failure) co_return report(*failure, json);
  TaskScope renewing(session.loop);
  renewing.spawn(lease.keep_renewing());
  const int exit_code = co_await supervise_command(session, lease);
  const bool is_lost = lease.loss().has_value();
  if (renewing.running() > 0) lease.stop_renewing();
  co_await renewing.join();
  if (is_lost) co_return exit_code;
  failure = co_await lease.release();
  if (!failure) co_return exit_code;
  if (failure->exit_code == client_exit::lock_lost) co_return report(*failure, json);
  co_return report({exit_code, "the lock stays until it expires: " + failure->message}, false);
}

}  // namespace armazem::cli
