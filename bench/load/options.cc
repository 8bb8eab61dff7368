#include "load/options.h"

#include <algorithm>
#include <charconv>
#include <numeric>
#include <utility>

#include "core/key.h"
#include "core/limits.h"
#include "core/units.h"

namespace armazem::bench {
namespace {

std::unexpected<Error> wrong(std::string_view text, std::string_view wanted) {
  return fail(ErrorCode::invalid_argument, "'" + std::string(text) + "' is not " + std::string(wanted));
}

// Takes the number at the begin of `text`; the rest stays.
template <class Number>
bool take_number(std::string_view& text, Number& number) {
  if (text.empty() || text.front() < '0' || text.front() > '9') return false;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc()) return false;
  text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  return true;
}

constexpr const char* bench_examples =
    "\nExamples:\n"
    "  armazem bench                                             16 connections, half PUT, half GET, 10 s\n"
    "  armazem bench --url http://127.0.0.1:8000 --rate 2000 --duration 60s --csv run.csv --svg run.svg\n"
    "  armazem bench --connections 300 --ramp-up 30s --loops 200 --pairs   the load of the JMeter plan\n"
    "  armazem bench --prefill --keys 1000000 --key-pattern zipf --mix get=95,put=5 --values 10-4096\n"
    "  armazem bench --from-csv run.csv --svg run.svg            draws the chart of an earlier run\n"
    "\nWithout --rate each connection sends its next request after the answer (closed loop). A slow server then gets fewer\n"
    "requests, and its pauses hardly show. With --rate requests have fixed start times, and latency counts from there, as\n"
    "independent clients see it.\n"
    "\nErrors are failed connections, timeouts and statuses from 400, except 404 for a key that does not exist.\n"
    "Exit code: 0 success; 1 more errors than --max-error-rate, or no result; 2 wrong options.\n";

auto real_from(double least, double most) {
  return [least, most](std::string_view text) -> Result<double> {
    double number = 0;
    std::string_view rest = text;
    if (take_number(rest, number) && rest.empty() && number >= least && number <= most) return number;
    return wrong(text, "a number from " + std::to_string(least) + " to " + std::to_string(most));
  };
}

// `words` are the values of an enum in their order, like "json|raw".
template <class Value>
TakeValue into_choice(Value& to, std::string_view words) {
  return [&to, words](const std::string& text) -> Result<void> {
    int value = 0;
    for (std::string_view rest = words; !rest.empty(); ++value) {
      const std::string_view word = rest.substr(0, rest.find('|'));
      if (word == text) {
        to = static_cast<Value>(value);
        return {};
      }
      rest.remove_prefix(std::min(rest.size(), word.size() + 1));
    }
    return wrong(text, words);
  };
}

}  // namespace

