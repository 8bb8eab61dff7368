armazem_layer(rocksdb
  SOURCES
    backup.cc
    block_cache.cc
    change_log.cc
    collections_check.cc
    commit/batch_clock.cc
    commit/commit_group.cc
    commit/committer.cc
    commit/staged_batch.cc
    compaction_room.cc
    damaged_files.cc
    data_directory.cc
    database.cc
    database_source.cc
    disk_space.cc
    engine.cc
    entry_index.cc
    examination.cc
    hash_memtable.cc
    held_files.cc
    info_log.cc
    known_logs.cc
    limit/eviction.cc
    limit/eviction_order.cc
    limit/key_tally.cc
    limit/live_counts.cc
    limit/recent_uses.cc
    log/batch.cc
    log/edits.cc
    log/file_writer.cc
    log/frames.cc
    log/history.cc
    log/log.cc
    log/replay.cc
    log_checker.cc
    log_files.cc
    new_directory.cc
    noted_time.cc
    old_changes.cc
    opening.cc
    range_removals.cc
    reclaimer.cc
    record_codec.cc
    record_reads.cc
    restore.cc
    rocksdb_store.cc
    sorted_database.cc
    starts.cc
    sweep/burial.cc
    sweep/expendables.cc
    sweep/record_sweep.cc
    sweep/slice.cc
    table/entry_set.cc
    table/overlay.cc
    table/record_table.cc
    table/write_back.cc
    write/footprint.cc
    write/footprint_meter.cc
    write/limit_writes.cc
    write/record_writer.cc
    write/reserve_pass.cc
    write/reserve_rules.cc
    write/reserve_writes.cc
    write/spare_values.cc
    write/stager.cc
    write/stored_keys.cc
  USES armazem_ports armazem_io
  PRIVATE_USES armazem_collections armazem_files armazem_message_codec armazem_rocksdb_driver PkgConfig::ARMAZEM_ISAL)

armazem_test(reserve_rules_test
  LABEL unit
  SOURCES disk_space_test.cc write/reserve_model_test.cc write/reserve_rules_test.cc
  USES armazem_rocksdb)

armazem_test(range_removals_test
  LABEL unit
  SOURCES limit/eviction_order_test.cc range_removals_test.cc
  USES armazem_rocksdb)

armazem_test(block_cache_test
  LABEL unit
  SOURCES block_cache_test.cc compaction_room_test.cc loop_time_test.cc
  USES armazem_rocksdb armazem_rocksdb_driver)

armazem_test(hash_memtable_test
  LABEL unit
  SOURCES hash_memtable_test.cc
  USES armazem_rocksdb armazem_rocksdb_driver)

armazem_test(record_table_test
  LABEL unit
  SOURCES log/edits_test.cc table/record_table_test.cc
  USES armazem_rocksdb)
