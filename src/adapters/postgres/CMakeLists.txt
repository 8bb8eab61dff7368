armazem_layer(postgres
  SOURCES
    change_log.cc
    collections_check.cc
    connection.cc
    counted_keys.cc
    disk_checks.cc
    examination.cc
    feed_cursor.cc
    fetched_rows.cc
    flushed_rows.cc
    locked_keys.cc
    old_snapshots.cc
    pool.cc
    postgres_feed.cc
    postgres_store.cc
    primary_check.cc
    probe.cc
    read_passes.cc
    renewals.cc
    replication_check.cc
    row_hints.cc
    row_writes.cc
    scan_rows.cc
    slot_rows.cc
    snapshots.cc
    standby_names.cc
    sweep_step.cc
    wire.cc
    write_batch.cc
  USES armazem_ports armazem_io
  PRIVATE_USES armazem_collections armazem_libpq OpenSSL::SSL)

armazem_test(postgres_test
  LABEL unit
  SOURCES row_hints_test.cc wire_test.cc
  USES armazem_postgres armazem_libpq)
