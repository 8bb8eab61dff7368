# The cases of the Store contract; every program that links them names the stores to try (see store_contract.h).
armazem_test_cases(store_contract_cases
  SOURCES
    store_contract_apply.cc
    store_contract_callers.cc
    store_contract_expire.cc
    store_contract_pages.cc
    store_contract_purge.cc
    store_contract_scan.cc
    store_contract_transactions.cc
  USES armazem_ports)

armazem_test(store_contract_test
  LABEL contract
  SOURCES store_contract_test.cc
  USES store_contract_cases armazem_test_doubles armazem_rocksdb)

# The cases of the ChangeLog contract, likewise (see change_log_contract.h).
armazem_test_cases(change_log_contract_cases
  SOURCES
    change_log_contract.cc
    change_log_contract_transactions.cc
  USES armazem_ports)

armazem_test(change_log_contract_test
  LABEL contract
  SOURCES change_log_contract_test.cc
  USES change_log_contract_cases armazem_test_doubles armazem_rocksdb)

armazem_test_cases(feed_contract_cases
  SOURCES feed_contract.cc
  USES armazem_ports)

armazem_test(feed_contract_test
  LABEL contract
  SOURCES feed_contract_test.cc
  USES feed_contract_cases armazem_test_doubles armazem_rocksdb)

armazem_test(faulty_store_test
  LABEL contract
  SOURCES faulty_store_test.cc
  USES armazem_test_doubles)

# Beyond the contract: opening, damage, faults and bounds of the embedded store.
armazem_test(rocksdb_store_test
  LABEL contract
  SOURCES record_codec_test.cc rocksdb_backup_test.cc rocksdb_disk_full_test.cc rocksdb_fault_test.cc rocksdb_log_test.cc rocksdb_many_tables_test.cc rocksdb_open_test.cc rocksdb_shortcuts_test.cc rocksdb_store_test.cc
          rocksdb_eviction_test.cc
          rocksdb_slow_and_full_test.cc
          rocksdb_tombstones_test.cc
          ../../support/unreliable_file_system.cc
  USES armazem_rocksdb armazem_rocksdb_driver armazem_collections)

# The cases of the Queue contract; every program that links them names the queues to try (see queue_contract.h).
armazem_test_cases(queue_contract_cases
  SOURCES
    queue_contract_calls.cc
    queue_contract_delivery.cc
    queue_contract_replies.cc
  USES armazem_ports)

armazem_test(queue_contract_test
  LABEL contract
  SOURCES memory_queue_test.cc queue_contract_test.cc
  USES queue_contract_cases armazem_test_doubles)

# Against the server that ARMAZEM_TEST_POSTGRES names; skipped without one.
armazem_test(postgres_contract_test
  LABEL contract
  SOURCES postgres_contract_test.cc
  USES store_contract_cases armazem_postgres armazem_libpq armazem_collections)

armazem_test(postgres_changes_test
  LABEL contract
  SOURCES postgres_changes_test.cc
  USES change_log_contract_cases armazem_postgres armazem_libpq)

armazem_test(postgres_feed_test
  LABEL contract
  SOURCES postgres_feed_test.cc
  USES feed_contract_cases armazem_postgres armazem_libpq)

# Beyond the contract: concurrency, faults through a proxy, migration, bounds.
armazem_test(postgres_store_test
  LABEL contract
  SOURCES postgres_fault_test.cc postgres_store_test.cc ../../support/wire_proxy.cc
  USES armazem_postgres armazem_libpq)

armazem_test(postgres_transaction_test
  LABEL contract
  SOURCES postgres_transaction_test.cc postgres_upkeep_test.cc ../../support/wire_proxy.cc
  USES armazem_postgres armazem_libpq armazem_collections)

# The cases of the Cache contract. Redis is tried where ARMAZEM_TEST_REDIS names one (see redis_fixture.h).
if(ARMAZEM_TESTS)
  add_library(armazem_redis_cluster STATIC ../../support/redis_cluster.cc)
  target_include_directories(armazem_redis_cluster PUBLIC "${CMAKE_SOURCE_DIR}/tests")
  target_link_libraries(armazem_redis_cluster PRIVATE armazem_core armazem_hiredis armazem_flags)
  armazem_precompiled(armazem_redis_cluster)
endif()

armazem_test(cache_contract_test
  LABEL contract
  SOURCES cache_contract_callers.cc cache_contract_expiry.cc cache_contract_reading.cc cache_contract_test.cc
          cache_contract_versions.cc cache_contract_writing.cc
  USES armazem_test_doubles armazem_redis armazem_redis_cluster Boost::json)

# Needs a RabbitMQ, named by ARMAZEM_TEST_AMQP; without it all is skipped.
armazem_test(rabbitmq_queue_test
  LABEL contract
  SOURCES rabbitmq_contract_test.cc rabbitmq_fault_test.cc ../../support/tcp_proxy.cc
  USES queue_contract_cases armazem_rabbitmq armazem_rabbitmq_driver armazem_message_codec)

# A cluster of its own for each test; skipped where there is no redis-server.
armazem_test(redis_failover_test
  LABEL cluster
  SOURCES redis_failover_test.cc redis_tls_test.cc
  USES armazem_redis armazem_redis_cluster armazem_hiredis)

# Against a node that answers wrongly.
armazem_test(redis_replies_test
  LABEL contract
  SOURCES redis_replies_test.cc
  USES armazem_redis armazem_redis_cluster armazem_hiredis)
