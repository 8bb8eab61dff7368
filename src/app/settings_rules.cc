// Derives the settings that follow from others, and refuses those that contradict each other. settings.cc reads each
// one alone.
#include <algorithm>
#include <chrono>
#include <utility>

#include "app/allocator.h"
#include "app/machine_sizes.h"
#include "app/settings.h"

namespace armazem {
namespace {

constexpr std::size_t unlimited_bytes = std::size_t{1} << 40;
// Programs rely on the limits of this budget for one value and one command.
constexpr std::size_t usual_budget_bytes_min = std::size_t{256} << 20;

std::size_t default_value_max(const Settings& settings) {
  if (settings.postgres.url.starts_with("cockroachdb://")) return limits::value_bytes_default;
  return automatic_value_max(settings.memory.bytes);
}

void complete_sizes(Settings& settings) {
  const auto given_or = [](std::size_t given, std::size_t automatic) { return given > 0 ? given : automatic; };
  settings.server.threads = given_or(settings.threads, usable_cores());
  settings.leaves_core_to_local_clients =
      settings.store == StoreKind::rocksdb && settings.server.threads >= usable_cores();
  RocksdbOptions& rocksdb = settings.rocksdb;
  rocksdb.block_cache_bytes = given_or(settings.block_cache_bytes, automatic_block_cache());
  rocksdb.write_buffer_bytes = given_or(settings.write_buffer_bytes, automatic_write_buffer(rocksdb.block_cache_bytes));
}

void complete_memory(Settings& settings) {
  admission::MemoryOptions& memory = settings.memory;
  const std::size_t automatic_bytes = std::max(usable_memory() / 2, usual_budget_bytes_min);
  if (memory.bytes == 0) memory.bytes = automatic_bytes;
  if (automatic_memory_budget() < std::min(memory.bytes, automatic_bytes))
    memory.sure_bytes = automatic_memory_budget();
  if (settings.value_bytes_max == 0) settings.value_bytes_max = default_value_max(settings);
  memory.request_bytes_min = 2 * settings.value_bytes_max;  // Imports and exports have it in base64.
  memory.wait_max = settings.store_timeout + settings.group_commit.large_extra_time;
  memory.release_freed_memory = release_free_memory_if_half_full;
  memory.measure_free_bytes = measure_free_memory;
}

// No budget counts these buffers, so below 1 GiB they shrink with the memory.
void shrink_fixed_buffers(Settings& settings) {
  constexpr std::size_t full_size_from = std::size_t{1} << 30;
  const std::size_t memory = std::clamp(usable_memory(), memory_bytes_min, full_size_from);
  for (std::size_t* const bytes :
       {&settings.changes.kept_bytes_max, &settings.archive.change_bytes_max, &settings.archive.slice_bytes_max}) {
    *bytes = *bytes * memory / full_size_from;
  }
}

}  // namespace

bool is_beyond_loopback(std::string_view address) noexcept { return !address.starts_with("127.") && address != "::1"; }

Result<void> check_access_settings(const Settings& settings) {
  if (!settings.keys_file.empty() && settings.without_keys) {
    return fail(ErrorCode::invalid_argument, "--keys and --without-keys contradict each other");
  }
  if (settings.has_password() && settings.without_keys) {
    return fail(ErrorCode::invalid_argument, "a password and --without-keys contradict each other");
  }
  const std::vector<std::string>& origins = settings.server.cors_origins;
  if (!settings.authenticates() && !origins.empty() && origins.front() == "*") {
    return fail(ErrorCode::invalid_argument,
                "with --cors-origins *, every web site could use its visitors' browsers to read and change all data; "
                "name the origins, or use --keys");
  }
  if (settings.authenticates() || settings.without_keys) return {};
  for (const auto& [flag, address] :
       {std::pair("--listen ", settings.server.address), std::pair("--admin-listen ", settings.admin_address)}) {
    if (address.empty() || !is_beyond_loopback(address)) continue;
    return fail(ErrorCode::invalid_argument,
                flag + address +
                    " is open to other machines, but there are no API keys. Create some with 'armazem keys create' "
                    "and give --keys FILE, give --redis-password-file FILE, or use --without-keys behind a proxy that "
                    "authenticates");
  }
  return {};
}

void complete_settings(Settings& settings) {
  complete_sizes(settings);
  settings.writer.store_timeout = settings.store_timeout;
  settings.group_commit.store_timeout = settings.store_timeout;
  settings.worker.store_timeout = settings.store_timeout;
  settings.postgres.settle_time = settings.redis_store_timeout;
  if (settings.store != StoreKind::sql) settings.writer.failover_wait = {};
  settings.reader.failover_wait = settings.writer.failover_wait;
  settings.reader.retention = settings.purger.retention;
  settings.operations.retention = settings.purger.retention;
  settings.changes.retention = settings.purger.retention;
  settings.worker.retention = settings.purger.retention;
  settings.script_time.without_command = std::min(settings.script_time.without_command, settings.script_time.total);
  GroupCommitOptions& commit = settings.group_commit;
  // Scripts count processor time. On a busy machine they take longer, and on SQL they run several times.
  commit.large_extra_time = 3 * settings.script_time.total;
  complete_memory(settings);
  shrink_fixed_buffers(settings);
  commit.pending_bytes_max = unlimited_bytes;  // The memory budget has counted them.
  commit.transaction_bytes_max = std::max(commit.transaction_bytes_max, 2 * settings.value_bytes_max);
  if (settings.store == StoreKind::rocksdb) settings.expirer.step_max = 64 * settings.expirer.step;
  // Other servers of a SQL store may have a queue.
  settings.expirer.has_queue = settings.store == StoreKind::sql;
  settings.worker.retention_margin =
      std::min<std::chrono::milliseconds>(settings.worker.retention_margin, settings.worker.retention / 10);
  if (settings.store == StoreKind::sql) {
    settings.changes.poll_interval = std::chrono::milliseconds(50);  // each poll is a query
    // If the answer to a COMMIT is lost, the history must still have every write of the batch.
    commit.batch_mutations_max = limits::history_entries_max;
    commit.store_takes_two_batches = settings.postgres.write_connections > 1;
  }
  if (!settings.has_queue()) return;
  settings.reader.writes_may_be_pending = true;
  settings.operations.pending_max = settings.operations.retention;
  settings.enqueuer.replies_awaited = std::chrono::milliseconds(100);
}

Result<void> check_server_settings(const Settings& settings) {
  if (settings.tls_certificate.empty() != settings.tls_key.empty()) {
    return fail(ErrorCode::invalid_argument, settings.tls_key.empty()
                                                 ? "--tls-certificate also needs its key: --tls-key FILE"
                                                 : "--tls-key also needs its certificate: --tls-certificate FILE");
  }
  if (!settings.archive_url.empty() && settings.store != StoreKind::rocksdb) {
    return fail(ErrorCode::invalid_argument,
                "--archive copies only the embedded store; use the tools of your database");
  }
  if (!settings.rocksdb.syncs_each_write() && settings.store != StoreKind::rocksdb) {
    return fail(ErrorCode::invalid_argument, "--sync 1s is only for the embedded store; leave it out");
  }
  if (settings.data_limit != DataLimit() && settings.store != StoreKind::rocksdb) {
    return fail(ErrorCode::invalid_argument,
                "--maxmemory and --maxmemory-policy are only for the embedded store; leave them out");
  }
  if (settings.restores_if_empty && settings.archive_url.empty()) {
    return fail(ErrorCode::invalid_argument, "--restore-if-empty needs --archive");
  }
  return {};
}

}  // namespace armazem
