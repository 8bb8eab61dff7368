// The cache on a Redis Cluster or a single server. Each I/O loop has its own connections, so a request takes no lock
// and keeps its thread.
//
// One string per key holds an entry or a fill token (entry.h). A command goes only to the node that served its key when
// its generation began (cluster.h).
//
// A hit is at most `ttl` old, counted from when the record was written to the store, or from before it was read there.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/time.h"
#include "io/io_loop.h"
#include "io/socket.h"
#include "io/tls.h"
#include "ports/cache.h"

namespace armazem {

struct RedisOptions {
  std::vector<io::HostPort> seeds;  // nodes to ask first; one that answers is enough
  std::string user;  // empty: the server's default user
  std::string password;  // empty: no AUTH
  bool tls = false;
  std::string ca_file;  // PEM, only with tls; empty: the system's authorities
  std::string prefix = "armazem:";

  std::chrono::milliseconds ttl{60'000};  // of an entry; jitter only shortens it
  std::chrono::milliseconds token_ttl{2'000};  // how long a reader that died keeps others from filling
  std::size_t entry_bytes_max = std::size_t{1} << 20;  // larger values are not cached

  std::chrono::milliseconds command_timeout{100};  // a connection that takes longer to answer is closed
  std::chrono::milliseconds connect_timeout{500};  // TCP, TLS and AUTH together
  std::chrono::milliseconds refresh_period{1'000};  // of the cluster's topology
  std::chrono::milliseconds breaker_open{500};  // how long a failing node is left alone; up to half less at random
  std::size_t waiting_max = 4'096;  // requests without an answer, per connection
};

// redis://user:password@host:port,host:port,…?prefix=… or rediss:// for TLS, with ?ca=FILE. User and password are
// percent-decoded; the default port is 6379. invalid_argument says what is wrong and never shows the password.
[[nodiscard]] Result<RedisOptions> parse_redis_url(std::string_view url);

// Connects in the background: a cluster that is down only shows in `health`. precondition: the file of certificate
// authorities cannot be read. Of `time`, entries use the wall clock only.
//
// Thread rule: as ports/cache.h. Create and destroy it outside the loops, which must outlive it. A call from a loop
// stays there; other calls run on the first loop. No call may be running when the cache is destroyed.
[[nodiscard]] Result<std::unique_ptr<Cache>> make_redis_cache(RedisOptions options, io::LoopGroup& loops,
                                                              const TimeSource& time);

}  // namespace armazem
