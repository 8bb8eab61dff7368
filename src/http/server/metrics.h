// The figures of requests by route, method and status, in one shard per loop. A scrape adds the shards up.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <string_view>
#include <vector>

#include "http/protocol/message.h"
#include "monitoring/loop_counters.h"
#include "monitoring/prometheus.h"

namespace armazem::http {

// Why a connection or a request was turned away before it reached a handler.
enum class Rejection : std::uint8_t {
  connections,
  body_bytes,
  header_timeout,
  body_timeout,
  idle_timeout,
  write_timeout,
  malformed,
  answer_bytes,
  tls_handshake,
};
inline constexpr std::size_t rejection_count = 9;
inline constexpr std::array<std::string_view, rejection_count> rejection_names{
    "connections",   "body_bytes", "header_timeout", "body_timeout", "idle_timeout",
    "write_timeout", "malformed",  "answer_bytes",   "tls_handshake"};

struct alignas(64) LoopMetrics {
  std::array<std::array<std::array<LoopCounter, status_lines.size()>, method_count>, route_count> requests;
  std::array<std::array<LatencyHistogram, method_count>, route_count> latency;
  std::array<LoopCounter, rejection_count> rejected;
  LoopCounter connections;  // open now
  LoopCounter accepted;     // since the start

  void count(Route route, Method method, int status, std::uint64_t nanoseconds) noexcept;
  void reject(Rejection reason) noexcept { rejected[static_cast<std::size_t>(reason)].add(); }
};

// Of all loops of one server; outlives server and handler, because both use it.
using ServerMetrics = std::deque<LoopMetrics>;

// Appends them, for /metrics.
void report_requests(const ServerMetrics& server, std::vector<LabelledMetric>& to);

}  // namespace armazem::http