CommandSpec bench_command(BenchOptions& options) {
  constexpr std::string_view routes = "json|raw";
  constexpr std::string_view levels = "cached|session|strong";
  CommandSpec command{"armazem bench", "Load test of a server or cluster: throughput, latency percentiles, errors.",
                      bench_examples, access_flags(options)};
  const auto key_pattern = [&options](std::string_view text) { return parse_key_pattern(text, options.keys); };
  const std::vector<FlagSpec> flags{
      {"--connections", "n", "Number of connections [16]", into(options.connections, number_from(1, 100'000))},
      {"--threads", "n", "Threads for the connections [1]", into(options.threads, number_from(1, 64))},
      {"--rate", "n", "Requests per second, independent of the answers [closed loop]",
       into(options.rate, real_from(0.001, 1e7))},
      {"--duration", "time", "How long to measure [10s, without --count and --loops]",
       into(options.duration, parse_duration)},
      {"--count", "n", "Total number of requests [no limit]",
       into(options.count, number_from(1, std::uint64_t{1} << 50))},
      {"--loops", "n", "Number of requests per connection [no limit]",
       into(options.loops, number_from(1, std::uint64_t{1} << 40))},
      {"--warm-up", "time", "How long to send requests before the measurement [none]",
       into(options.warm_up, parse_duration)},
      {"--ramp-up", "time", "Time over which the connections start [all at once]",
       into(options.ramp_up, parse_duration)},
      {"--timeout", "time", "How long to wait for an answer [5s]", into(options.timeout, parse_duration)},
      {"--mix", "mix", "Shares of the operations [put=50,get=50]", into(options.mix, parse_mix)},
      {"--pairs", "", "Instead of a mix, each connection writes a key and then reads it", into(options.pairs)},
      {"--prefill", "", "First write every key once", into(options.prefill)},
      {"--keys", "n", "Number of different keys [10000]",
       into(options.keys.count, number_from(1, std::uint64_t{1} << 40))},
      {"--key-pattern", "pattern",
       "uniform, sequential, zipf[:EXPONENT] or latest (the newest keys are read most) [uniform]",
       into(options.keys, key_pattern)},
      {"--key-prefix", "text", "Prefix of the keys, before eight digits [bench-]", into(options.keys.prefix)},
      {"--values", "sizes", "Size of the values: 100, 10-4096 (uniform) or zipf:10-4096 [100]",
       into(options.values, parse_value_sizes)},
      {"--route", std::string(routes), "PUT /store with JSON, or PUT /store/{key} with the bytes [json]",
       into_choice(options.route, routes)},
      {"--read", std::string(levels),
       "Reads from the cache, at least as new as the connection's own writes, or linearizable [cached]",
       into_choice(options.read, levels)},
      {"--seed", "n", "Seed for keys, sizes and operations [1]", into(options.seed, number_from(0))},
      {"--json", "", "Print the result as a JSON object", into(options.json)},
      {"--quiet", "", "Show no progress", into(options.quiet)},
      {"--csv", "file", "Write the results of every second to this file", into(options.csv)},
      {"--svg", "file", "Write a chart to this file", into(options.svg)},
      {"--title", "text", "Title of the chart [armazem bench]", into(options.title)},
      {"--from-csv", "file", "Only draw the chart, from the --csv file of an earlier run", into(options.from_csv)},
      {"--max-error-rate", "share", "Share of errors, from 0 to 1, that is still a success [0]",
       into(options.error_rate_max, real_from(0, 1))}};
  command.flags.insert(command.flags.end(), flags.begin(), flags.end());
  command.chosen = [&options] { return check_bench_options(options); };
  return command;
}

Result<std::size_t> parse_bytes(std::string_view text) {
  const Result<std::uint64_t> bytes = parse_size(text);
  if (!bytes) return fail(bytes.error());
  if (*bytes <= limits::value_bytes_max) return static_cast<std::size_t>(*bytes);
  return wrong(text, "a size of at most " + std::to_string(limits::value_bytes_max >> 20) + "MiB");
}

Result<ValueOptions> parse_value_sizes(std::string_view text) {
  constexpr std::string_view wanted = "a size (100, 16KiB), a range (10-4096) or zipf:10-4096";
  ValueOptions options;
  std::string_view rest = text;
  constexpr std::string_view zipf = "zipf:";
  if (rest.starts_with(zipf)) {
    options.pattern = SizePattern::zipf;
    rest.remove_prefix(zipf.size());
  }
  const auto dash = rest.find('-');
  if (dash == rest.npos && options.pattern == SizePattern::zipf) return wrong(text, wanted);
  const Result<std::size_t> least = parse_bytes(rest.substr(0, dash));
  const Result<std::size_t> most = dash == rest.npos ? least : parse_bytes(rest.substr(dash + 1));
  if (!least || !most || *least > *most) return wrong(text, wanted);
  options.bytes_min = *least;
  options.bytes_max = *most;
  return options;
}

Result<std::array<unsigned, operation_count>> parse_mix(std::string_view text) {
  constexpr std::array<std::string_view, operation_count> names{"put", "get", "delete"};
  constexpr std::string_view wanted = "shares of put, get and delete, each once, such as put=50,get=45,delete=5";
  std::array<unsigned, operation_count> mix{};
  std::array<bool, operation_count> given{};
  std::string_view rest = text;
  while (true) {
    const std::string_view part = rest.substr(0, rest.find(','));
    const auto equals = part.find('=');
    const auto name = std::ranges::find(names, part.substr(0, equals));
    if (equals == part.npos || name == names.end()) return wrong(text, wanted);
    const auto at = static_cast<std::size_t>(name - names.begin());
    std::string_view number = part.substr(equals + 1);
    if (std::exchange(given[at], true) || !take_number(number, mix[at]) || !number.empty() || mix[at] > 1'000'000) {
      return wrong(text, wanted);
    }
    if (part.size() == rest.size()) break;
    rest.remove_prefix(part.size() + 1);
  }
  if (std::accumulate(mix.begin(), mix.end(), 0U) == 0) return wrong(text, wanted);
  return mix;
}

Result<KeyOptions> parse_key_pattern(std::string_view text, KeyOptions others) {
  constexpr std::pair<std::string_view, KeyPattern> patterns[] = {{"uniform", KeyPattern::uniform},
                                                                  {"sequential", KeyPattern::sequential},
                                                                  {"zipf", KeyPattern::zipf},
                                                                  {"latest", KeyPattern::latest}};
  constexpr std::string_view wanted =
      "uniform, sequential, latest, zipf or zipf:EXPONENT with an exponent over 0, up to 10";
  const std::string_view name = text.substr(0, text.find(':'));
  const auto found = std::ranges::find(patterns, name, &std::pair<std::string_view, KeyPattern>::first);
  if (found == std::end(patterns)) return wrong(text, wanted);
  others.pattern = found->second;
  if (name.size() == text.size()) return others;
  std::string_view number = text.substr(name.size() + 1);
  const bool exponent =
      take_number(number, others.exponent) && number.empty() && others.exponent > 0 && others.exponent <= 10;
  if (others.pattern != KeyPattern::zipf || !exponent) return wrong(text, wanted);
  return others;
}

Result<void> check_bench_options(BenchOptions& options) {
  const auto wrong = [](std::string what) { return fail(ErrorCode::invalid_argument, std::move(what)); };
  const Result<Endpoint> endpoint = endpoint_of(options.url, options.ca_file);
  if (!endpoint && endpoint.error().code == ErrorCode::invalid_argument) {
    return fail(Error(endpoint.error()).with_context("--url"));
  }
  if (Result<Key> key = Key::parse(options.keys.prefix + "00000000"); !key) {
    return fail(std::move(key).error().with_context("--key-prefix"));
  }
  if (!options.from_csv.empty() && options.svg.empty()) return wrong("--from-csv needs --svg");
  if (options.timeout.count() == 0) return wrong("--timeout must be more than 0");
  if (options.rate > 0 && options.ramp_up.count() > 0) return wrong("--ramp-up cannot be used with --rate");
  if (options.loops > 0 && (options.count > 0 || options.rate > 0 || options.warm_up.count() > 0)) {
    return wrong("--loops cannot be used with --count, --rate or --warm-up");
  }
  if (options.duration.count() == 0 && options.count == 0 && options.loops == 0) {
    options.duration = std::chrono::seconds(10);
  }
  options.threads = std::min(options.threads, options.connections);
  return {};
}

}  // namespace armazem::bench
