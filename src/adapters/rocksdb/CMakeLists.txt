armazem_layer(rocksdb
  SOURCES
    backup.cc
    batch_clock.cc
    change_log.cc
    damaged_files.cc
    data_directory.cc
    database.cc
    engine.cc
    examination.cc
    held_files.cc
    hot_records.cc
    log_checker.cc
    log_files.cc
    noted_time.cc
    record_codec.cc
    record_writer.cc
    rocksdb_store.cc
    synced_mark.cc
  USES armazem_ports armazem_io
  PRIVATE_USES armazem_message_codec armazem_rocksdb_driver)
