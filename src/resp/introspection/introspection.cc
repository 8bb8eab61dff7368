#include "resp/introspection/introspection.h"

#include <random>
#include <utility>

#include "core/text.h"

namespace armazem::resp {
namespace {

constexpr std::chrono::seconds command_rate_interval{1};

std::string random_run_id() {
  constexpr std::size_t run_id_bytes = 20;
  std::random_device random;
  std::string bytes(run_id_bytes, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random());
  std::string text;
  append_hex(text, bytes);
  return text;
}

// Behind a load balancer, CLIENT KILL ID may reach another process than CLIENT LIST did. It must find nothing there,
// so each process begins at a random number. That is below 2^52, because JavaScript reads ids as doubles.
std::uint64_t random_connection_id() {
  std::random_device random;
  return std::uniform_int_distribution<std::uint64_t>(0, std::uint64_t{1} << 52U)(random);
}

}  // namespace

Introspection::Introspection(io::LoopGroup& loops, Lister& lister, const TimeSource& time, const ServerMetrics& counted,
                             IntrospectionOptions given)
    : options(std::move(given)),
      metrics(counted),
      run_id(random_run_id()),
      connections(loops),
      monitors(loops),
      census(lister, options.ledger, time),
      last_connection_id_(options.is_shared ? random_connection_id() : 0),
      sampled_at_(time.now()) {}

void Introspection::tick(TaskScope& scope, MonotonicTime now) {
  census.tick(scope, now);
  const std::chrono::duration<double> passed = now - sampled_at_;
  if (passed < command_rate_interval) return;
  command_rate.sample(command_count_of(metrics), passed);
  input_rate.sample(sum_of(metrics, &LoopMetrics::input_bytes), passed);
  output_rate.sample(sum_of(metrics, &LoopMetrics::output_bytes), passed);
  sampled_at_ = now;
}

}  // namespace armazem::resp
