#include "load/program.h"

#include <csignal>
#include <cstdio>
#include <exception>
#include <fstream>

#include "io/passwords.h"
#include "load/load_run.h"
#include "load/options.h"
#include "load/report.h"
#include "load/series.h"

namespace armazem::bench {
namespace {

constexpr std::chrono::milliseconds look_every{100};
constexpr std::chrono::milliseconds interrupt_grace{1'000};
// The run ends after this time and one timeout without a success: the server is unavailable.
constexpr std::chrono::seconds give_up_after{10};

// True when a signal asks for the end. The next one ends the process the usual way.
bool wait_for_signal(const sigset_t& ending, std::chrono::milliseconds how_long) {
  const timespec span{how_long.count() / 1'000, how_long.count() % 1'000 * 1'000'000};
  if (sigtimedwait(&ending, nullptr, &span) < 0) return false;
  pthread_sigmask(SIG_UNBLOCK, &ending, nullptr);
  return true;
}

int failed(const std::string& why) {
  std::fprintf(stderr, "armazem bench: %s\n", why.c_str());
  return 1;
}

// Resolves the name and sends one request, so that a wrong address is an error at once.
Result<Endpoint> reach(const BenchOptions& options, const TimeSource& time) {
  Result<Endpoint> endpoint = endpoint_of(options.url, options.ca_file);
  if (!endpoint) return endpoint;
  const ServerWork probe = [&](io::IoLoop& loop, Sweeper& sweeper) -> Task<Result<void>> {
    HttpClient client(loop, sweeper, *endpoint);
    HttpAnswer answer;
    const HttpRequest request{.target = "/health/live"};
    co_return co_await client.exchange(request, Deadline::after(time.now(), options.timeout), answer);
  };
  if (Result<void> answered = run_with_server(*endpoint, time, probe); !answered) {
    const Error error = std::move(answered).error().with_context(options.url);
    return fail(error.code, io::without_password(error.message, options.url));
  }
  return endpoint;
}

bool write_file(const std::string& path, const std::string& text) {
  std::ofstream file(path, std::ios::binary);
  file << text;
  return static_cast<bool>(file.flush());
}

// Waits for the end, or brings it about.
BenchResult watch(LoadRun& run, const BenchOptions& options, const TimeSource& time, const sigset_t& ending) {
  BenchResult result;
  BenchProgress progress(options, stderr);
  bool stopping = false;
  while (!run.ended()) {
    const bool interrupted = wait_for_signal(ending, look_every);
    const MonotonicTime now = time.now();
    const Collector::Progress seen = run.collector().progress();
    if (!stopping) {
      result.interrupted = interrupted;
      result.gave_up = !interrupted && now > seen.last_success + give_up_after + options.timeout;
      stopping = result.interrupted || result.gave_up;
      if (stopping) run.stop(interrupt_grace);
    }
    progress.show(std::chrono::duration<double>(now - run.schedule().measured()).count(), seen);
  }
  progress.end();
  result.seconds = run.measured_seconds();
  result.stats = run.collector().total();
  result.never_sent = run.schedule().never_sent();
  return result;
}

// Writes every key once, as fast as the connections can.
BenchOptions prefill_of(BenchOptions options) {
  options.rate = 0;
  options.duration = options.warm_up = options.ramp_up = std::chrono::milliseconds(0);
  options.loops = 0;
  options.count = options.keys.count;
  options.mix = {1, 0, 0};
  options.pairs = false;
  options.keys.pattern = KeyPattern::sequential;
  return options;
}

int draw_again(const BenchOptions& options) {
  std::ifstream file(options.from_csv);
  if (!file) return failed("cannot read " + options.from_csv);
  const Result<std::vector<SeriesRow>> rows = read_csv(file);
  if (!rows) return failed(options.from_csv + ": " + rows.error().message);
  if (!write_file(options.svg, draw_chart(*rows, options.title))) return failed("cannot write " + options.svg);
  return 0;
}

int write_results(const BenchOptions& options, const BenchResult& result, const std::vector<SeriesRow>& series) {
  std::fputs((options.json ? report_json(options, result) : report_text(options, result)).c_str(), stdout);
  std::fflush(stdout);
  if (!options.csv.empty()) {
    std::ofstream file(options.csv, std::ios::binary);
    write_csv(file, series);
    if (!file.flush()) return failed("cannot write " + options.csv);
  }
  if (!options.svg.empty() && !write_file(options.svg, draw_chart(series, options.title))) {
    return failed("cannot write " + options.svg);
  }
  return 0;
}

int run(const BenchOptions& asked, const sigset_t& ending) {
  const SystemTime time;
  if (!asked.from_csv.empty()) return draw_again(asked);
  Result<std::string> key_line = authorization(asked);
  if (!key_line) return failed(key_line.error().message);
  // Better now than after an hour.
  for (const std::string& file : {asked.csv, asked.svg}) {
    if (!file.empty() && !std::ofstream(file, std::ios::app)) return failed("cannot write " + file);
  }
  BenchOptions options = asked;
  options.authorization = std::move(*key_line);
  const Result<Endpoint> endpoint = reach(options, time);
  if (!endpoint) return failed(endpoint.error().message);
  io::LoopGroup loops("bench", options.threads);
  if (options.prefill) {
    const BenchOptions all_keys = prefill_of(options);
    if (!options.quiet) {
      std::fprintf(stderr, "writing %llu keys\n", static_cast<unsigned long long>(options.keys.count));
    }
    LoadRun run(all_keys, *endpoint, loops, time);
    const BenchResult filled = watch(run, all_keys, time, ending);
    if (filled.interrupted) return failed("interrupted while the keys were written");
    if (filled.stats.all().errors > 0 || filled.gave_up) {
      std::fputs(report_text(all_keys, filled).c_str(), stderr);
      return failed("not all keys could be written");
    }
  }
  LoadRun run(options, *endpoint, loops, time);
  const BenchResult result = watch(run, options, time, ending);
  if (const int wrong = write_results(options, result, run.collector().series()); wrong != 0) return wrong;
  if (result.gave_up) return 1;
  if (result.stats.all().requests == 0) return result.interrupted ? 0 : 1;
  return result.error_rate() > options.error_rate_max ? 1 : 0;
}

}  // namespace

int run_program(int argc, char** argv) try {
  BenchOptions options;
  cli::read_client_variables(environ, options);  // flags win over them
  const cli::CommandSpec program = bench_command(options);
  if (const auto exit = cli::parse(program, "", argc, argv)) {
    std::fputs(exit->out.c_str(), stdout);
    std::fputs(exit->err.c_str(), stderr);
    return exit->code;
  }
  // Blocked before other threads exist, so that only sigtimedwait takes them.
  sigset_t ending;
  sigemptyset(&ending);
  sigaddset(&ending, SIGTERM);
  sigaddset(&ending, SIGINT);
  pthread_sigmask(SIG_BLOCK, &ending, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
  io::raise_open_files_limit();
  return run(options, ending);
} catch (const std::exception& error) {
  std::fprintf(stderr, "armazem bench: %s\n", error.what());
  return 1;
}

}  // namespace armazem::bench
