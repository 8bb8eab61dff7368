armazem_layer(drop_in
  SOURCES
    command_replay.cc
    config_reader.cc
    data_files.cc
    data_folder.cc
    default_user.cc
    dump_saver.cc
    loader.cc
    newer_commands.cc
    record_maker.cc
    redis_options.cc
    save_points.cc
    store_dump.cc
    store_note.cc
    string_edits.cc
  USES armazem_files armazem_redis_files armazem_resp
  PRIVATE_USES armazem_algorithms armazem_saved_text OpenSSL::Crypto)
