// All settings, once: name, default, meaning and parser. The command line, the environment (ARMAZEM_ + upper case), the
// configuration file and docs/reference/configuration.md come from this one table.
//
// A setting writes directly into the options of the layers that use it.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "access/access.h"
#include "adapters/postgres/postgres_store.h"
#include "adapters/rabbitmq/rabbitmq_queue.h"
#include "adapters/rocksdb/rocksdb_store.h"
#include "app/length_metrics.h"
#include "archive/options.h"
#include "core/result.h"
#include "http/server/server.h"
#include "io/log.h"
#include "monitoring/overview.h"
#include "resp/limits.h"
#include "service/change_hub.h"
#include "service/expirer.h"
#include "service/operations.h"
#include "service/purger.h"
#include "service/reader.h"
#include "service/writer.h"
#include "worker/worker.h"

namespace armazem {

enum class StoreKind { rocksdb, memory, sql };

// The services that replace a lost node, for app/redundancy.h. Each list has all nodes, as "URL" or "name=URL".
struct FailoverSettings {
  std::vector<std::string> patroni;
  std::vector<std::string> etcd;
  std::vector<std::string> queue_management;
  std::string queue_management_user;  // empty: that of the queue's URL
};

struct RedisServerSettings;

struct Settings {
  std::shared_ptr<const RedisServerSettings> as_redis;  // It is set for `armazem redis-server`.
  http::ServerOptions server;
  AccessOptions access;
  GroupCommitOptions group_commit;
  ReaderOptions reader;
  WriterOptions writer;
  EnqueuerOptions enqueuer;
  OperationsOptions operations;
  std::optional<std::uint16_t> redis_port;
  std::string redis_socket;
  std::string password_file;
  std::optional<std::string> password;  // It comes from `password_variable`.
  bool leaves_core_to_local_clients = false;  // See ListenerOptions.
  bool redis_allow_flush = false;
  bool redis_pop_at_most_once = false;
  resp::TimeLimits script_time;
  admission::MemoryOptions memory;
  bool is_reserve_given = false;
  std::vector<MeasuredKey> length_metrics;
  ExpirerOptions expirer;
  PurgeOptions purger;
  ChangeHubOptions changes;
  WorkerOptions worker;
  RocksdbOptions rocksdb;
  DataLimit data_limit;
  bool evicts_existing = false;
  archive::Options archive;
  std::string archive_url;  // It is s3://… or a directory. If it is empty, there is no archive.
  std::string archive_credentials;
  bool restores_if_empty = false;
  PostgresOptions postgres;
  RabbitmqOptions rabbitmq;  // without a URL: no queue

  // If one of these is 0, `complete_settings` chooses it.
  std::size_t threads = 0;
  std::size_t block_cache_bytes = 0;
  std::size_t write_buffer_bytes = 0;
  std::size_t value_bytes_max = 0;

  std::chrono::milliseconds store_timeout{10'000};  // of a request over HTTP
  std::chrono::milliseconds redis_store_timeout{60'000};
  StoreKind store = StoreKind::rocksdb;
  std::string cache_url;  // empty: no cache
  std::chrono::milliseconds cache_ttl{0};
  std::string tls_certificate;  // file; empty: plain HTTP
  std::string tls_key;
  std::string keys_file;  // empty: no API keys
  bool without_keys = false;
  std::vector<std::string> hosts;
  std::string admin_address;  // empty: no separate listener
  std::uint16_t admin_port = 0;
  OverviewOptions overview;
  FailoverSettings failover;
  std::chrono::milliseconds slow_log{0};
  std::chrono::milliseconds drain{0};
  std::chrono::milliseconds grace{0};
  log::Level log_level = log::Level::info;
  std::optional<log::Format> log_format;  // It is nullopt for auto.
  std::chrono::milliseconds test_clock_offset{0};

  [[nodiscard]] bool has_queue() const noexcept { return !rabbitmq.url.empty(); }
  [[nodiscard]] bool speaks_redis() const noexcept { return redis_port || !redis_socket.empty(); }
  [[nodiscard]] bool has_password() const noexcept { return password || !password_file.empty(); }
  [[nodiscard]] bool authenticates() const noexcept { return !keys_file.empty() || has_password(); }
};

// It has no flag and no line in the configuration file, because other users can see both.
inline constexpr std::string_view password_variable = "ARMAZEM_REDIS_PASSWORD";

enum class Command {
  serve,
  worker,
  migrate,
  doctor,
  health,
  backup,
  restore,
  dead_letters,
  keys,
  bench,
  client,
  print_settings
};
[[nodiscard]] constexpr unsigned bit_of(Command command) noexcept { return 1U << static_cast<unsigned>(command); }

struct Setting {
  std::string_view name;  // of the flag, without the dashes
  std::string_view default_value;
  std::string_view kind;  // for people: "size", "duration", "number", …
  unsigned commands;  // bits of those that have the flag. A file or an environment may set it for all
  Result<void> (*apply)(Settings& settings, std::string_view value);  // neither empty nor a default "none" or "auto"
  std::string_view meaning;
};

using SettingTexts = std::map<std::string, std::string, std::less<>>;  // by the setting's name

[[nodiscard]] std::span<const Setting> all_settings();
[[nodiscard]] std::string environment_name(std::string_view setting);  // "block-cache" -> "ARMAZEM_BLOCK_CACHE"

// Returns true if the value is `auto`, and that asks for the default. It does not where it could be a name or a path.
[[nodiscard]] bool asks_for_default(const Setting& setting, std::string_view value);
// Parses a value and writes it into `settings`; the error names the setting.
Result<void> apply_setting(const Setting& setting, std::string_view value, Settings& settings);
// Sets the options that follow from several settings. Call it when all have been applied.
void complete_settings(Settings& settings);
// Settings that need each other must be given together.
[[nodiscard]] Result<void> check_server_settings(const Settings& settings);

// Whether programs on other machines can reach a listener at `address`.
[[nodiscard]] bool is_beyond_loopback(std::string_view address) noexcept;
// Other machines need an API key, unless the operator has explicitly said otherwise.
[[nodiscard]] Result<void> check_access_settings(const Settings& settings);

// The error for an unknown setting ends with this.
inline constexpr std::string_view changelog_hint = "If an earlier release had it, CHANGELOG.md says what to use now";

// The table of docs/reference/configuration.md.
[[nodiscard]] std::string settings_as_markdown();

}  // namespace armazem
