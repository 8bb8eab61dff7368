// The limits of the Redis protocol. Those that it shares with HTTP are in core/limits.h, and those of a running command
// are in execution/cost_meter.cc. docs/reference/redis-commands.md lists the ones that users meet.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace armazem::resp {

// ---- one request

// A request that cannot fit the memory budget is read and dropped, and gets an error. One that announces more than Redis
// would take is malformed, as it is there.
inline constexpr std::int64_t announced_arguments_max = (std::int64_t{1} << 31) - 1;
inline constexpr std::int64_t announced_bytes_max = std::int64_t{512} << 20;
// Before AUTH, a request needs to hold no more than a HELLO with all its options. Redis has the same numbers.
inline constexpr std::size_t unauthenticated_arguments_max = 10;
inline constexpr std::size_t unauthenticated_bytes_max = std::size_t{16} << 10;
// People type inline commands, so they are short. Redis has the same limit.
inline constexpr std::size_t inline_bytes_max = std::size_t{64} << 10;

// ---- one command, or one EXEC

// These are processor times, and the defaults of --script-time and --script-time-between-commands.
struct TimeLimits {
  std::chrono::milliseconds total{60'000};
  std::chrono::milliseconds without_command{2'000};
};
// The I/O loop answers the commands of an EXEC that concern the server all at once, with up to kilobytes each.
inline constexpr std::size_t queued_server_commands_max = 100;
// A script is compiled on an I/O loop.
inline constexpr std::size_t script_source_bytes_max = std::size_t{128} << 10;
// CONFIG GET and COMMAND INFO answer without a pause for other clients, so they take only this many names.
inline constexpr std::size_t names_asked_max = 256;
// A poll that finds nothing stores its consumer's time only if that is this old, because each write costs a sync.
inline constexpr std::uint64_t consumer_time_lag_ms_max = 1000;
// SCRIPT EXISTS may ask the store once for each script.
inline constexpr std::size_t scripts_asked_max = 100;
// HRANDFIELD and its relatives repeat members at most this often, because no collection bounds that answer.
inline constexpr std::int64_t repetitions_max = 100'000;
// LCS compares each byte of one string with each of the other. This many pairs take some tens of milliseconds.
inline constexpr std::size_t compared_pairs_max = 16'000'000;

// ---- one run: the commands of a pipeline that share a transaction

// A step takes a few times the memory of its request. So a run may exceed the minimum only by one step for each 256
// bytes of the input buffer, which counts against the client's share.
inline constexpr std::size_t run_steps_min = 64;
inline constexpr std::size_t input_bytes_per_step = 256;
// The writes of other clients wait for a run, so it takes no further command once it has this many steps or keys.
inline constexpr std::size_t run_steps_max = 1024;
inline constexpr std::size_t run_keys_max = 2048;
// A larger request or MULTI is a run of its own, and does not first try to be an ordinary transaction.
inline constexpr std::size_t bulk_bytes_min = std::size_t{2} << 20;
inline constexpr std::size_t bulk_arguments_min = 20'000;

// ---- one connection

// The names of a client and of its library are not counted against its share, so they must be short.
inline constexpr std::size_t client_name_bytes_max = 256;
// Unsent answers up to this size do not count against the memory budget.
inline constexpr std::size_t uncounted_answer_bytes = std::size_t{64} << 10;
// A connection goes on while at most this many of its runs wait for their sync.
inline constexpr std::size_t held_runs_max = 64;
// A failed send ends a connection at once if its close came behind more input than this.
inline constexpr std::size_t closed_input_bytes_max = std::size_t{64} << 10;
// The answer to a write that has used the overdraft of a full disk waits this long, and then until the next sweep. That
// slows producers down, and stays below 1 s, the shortest default timeout of a library.
inline constexpr std::chrono::milliseconds overdraft_delay{400};
// A connection counts as new for the shares of a full disk while its writes have had no more than this.
inline constexpr std::size_t new_connection_bytes_max = std::size_t{16} << 10;
// Answers are sent as soon as they exceed this size, and a larger buffer is freed after use.
inline constexpr std::size_t output_kept_bytes = std::size_t{64} << 10;
// A connection that ends drops its client's input for this long, so that the client can read the last answer.
inline constexpr std::chrono::seconds linger_timeout{1};
inline constexpr std::size_t linger_bytes_max = std::size_t{1} << 20;

// ---- blocking commands

// A waiting command counts this much and twice its own size, if that exceeds its connection's allowance.
inline constexpr std::size_t waiter_bytes = 2'048;
inline constexpr std::size_t waited_key_bytes = 192;
// While the store fails, a waiting command tries again after this time.
inline constexpr std::chrono::milliseconds failed_try_pause{250};
// The element of a pop is kept this long if its client stays silent. Celery first copies a job to another key, on another
// connection, and forgets the job if that fails.
inline constexpr std::chrono::seconds hand_over_grace{2};
// A proxy acknowledges for its client. With `tcp-ut 30s`, HAProxy resets the connection between these two times after
// an answer that it cannot pass on. An earlier reset is the client's own, as Jedis sends it.
inline constexpr std::chrono::seconds proxy_failure_min{29};
inline constexpr std::chrono::seconds proxy_failure_max{35};

// ---- pub/sub

// Each pattern is compared with the channel of every message, so both must be short.
inline constexpr std::size_t channel_bytes_max = 4'096;
// The patterns of one client may take this many steps for one message on one loop. That is under a millisecond.
inline constexpr std::size_t pattern_steps_max = std::size_t{1} << 18;
// A subscription counts this much against the memory budget, and four times its name. A pattern
// counts more than its memory, because it costs time for each message.
inline constexpr std::size_t channel_subscription_bytes = 512;
inline constexpr std::size_t pattern_subscription_bytes = std::size_t{16} << 10;
// A subscriber is closed if more than this waits for it, or twice --value-max if that is more. Redis has the same limit.
inline constexpr std::size_t subscriber_unsent_bytes_max = std::size_t{32} << 20;
// Messages wait for their loop. Above the first size PUBLISH pauses, and above the second the loop drops them and closes
// its subscribers.
inline constexpr std::size_t undelivered_bytes_pause = std::size_t{1} << 20;
inline constexpr std::size_t undelivered_bytes_max = std::size_t{64} << 20;
static_assert(undelivered_bytes_pause < undelivered_bytes_max);

// ---- CLIENT TRACKING

// A tracked key or prefix takes this much besides its bytes.
inline constexpr std::size_t tracked_key_bytes = 128;
// This is for one connection, whose loop frees them in one go. Beyond it, the oldest key is invalidated.
inline constexpr std::size_t tracked_keys_max = 100'000;
inline constexpr std::size_t tracked_prefixes_bytes_max = std::size_t{64} << 10;
// Beyond these three, everything is invalidated. They are for one run, one loop and one connection.
inline constexpr std::size_t tracked_script_keys_bytes_max = std::size_t{256} << 10;
inline constexpr std::size_t queued_changes_bytes_max = std::size_t{4} << 20;
inline constexpr std::size_t waiting_invalidations_bytes_max = std::size_t{1} << 20;

// ---- SLOWLOG and MONITOR

// An entry of SLOWLOG shows this many arguments, and this much of each. Redis has the same three limits.
inline constexpr std::size_t slow_commands_max = 128;
inline constexpr std::size_t slow_arguments_max = 32;
inline constexpr std::size_t slow_argument_bytes_max = 128;
// The sender's loop renders a line of MONITOR, so that shows only this many arguments, and this much of each.
inline constexpr std::size_t monitored_arguments_max = 128;
inline constexpr std::size_t monitored_bytes_max = 4'096;
// A monitor is closed if more than this waits for it. No share counts these bytes, so there are few monitors.
inline constexpr std::size_t monitor_unsent_bytes_max = std::size_t{16} << 20;
inline constexpr std::size_t monitors_max = 8;

// ---- SCAN

// Each page leaves a record with its cursor. A client has this long to ask for the next page.
inline constexpr std::chrono::hours cursor_life{1};
// While the store refuses writes, a process keeps this many cursors. They take 5 MiB with the longest keys.
inline constexpr std::size_t spare_cursors_max = 4'096;

}  // namespace armazem::resp
